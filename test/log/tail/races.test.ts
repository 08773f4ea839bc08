/** Races truncations, resets and writes that wait for disk space against each other, and against flushes and syncs. */
import t from 'tap'
import { append, Bench, readAll, startEpoch, votersControlEntry } from '../fixture.ts'

/** A log on a disk that can be full, and that completes operations in random order. */
async function opened(seed: number) {
  const held: (() => void)[] = []
  const disk = { isFull: false, isSlow: false }
  const bench = new Bench({
    seed,
    threadPoolWriteBytesMin: seed % 3 === 0 ? Infinity : 1,
    settings: { segmentBytesMax: 500 },
    onOperation: ({ kind }) =>
      disk.isFull && (kind === 'write' || kind === 'create') ? { code: 'ENOSPC', written: 0 } : undefined,
    device: async () => {
      if (disk.isSlow) await new Promise<void>((resolve) => held.push(resolve))
    },
  })
  const log = await bench.open()
  disk.isSlow = true
  const below = (bound: number): number => Math.floor(bench.random.float() * bound)
  const step = async (): Promise<void> => {
    held.splice(below(held.length), 1)[0]?.()
    await bench.clock.advance(20)
  }
  /**
   * Completes pending disk operations, one per step, until `work` resolves. After ten steps the disk stops being full.
   * Returns false if `work` hangs.
   */
  const finish = async (work: Promise<unknown>): Promise<boolean> => {
    let hasEnded = false
    void work.then(() => {
      hasEnded = true
    })
    for (let steps = 0; steps < 2000 && !hasEnded; steps++) {
      if (steps === 10) disk.isFull = false
      await step()
    }
    return hasEnded
  }
  return { bench, log, disk, below, step, finish }
}

t.test('a log whose changes overlap on a full disk ends with all its entries durable', async (t) => {
  for (let seed = 0; seed < 60; seed++) {
    const { bench, log, disk, below, step, finish } = await opened(seed)
    let expected: { offset: number; epoch: number }[] = []
    let epoch = 1
    startEpoch(log, epoch)
    const truncate = (): void => {
      log.truncate(Math.max(log.base.position, log.endPosition - below(5)))
      expected = expected.filter(({ offset }) => offset < log.end)
      startEpoch(log, ++epoch)
    }
    const reset = async (): Promise<void> => {
      const offset = log.end + 3
      const voters = { kind: 'voters', voters: [1], outgoing: [], revision: 0 } as const
      const start = { offset, start: offset, position: log.endPosition + 5, epoch: ++epoch, voters }
      t.ok(await finish(log.reset({ ...start, producers: Buffer.alloc(0) })), `seed ${seed}: a reset ends`)
      expected = []
    }
    for (let round = 0; round < 80; round++) {
      const choice = below(40)
      if (choice < 12) {
        expected.push({ offset: log.end, epoch })
        append(log, { size: 10 + below(150) })
      } else if (choice < 15) truncate()
      else if (choice < 17) log.appendControlEntry(votersControlEntry([1, 2]), epoch)
      else if (choice < 20) disk.isFull = !disk.isFull
      else if (choice < 24) void log.sync()
      else if (choice < 25) await reset()
      else await step()
      if (below(3) > 0) log.stage()
    }
    disk.isFull = false
    // Sync twice, because the first sync also waits for earlier syncs, which may still find the disk full.
    const isSynced = await finish(log.sync().then(() => log.sync()))
    const { writeStall, fault, durablePosition, endPosition } = log
    t.same([isSynced, writeStall, fault, durablePosition], [true, null, null, endPosition], `seed ${seed}`)
    disk.isSlow = false
    bench.losePower()
    const again = await bench.open()
    const found = (await readAll(again)).map(({ offset, epoch }) => ({ offset, epoch }))
    t.same([again.endPosition, found], [endPosition, expected], `seed ${seed}: after a power loss`)
  }
})
