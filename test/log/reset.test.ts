/**
 * A log that is replaced by an empty one with a later start, also with a power loss at every disk operation.
 */
import t from 'tap'
import type { Log, NewStart } from '../../src/log/log.ts'
import type { DiskOperation } from '../../src/testkit/world/sim-disk.ts'
import { whole } from '../support/whole.ts'
import { append, Bench, flush, readAll, startEpoch, votersControlEntry } from './fixture.ts'

const start: NewStart = {
  offset: 100,
  position: 130,
  epoch: 7,
  start: 100,
  voters: { kind: 'voters', voters: [1, 2, 4], outgoing: [1, 2, 3], revision: 0 },
  producers: Buffer.alloc(0),
}

const range = (from: number, until: number): number[] =>
  Array.from({ length: until - from }, (_, i) => from + i)

async function filled(log: Log): Promise<void> {
  startEpoch(log, 3)
  for (let i = 0; i < 20; i++) {
    append(log, { count: 2, size: 60, producerId: 7, producerEpoch: 0, baseSequence: 2 * i })
  }
  await flush(log)
}

t.test('the old records are gone, and appends continue at the new start', async (t) => {
  const bench = new Bench()
  let log = await bench.open()
  await filled(log)
  await log.reset(start)
  for (const how of ['now', 'after a loss of power', 'after a clean stop'] as const) {
    if (how === 'after a loss of power') bench.losePower()
    if (how === 'after a clean stop') await log.close()
    if (how !== 'now') log = await bench.open()
    t.match(
      log,
      whole({
        start: 100,
        end: 100,
        endPosition: 130,
        durablePosition: 130,
        lastEpoch: 7,
        segmentSummaries: [],
      }),
      how,
    )
    t.equal(log.epochBefore(130), 7, how)
    t.equal(log.producers.size, 0, how)
    t.match(
      log.controlEntriesBetween(0, 999).map(({ controlEntry }) => controlEntry),
      whole([start.voters]),
      how,
    )
  }
  startEpoch(log, 9)
  append(log, { count: 3 })
  await flush(log)
  t.equal(log.positionOf(100), 131)
  bench.losePower()
  log = await bench.open()
  t.match(log, { start: 100, end: 103, endPosition: 134 })
  await log.advanceLogStart(102)
  t.match(
    log.controlEntriesBetween(0, 131).map(({ controlEntry }) => controlEntry.kind),
    whole(['voters', 'epochStart']),
  )
})

t.test('the old log may end above the new start, because its history was another', async (t) => {
  const bench = new Bench()
  let log = await bench.open()
  await filled(log)
  const near = { ...start, offset: 11, position: 13, start: 11 }
  await log.reset(near)
  bench.losePower()
  log = await bench.open()
  t.match(log, { start: 11, end: 11, endPosition: 13 })
})

t.test('the log start may lie inside the first batch, before that is appended and after', async (t) => {
  const bench = new Bench()
  let log = await bench.open()
  await filled(log)
  await log.reset({ ...start, start: 102 })
  for (const how of ['now', 'after a loss of power', 'after a clean stop'] as const) {
    if (how === 'after a loss of power') bench.losePower()
    if (how === 'after a clean stop') await log.close()
    if (how !== 'now') log = await bench.open()
    t.match(
      log,
      { start: 102, end: 100, endPosition: 130, base: { offset: 100, position: 130, epoch: 7 } },
      how,
    )
    await t.rejects(
      async () => await log.read(100, { boundOffset: 100, maxBytes: 1, minOne: true }),
      /not in/,
      how,
    )
  }
  startEpoch(log, 8)
  for (let i = 0; i < 3; i++) append(log, { count: 4, producerId: 7, producerEpoch: 0, baseSequence: 4 * i })
  await flush(log)
  for (const how of ['now', 'after a loss of power', 'after a clean stop'] as const) {
    if (how === 'after a loss of power') bench.losePower()
    if (how === 'after a clean stop') await log.close()
    if (how !== 'now') log = await bench.open()
    t.match(log, { start: 102, end: 112, endPosition: 143, base: { offset: 100, position: 130 } }, how)
    t.equal(log.producers.size, 1, how)
    t.same(
      (await readAll(log)).map(({ offset }) => offset),
      range(102, 112),
      how,
    )
    t.equal((await log.offsetForTime(0, 112))?.offset, 102, how)
    await t.rejects(
      async () => await log.read(101, { boundOffset: 112, maxBytes: 1, minOne: true }),
      /not in/,
      how,
    )
  }
  await log.advanceLogStart(103)
  await log.advanceLogStart(101)
  bench.losePower()
  log = await bench.open()
  t.match(log, { start: 103, end: 112, base: { offset: 100, position: 130 } }, 'advanced in the same batch')
  log.truncate(log.base.position)
  t.match(log, { start: 103, end: 100, endPosition: 130 })
})

