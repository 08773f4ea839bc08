/** A crash may come between storing a leader's image and replacing the log. Nobody resends it to an only voter. */
import t from 'tap'
import { type ManifestChange, restoredManifest } from '../../src/log/state/manifest.ts'
import { disownObjects, forceVoters } from '../../src/replica/force-voters.ts'
import { append, Bench, flush, startEpoch } from '../log/fixture.ts'
import { whole } from '../support/whole.ts'

/** Forces a log of epoch 1 next to an image. Resolves with its offsets and epoch after a restart. */
async function force(records: number, image: { offset: number; epoch: number }) {
  const bench = new Bench()
  const log = await bench.open()
  startEpoch(log, 1)
  while (log.end < records) append(log, { count: 1 })
  await flush(log)
  await log.images.write(image.offset, image.epoch, Buffer.from('state'))
  await forceVoters(log, { member: 1, revision: 0, epoch: 2 })
  await log.close()
  const { start, end, lastEpoch, images } = await bench.open()
  return { start, end, lastEpoch, imageOffset: images.newest()?.offset }
}

t.test('a log that ends below its image continues from the image', async (t) => {
  t.strictSame(await force(2, { offset: 5, epoch: 1 }), { start: 5, end: 5, lastEpoch: 2, imageOffset: 5 })
})

t.test('records of an earlier epoch than the image were never committed, and are dropped', async (t) => {
  t.strictSame(await force(8, { offset: 5, epoch: 3 }), { start: 5, end: 5, lastEpoch: 4, imageOffset: 5 })
})

t.test('a log that continues its image is kept whole', async (t) => {
  t.strictSame(await force(8, { offset: 5, epoch: 1 }), { start: 0, end: 8, lastEpoch: 2, imageOffset: 5 })
})

t.test(
  'a log that is behind the manifest of its installation continues after the uploaded records',
  async (t) => {
    const bench = new Bench()
    const log = await bench.open()
    const sizes = { bytes: 100, objectBytes: 150, lastAppendMs: 0, maxTimestamp: 0 }
    const entries = [{ kind: 'records', key: 'a', baseOffset: 0, endOffset: 20, ...sizes }] as const
    const manifest = {
      ...restoredManifest({ start: 0, entries, epochs: [{ epoch: 5, offset: 0 }] }),
      localStart: 10,
    }
    const voters = { kind: 'voters', voters: [1, 2], outgoing: [], revision: 0 } as const
    await log.reset({
      offset: 10,
      start: 10,
      position: 12,
      epoch: 5,
      voters,
      manifest,
      producers: Buffer.alloc(0),
    })
    await forceVoters(log, { member: 1, revision: 0, epoch: 6 })
    await log.close()
    const reopened = await bench.open()
    t.match(reopened, whole({ start: 20, end: 20, manifest: { start: 0, entries } }))
    t.strictSame(reopened.epochEnd(5), { epoch: 5, endOffset: 20 })
  },
)

t.test('an installed log that lacks the batch with its start offset continues at that offset', async (t) => {
  const bench = new Bench()
  const log = await bench.open()
  const voters = { kind: 'voters', voters: [1, 2], outgoing: [], revision: 0 } as const
  await log.reset({ offset: 6, start: 8, position: 9, epoch: 1, voters, producers: Buffer.alloc(0) })
  await forceVoters(log, { member: 1, revision: 0, epoch: 2 })
  await log.close()
  t.match(await bench.open(), { start: 8, end: 8 })
})

t.test('a forced log forgets an object that its last change has added, which may be deleted', async (t) => {
  const sizes = { bytes: 100, objectBytes: 150, lastAppendMs: 0, maxTimestamp: 0 }
  const a = { kind: 'records', key: 'a', baseOffset: 0, endOffset: 1, ...sizes } as const
  const b = { ...a, key: 'b', baseOffset: 1, endOffset: 2 }
  const index = { ...a, kind: 'index', key: 'index', endOffset: 2, depth: 1 } as const
  const keysAfter = async (...later: ManifestChange[]): Promise<string[]> => {
    const log = await new Bench().open()
    startEpoch(log, 1)
    while (log.end < 2) append(log)
    const uploads = [a, b].map((range): ManifestChange => ({ type: 'uploaded', range, epochs: [] }))
    for (const [at, change] of [...uploads, ...later].entries())
      log.appendControlEntry({ kind: 'manifest', revision: at + 1, change }, 1)
    await forceVoters(log, { member: 1, revision: 0, epoch: 5 })
    disownObjects(log)
    await flush(log)
    log.commitControlEntries(log.endPosition)
    t.equal(log.manifest.ownedEpoch, 5)
    return log.manifest.entries.map(({ key }) => key)
  }
  const indexed = { type: 'indexed', ranges: [index] } as const
  t.strictSame(await keysAfter(), ['a'])
  t.strictSame(await keysAfter(indexed), ['a', 'b'])
  t.strictSame(await keysAfter(indexed, { type: 'localStart', offset: 1 }), ['index'])
  t.strictSame(await keysAfter(indexed, { type: 'indexed', ranges: [a, b] }), ['a', 'b'])
})
