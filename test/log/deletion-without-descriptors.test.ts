/** A deletion syncs the log's directory. If that finds no file descriptor, nothing may rely on the new names yet. */
import t from 'tap'
import type { DiskFault, DiskOperation } from '../../src/testkit/world/sim-disk.ts'
import { append, Bench, flush, startEpoch, votersControlEntry } from './fixture.ts'
import { lengthenJournal } from './long-journal.ts'

/** Shorter than the 500 ms after which a replica syncs a stalled log. */
async function pause(bench: Bench): Promise<void> {
  await new Promise(setImmediate)
  await bench.clock.advance(150)
}

async function logWithLongJournal(seed: number, segmentBytesMax: number) {
  const hooks = {
    onDevice: (_: DiskOperation): Promise<void> | void => {},
    fault: (_: DiskOperation): DiskFault | undefined => undefined,
  }
  const bench = new Bench({
    seed,
    settings: { segmentBytesMax, recoveryPointBytes: Infinity },
    device: async (operation) => await hooks.onDevice(operation),
    onOperation: (operation) => hooks.fault(operation),
  })
  const log = await bench.open()
  startEpoch(log)
  await lengthenJournal(log)
  for (let i = 0; i < 30; i++) append(log)
  await flush(log)
  hooks.fault = ({ kind }) => (kind === 'syncFolder' ? { code: 'EMFILE' } : undefined)
  return { bench, log, hooks }
}

t.test('no batch takes the position of a control entry', async (t) => {
  const seeds: number[] = []
  for (let seed = 1; seed <= 20; seed++) {
    const { bench, log, hooks } = await logWithLongJournal(seed, 1 << 20)
    const { end, endPosition } = log
    hooks.onDevice = ({ kind, path }) => {
      if (kind !== 'sync' || !path.includes('journal.') || log.end !== end) return
      log.appendControlEntry(votersControlEntry([1, 2]), log.lastEpoch)
      append(log)
      log.stage()
    }
    // The sync is the replica's retry, while there are still no descriptors.
    void log.advanceLogStart(end - 1).then(() => log.sync())
    await pause(bench)
    hooks.fault = () => undefined
    bench.losePower()
    const back = await bench.open()
    if (back.end !== end && back.positionOf(end) !== endPosition + 1) seeds.push(seed)
  }
  t.same(seeds, [])
})

t.test('a second deletion removes no segment that the old journal needs', async (t) => {
  const problems: string[] = []
  for (let seed = 1; seed <= 20; seed++) {
    const { bench, log, hooks } = await logWithLongJournal(seed, 1500)
    const first = log.advanceLogStart(200)
    await pause(bench)
    hooks.fault = () => undefined
    await pause(bench)
    await first
    await log.advanceLogStart(201)
    bench.losePower()
    await bench.open().catch((error: Error) => problems.push(`seed ${seed}: ${error.message.slice(0, 70)}`))
  }
  t.same(problems, [])
})

t.test(
  'a second deletion removes no segment before the name of its producer snapshot is durable',
  async (t) => {
    const seeds: number[] = []
    for (let seed = 1; seed <= 20; seed++) {
      let isShort = false
      const bench = new Bench({
        seed,
        settings: { recoveryPointBytes: Infinity },
        onOperation: ({ kind }) => (isShort && kind === 'syncFolder' ? { code: 'EMFILE' } : undefined),
      })
      const log = await bench.open()
      startEpoch(log)
      append(log, { producerId: 7, producerEpoch: 0, baseSequence: 0 })
      append(log)
      await flush(log)
      log.maybeRoll(Infinity)
      isShort = true
      const first = log.advanceLogStart(1)
      await pause(bench)
      isShort = false
      await pause(bench)
      await first
      await log.advanceLogStart(2)
      bench.losePower()
      if ((await bench.open()).producers.lastOffset(7) !== 0) seeds.push(seed)
    }
    t.same(seeds, [])
  },
)