for (const [name, next] of [
  ['further on', start],
  ['inside a batch', { ...start, start: 102 }],
  // This start lies inside a batch of the old log, whose history is another.
  ['inside the old log', { ...start, offset: 11, position: 13, start: 12 }],
] as const)
  t.test(`after a power loss at any operation the log is the old one or the new one, ${name}`, async (t) => {
    const whole = `${next.start}: ${next.offset} to ${next.offset}`
    const outcomes = new Map<string, number>()
    for (let powerOffAt = 1; ; powerOffAt++) {
      let left = Number.POSITIVE_INFINITY
      const reads = new Set<DiskOperation['kind']>(['read', 'stat', 'list'] as DiskOperation['kind'][])
      let goOut = (): void => {}
      const isOut = new Promise<false>((resolve) => (goOut = () => resolve(false)))
      const bench = new Bench({
        seed: powerOffAt,
        onOperation: ({ kind }) => {
          if (reads.has(kind) || --left >= 0) return undefined
          goOut()
          return 'powerOff'
        },
      })
      let log = await bench.open()
      await filled(log)
      left = powerOffAt - 1
      // The calls of a killed process never settle.
      const resetting = log.reset(next).then(() => true)
      resetting.catch(() => {})
      const isDone = await Promise.race([isOut, resetting.catch(() => false)])
      left = Number.POSITIVE_INFINITY
      bench.losePower()
      log = await bench.open()
      const found = `${log.start}: ${log.base.offset} to ${log.end}`
      outcomes.set(found, (outcomes.get(found) ?? 0) + 1)
      if (!['0: 0 to 40', whole].includes(found)) t.fail(`at ${powerOffAt}: ${found}`)
      // The history of the old log may be another, so its files must not affect producer states.
      if (log.producers.size !== (found === '0: 0 to 40' ? 1 : 0)) {
        t.fail(`at ${powerOffAt}: ${found} knows ${log.producers.size} producers`)
      }
      if (isDone) {
        t.equal(found, whole)
        break
      }
    }
    t.ok(
      (outcomes.get('0: 0 to 40') ?? 0) > 1 && (outcomes.get(whole) ?? 0) > 1,
      JSON.stringify([...outcomes]),
    )
  })

t.test('without room or a descriptor at any operation, the log is replaced when there is some', async (t) => {
  for (const code of ['ENOSPC', 'EMFILE']) {
    let operations = 0
    let from = Number.POSITIVE_INFINITY
    const needsRoom = ({ kind }: DiskOperation): boolean =>
      code === 'ENOSPC' ? kind === 'write' || kind === 'create' : kind === 'create' || kind === 'syncFolder'
    for (let failing = 0; ; failing++) {
      const bench = new Bench({
        onOperation: (operation) => {
          if (!needsRoom(operation)) return undefined
          operations++
          return operations > from && operations <= from + 2 ? { code } : undefined
        },
      })
      let log = await bench.open()
      await filled(log)
      from = operations + failing
      let isReplaced = false
      const replacing = log.reset({ ...start, image: Buffer.from('state') }).then(() => {
        isReplaced = true
      })
      while (!isReplaced) await Promise.race([replacing, bench.clock.advance(50)])
      t.equal(log.fault, null, `${code} at operation ${failing}`)
      const isOver = operations <= from
      from = Number.POSITIVE_INFINITY
      bench.losePower()
      log = await bench.open()
      t.match(log, { start: 100, end: 100, endPosition: 130 }, `${code} at operation ${failing}`)
      t.same(log.images.newest()?.image, Buffer.from('state'))
      if (isOver) break
    }
  }
})

t.test('control entries that a full disk kept from the old journal do not reach the new one', async (t) => {
  let isFull = false
  const bench = new Bench({
    onOperation: ({ kind, path }) =>
      isFull && kind === 'write' && path.endsWith('/journal') ? { code: 'ENOSPC' } : undefined,
  })
  const log = await bench.open()
  await filled(log)
  isFull = true
  log.appendControlEntry(votersControlEntry([5]), 3)
  await flush(log)
  await log.reset(start)
  isFull = false
  startEpoch(log, 9)
  await flush(log)
  bench.losePower()
  const controlEntries = (await bench.open()).controlEntriesBetween(0, 999)
  t.match(controlEntries, whole([{ controlEntry: start.voters }, { epoch: 9 }]))
  t.equal(controlEntries.length, 2)
})

t.test('a power loss during an installation leaves the image that belongs to the log', async (t) => {
  const outcomes = new Set<string>()
  for (let failing = 1, isOver = false; !isOver; failing++) {
    let left = Infinity
    const bench = new Bench({ seed: failing, onOperation: () => (--left === 0 ? 'powerOff' : undefined) })
    const log = await bench.open()
    await filled(log)
    await log.images.write(log.end, 3, Buffer.from('old'))
    await log.advanceLogStart(log.end)
    left = failing
    await Promise.race([
      Promise.allSettled([log.reset({ ...start, image: Buffer.from('new') })]),
      bench.clock.advance(50),
    ])
    isOver = left > 0
    left = Infinity
    bench.losePower()
    const back = await bench.open()
    outcomes.add(`${back.end === start.offset ? 'new' : 'old'} log, ${back.images.newest(back)?.image} image`)
  }
  t.same([...outcomes], ['old log, old image', 'new log, new image'])
})

t.test(
  'the image of an unfinished installation is not used by a log that passes it in a later epoch',
  async (t) => {
    const log = await new Bench().open()
    await filled(log)
    const offset = log.end + 1
    await log.images.write(offset, log.lastEpoch, Buffer.from('lost'))
    startEpoch(log, 9)
    for (let n = 0; n < 2; n++) append(log)
    t.equal(log.images.newest(log), null)
    t.match(log.images.newest(), { offset })
  },
)
