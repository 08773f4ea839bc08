/** Bytes between or after the batches of a closed segment cost no record, and are kept. */
import t from 'tap'
import { verify } from '../../../src/log/recovery/verify.ts'
import { batchPositions } from '../../../src/records/scan.ts'
import { whole } from '../../support/whole.ts'
import { append, Bench, directory, flush, readAll, segmentPath, startEpoch } from '../fixture.ts'

async function written(stop: 'close' | 'losePower') {
  const bench = new Bench({ settings: { segmentBytesMax: 700 } })
  const log = await bench.open()
  startEpoch(log)
  for (let n = 0; n < 30; n++) append(log, { producerId: 1, producerEpoch: 0, baseSequence: n })
  await flush(log)
  const [records, producers] = [await readAll(log), log.producers.list()]
  const path = segmentPath(log.segmentSummaries[1]?.baseOffset ?? 0)
  if (stop === 'close') await log.close()
  else bench.losePower()
  return { bench, records, producers, path, bytes: Buffer.from(bench.disk.bytesOf(path)) }
}

const findingsOf = async ({ mount }: Bench) =>
  (await verify({ disk: mount, path: directory, expandedBytesMax: 1 << 20 })).findings

const keptBytes = ({ mount, disk }: Bench): Buffer[] =>
  mount
    .list(directory)
    .filter((name) => name.endsWith('.cut'))
    .map((name) => Buffer.from(disk.bytesOf(`${directory}/${name}`)))

/** Each returns the bytes to insert at `position`, which follows the batch at `previous`. */
const strays: Record<string, (bytes: Buffer, previous: number, position: number) => Buffer> = {
  'one byte': () => Buffer.from('\n'),
  'many bytes': () => Buffer.alloc(5000, 0xa5),
  'a doubled batch': (bytes, previous, position) => bytes.subarray(previous, position),
  'a copy of all earlier batches': (bytes, _, position) => bytes.subarray(0, position),
  'a doubled part of a batch': (bytes, _, position) => bytes.subarray(position - 20, position),
}

for (const [name, strayOf] of Object.entries(strays)) {
  t.test(`a start moves aside ${name}`, async (t) => {
    for (const stop of ['close', 'losePower'] as const) {
      for (const index of [1, -2, -1]) {
        const { bench, records, producers, path, bytes } = await written(stop)
        const positions = [...batchPositions(bytes), bytes.length]
        const [previous = 0, position = 0] = [positions.at(index - 1), positions.at(index)]
        const stray = strayOf(bytes, previous, position)
        bench.disk.damage(path, () =>
          Buffer.concat([bytes.subarray(0, position), stray, bytes.subarray(position)]),
        )
        const detail = `stray: ${stray.length} bytes that hide no offset`
        t.strictSame(await findingsOf(bench), [{ kind: 'damage', path, position, detail }])
        bench.allowsHoles = index === 1
        await bench.open()
        bench.losePower()
        const log = await bench.open()
        t.strictSame([await readAll(log), log.producers.list()], [records, producers], `${stop}, ${index}`)
        t.strictSame([keptBytes(bench), await findingsOf(bench)], [[stray], []])
      }
    }
  })
}

t.test('stray bytes stay in a log that is refused for other damage', async (t) => {
  const { bench, path, bytes } = await written('close')
  bench.disk.damage(path, () => Buffer.concat([bytes, Buffer.from('\n')]))
  bench.mount.remove(segmentPath(0))
  await t.rejects(bench.open(), { message: /Damage below the durable end$/ })
  t.strictSame([bench.disk.bytesOf(path).length, keptBytes(bench)], [bytes.length + 1, []])
})

t.test('the placeholder of a missing segment is reported as missing offsets', async (t) => {
  const { bench, path } = await written('close')
  bench.mount.remove(path)
  bench.allowsHoles = true
  await (await bench.open()).close()
  t.match(await findingsOf(bench), whole([{ path, detail: /^missing: offsets \d+ to \d+, .* placeholder$/ }]))
})
