/** A closed segment that is gone or ends early is a hole, like any other damage. */
import t from 'tap'
import { OutOfResources } from '../../../src/base/errors.ts'
import { append, Bench, directory, flush, readAll, segmentPath, startEpoch } from '../fixture.ts'
import { type Copy, copyOf, flip, patch, placeOf } from './replicas.ts'

async function replicas() {
  const leader = await new Bench({ settings: { segmentBytesMax: 700 } }).open()
  startEpoch(leader)
  for (let n = 0; n < 60; n++)
    append(leader, { producerId: n % 7, producerEpoch: 0, baseSequence: Math.floor(n / 7) })
  await flush(leader)
  const copy = await copyOf(leader, { settings: { segmentBytesMax: 1000 } })
  return { leader, copy, bases: copy.log.segmentSummaries.map(({ baseOffset }) => baseOffset) }
}

/** Each loses the offsets from the one that it returns up to the fourth segment. */
const losses: Record<string, (copy: Copy, bases: readonly number[]) => number> = {
  deleted: ({ bench }, [, , third = 0]) => {
    bench.mount.remove(segmentPath(third))
    return third
  },
  emptied: ({ bench }, [, , third = 0]) => {
    bench.disk.damage(segmentPath(third), () => Buffer.alloc(0))
    return third
  },
  'truncated after a batch': (copy, [, , third = 0]) => {
    const { path, position } = placeOf(copy, third + 2)
    copy.bench.disk.damage(path, (bytes) => bytes.subarray(0, position))
    return third + 2
  },
  'deleted with the first ones': ({ bench }, bases) => {
    for (const base of bases.slice(0, 3)) bench.mount.remove(segmentPath(base))
    return 0
  },
  'deleted with the first ones and all their files': ({ bench }, [, , , fourth = 0]) => {
    for (const name of bench.mount.list(directory))
      if (Number.parseInt(name, 10) < fourth || name.endsWith('.producers'))
        bench.mount.remove(`${directory}/${name}`)
    return 0
  },
}

const extentOf = ({ log: { damage } }: Copy) => [damage[0]?.offset, damage.at(-1)?.endOffset]

for (const [name, lose] of Object.entries(losses)) {
  t.test(`a start makes a hole of a segment that was ${name}`, async (t) => {
    for (const how of ['close', 'losePower'] as const) {
      const { leader, copy, bases } = await replicas()
      const { bench } = copy
      if (how === 'close') await copy.log.close()
      else bench.losePower()
      const hole = [lose(copy, bases), bases[3]]
      for (let start = 0; start < 2; start++) {
        copy.log = await bench.open()
        t.strictSame([copy.log.end, extentOf(copy)], [60, hole], `${how}, start ${start}`)
        bench.losePower()
      }
      copy.log = await bench.open()
      await copy.log.repair.patch([], 60)
      await patch(copy.log, leader)
      await copy.log.close()
      const log = await bench.open()
      t.strictSame([await readAll(log), log.needsRepair], [await readAll(leader), false])
      t.strictSame(log.producers.list(), leader.producers.list())
    }
  })
}

t.test('the peers fill what they have of a deleted segment', async (t) => {
  const { leader, copy, bases } = await replicas()
  const [, second = 0] = bases
  const peer = await copyOf(leader)
  flip(peer, second + 1)
  await patch(peer.log)
  await copy.log.close()
  copy.bench.mount.remove(segmentPath(second))
  const log = await copy.bench.open()
  await patch(log, peer.log)
  t.strictSame(log.damage, [{ offset: second + 1, endOffset: second + 2 }])
})

t.test('a deleted segment is fetched only when the disk has space for it', async (t) => {
  const { leader, copy, bases } = await replicas()
  const { bench } = copy
  await copy.log.close()
  bench.mount.remove(segmentPath(bases[1] ?? 0))
  const log = await bench.open()
  bench.disk.fill(300)
  const { obstacle } = await patch(log, leader)
  t.type(obstacle, OutOfResources)
  t.match(obstacle?.message, /bytes of disk space are available/)
  bench.disk.fill(null)
  await patch(log, leader)
  t.strictSame(await readAll(log), await readAll(leader))
})

t.test('a deleted segment may be put back', async (t) => {
  const { leader, copy, bases } = await replicas()
  const { bench } = copy
  const path = segmentPath(bases[1] ?? 0)
  await copy.log.close()
  const bytes = Buffer.from(bench.disk.bytesOf(path))
  bench.mount.remove(path)
  await (await bench.open()).close()
  bench.disk.damage(path, () => bytes)
  const log = await bench.open()
  t.strictSame([await readAll(log), log.damage], [await readAll(leader), []])
})

t.test('a log without its last segment does not open, because that hides where it ended', async (t) => {
  const { copy, bases } = await replicas()
  await copy.log.close()
  copy.bench.mount.remove(segmentPath(bases.at(-1) ?? 0))
  await t.rejects(copy.bench.open(), { message: /Damage below the durable end/ })
})

t.test('a segment that is deleted under an open log is stored again', async (t) => {
  for (const hasDescriptor of [true, false]) {
    const { leader, copy, bases } = await replicas()
    const { log, bench } = copy
    const [, second = 0] = bases
    await readAll(log)
    if (!hasDescriptor) bench.files.releaseDirectory(directory)
    bench.mount.remove(segmentPath(second))
    t.match((await log.scrub(second, 1000)).fault, { message: /the file is missing/ })
    // The open descriptor may be the last copy, so no peer is needed then.
    await patch(log, ...(hasDescriptor ? [] : [leader]))
    t.notOk(log.needsRepair)
    bench.losePower()
    t.strictSame(await readAll(await bench.open()), await readAll(leader), `descriptor: ${hasDescriptor}`)
  }
})

t.test('a start that has failed to write the stub of a deleted segment can be repeated', async (t) => {
  for (const stub of [Buffer.alloc(0), Buffer.alloc(3), Buffer.alloc(8)]) {
    const { leader, copy, bases } = await replicas()
    const { bench } = copy
    await copy.log.close()
    for (const base of bases.slice(1, 3)) bench.mount.remove(segmentPath(base))
    await bench.open()
    bench.losePower()
    bench.disk.damage(segmentPath(bases[1] ?? 0), () => stub)
    bench.mount.remove(segmentPath(bases[2] ?? 0))
    const log = await bench.open()
    await patch(log, leader)
    t.strictSame(await readAll(log), await readAll(leader))
  }
})
