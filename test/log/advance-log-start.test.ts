// @slow
/** The log is truncated, appended to or loses its power between any two steps of advanceLogStart. */
import t from 'tap'
import type { Log } from '../../src/log/log.ts'
import { whole } from '../support/whole.ts'
import { append, Bench, directory, flush, readAll, segmentPath, startEpoch } from './fixture.ts'

t.test('a truncation in the middle removes nothing that is appended afterwards', async (t) => {
  for (let steps = 0; steps < 40; steps++) {
    const bench = new Bench()
    const log = await bench.open()
    startEpoch(log)
    while (log.segmentSummaries.length < 3) {
      append(log, { size: 400 })
      await flush(log)
    }
    const [, second, third] = log.segmentSummaries.map(({ baseOffset }) => baseOffset) as [
      number,
      number,
      number,
    ]

    const raised = log.advanceLogStart(second)
    for (let i = 0; i < steps; i++) await null
    // The next batch begins a segment with the same name as the truncated one.
    log.truncate(log.positionOf(third))
    startEpoch(log)
    append(log, { size: 410 })
    log.stage()
    await raised
    await flush(log)

    bench.kill()
    const again = await bench.open()
    t.match(
      (await readAll(again)).map(({ offset, epoch }) => [offset, epoch]),
      whole([...Array.from({ length: third - second }, (_, i) => [second + i, 1]), [third, 2]]),
      `after ${steps} steps`,
    )
    await again.close()
  }
})

/**
 * Opens a log with a long control log (the file of Raft entries that are not records). Advancing the log start to the
 * last record then compacts that file.
 */
async function old(bench: Bench): Promise<Log> {
  const log = await bench.open()
  while ((bench.mount.stat(`${directory}/journal`)?.size ?? 0) < 5000) {
    startEpoch(log)
    append(log)
    await flush(log)
  }
  return log
}

t.test(
  'a truncation while the journal is compacted touches no file before the barrier has been lowered',
  async (t) => {
    for (let steps = 0; steps < 20; steps++) {
      let isRenamed = false
      const bench = new Bench({
        onOperation: ({ kind, path }) => {
          isRenamed ||= kind === 'rename' && path.endsWith('/journal')
          return undefined
        },
      })
      const log = await old(bench)
      const { end, endPosition } = log

      void log.advanceLogStart(end - 1).catch(() => {}) // the process ends before it does
      for (let i = 0; i < steps; i++) await null
      startEpoch(log)
      append(log)
      log.stage()
      log.truncate(endPosition - 2)
      while (!isRenamed) await null
      bench.kill()

      const again = await bench.open()
      t.ok(again.end >= end - 1, `after ${steps} steps`)
      await again.close()
    }
  },
)

t.test('what is appended while the journal is compacted is kept', async (t) => {
  for (let steps = 0; steps < 20; steps++) {
    const bench = new Bench()
    const log = await old(bench)
    const { end, lastEpoch } = log

    const raised = log.advanceLogStart(end - 1)
    for (let i = 0; i < steps; i++) await null
    startEpoch(log)
    append(log)
    log.stage()
    await raised
    await flush(log)

    bench.kill()
    const again = await bench.open()
    t.match(
      (await readAll(again)).map(({ offset, epoch }) => [offset, epoch]),
      whole([
        [end - 1, lastEpoch],
        [end, lastEpoch + 1],
      ]),
      `after ${steps} steps`,
    )
    await again.close()
  }
})

for (const isBatchAfterControlEntry of [false, true]) {
  const where = isBatchAfterControlEntry ? 'after' : 'before'
  t.test(
    `a lost segment is noticed after a power loss in the middle, with a batch ${where} the control entry`,
    async (t) => {
      for (let seed = 0; seed < 20; seed++) {
        const bench = new Bench({ seed })
        const log = await bench.open()
        startEpoch(log)
        for (let i = 0; i < 3; i++) {
          append(log)
          await flush(log)
        }
        const start = log.end
        const steps = [
          () => log.appendControlEntry({ kind: 'logStart', offset: start }, 1),
          () => append(log),
        ]
        for (const step of isBatchAfterControlEntry ? steps : steps.reverse()) {
          step()
          await flush(log)
        }
        void log.advanceLogStart(start).catch(() => {})
        log.appendControlEntry({ kind: 'logStart', offset: start }, 1)
        log.stage()
        bench.losePower()

        bench.mount.remove(segmentPath(0))
        await t.rejects(bench.open(), { name: 'Faulted' }, `seed ${seed}`)
      }
    },
  )
}
