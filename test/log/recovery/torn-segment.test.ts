/** A crash may leave a segment without one complete batch. */
import t from 'tap'
import type { Log } from '../../../src/log/log.ts'
import { whole } from '../../support/whole.ts'
import { append, Bench, directory, flush, readAll, segmentPath, startEpoch } from '../fixture.ts'

t.test('the truncation of a segment whose first batch is torn is reported', async (t) => {
  const bench = new Bench()
  const log = await bench.open()
  startEpoch(log)
  await flush(log)
  append(log, { size: 400 })
  log.stage()
  bench.kill()
  bench.disk.damage(segmentPath(0), (bytes) => bytes.subarray(0, 100))
  bench.events.length = 0
  const again = await bench.open()
  t.equal(again.end, 0)
  t.match(
    bench.events.filter(({ event }) => event === 'log.tail.cut'),
    whole([
      {
        file: segmentPath(0),
        position: 0,
        bytes: 100,
        offset: 0,
        message: /truncated 100 bytes of a partial write at position 0: short/,
      },
    ]),
  )
})

t.test('a log that lost all its batches begins with new files', async (t) => {
  const bench = new Bench()
  const log = await bench.open()
  startEpoch(log)
  append(log, { size: 400 })
  log.stage()
  bench.kill()
  bench.disk.damage(segmentPath(0), (bytes) => Buffer.alloc(bytes.length))
  bench.disk.damage(`${directory}/journal`, () => Buffer.alloc(0))
  const again = await bench.open()
  startEpoch(again)
  append(again)
  append(again, { size: 1500 }) // begins a segment
  await flush(again)
  t.equal(again.segmentSummaries.length, 2)
  bench.kill()
  t.equal((await bench.open()).end, 2)
})

t.test(
  'deleting a segment that lost all its batches keeps the next one, which has the same name',
  async (t) => {
    /** Two segments, the second of which has no complete batch. */
    const torn = async (): Promise<{ bench: Bench; log: Log; end: number }> => {
      const bench = new Bench({ settings: { segmentMs: 1000 } })
      const log = await bench.open()
      startEpoch(log)
      while (log.segmentSummaries.length < 2) {
        append(log, { size: 400 })
        if (log.end < 4) await flush(log)
        else log.stage()
      }
      const end = log.segmentSummaries[1]?.baseOffset ?? 0
      bench.kill()
      bench.disk.damage(segmentPath(end), (bytes) => bytes.subarray(0, 100))
      const again = await bench.open()
      t.equal(again.end, end)
      t.ok(bench.events.some(({ event, file }) => event === 'log.tail.cut' && file === segmentPath(end)))
      return { bench, log: again, end }
    }
    const isWhole = async ({ bench, end }: { bench: Bench; end: number }): Promise<void> => {
      bench.kill()
      const log = await bench.open()
      t.match(
        (await readAll(log)).map(({ value }) => value),
        whole([`v${end}`]),
      )
      await log.close()
    }

    t.test('after the segment was rolled by age', async (t) => {
      const { bench, log, end } = await torn()
      await bench.clock.advance(5000)
      log.maybeRoll()
      append(log)
      await flush(log)
      await log.advanceLogStart(end)
      t.equal((await readAll(log)).length, 1)
      await isWhole({ bench, end })
    })

    t.test('while a batch is written', async () => {
      for (let steps = 0; steps < 60; steps++) {
        const { bench, log, end } = await torn()
        const raised = log.advanceLogStart(end)
        for (let i = 0; i < steps; i++) await null
        append(log)
        log.stage()
        await raised
        await flush(log)
        await isWhole({ bench, end })
      }
    })
  },
)
