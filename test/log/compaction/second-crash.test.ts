/** A process ends before the name of a swap file is durable, and a power loss interrupts the next start. */
import t from 'tap'
import type { Log } from '../../../src/log/log.ts'
import type { DiskOperation } from '../../../src/testkit/world/sim-disk.ts'
import { append, Bench, flush, readAll, startEpoch } from '../fixture.ts'
import { compactionOptions } from './keyed-log.ts'

const rewrites: Record<string, (log: Log) => Promise<unknown>> = {
  'a compaction': (log) => log.compact({ ...compactionOptions, boundOffset: log.end }),
  'a copy without deleted records': (log) => log.reclaimDeleted(log.end, compactionOptions.budget),
}

for (const [name, rewrite] of Object.entries(rewrites))
  t.test(`two crashes during the swap of ${name} lose no segment`, async (t) => {
    const problems: string[] = []
    for (let seed = 1; seed <= 20; seed++) {
      let onDevice = (_: DiskOperation): Promise<void> | void => {}
      const bench = new Bench({
        seed,
        settings: { segmentBytesMax: 1 << 20 },
        device: async (operation) => await onDevice(operation),
      })
      const directorySync = (isDue: () => boolean) =>
        new Promise<void>((resolve) => {
          onDevice = ({ kind }) => {
            if (kind !== 'syncFolder' || !isDue()) return
            resolve()
            return new Promise(() => {})
          }
        })
      const log = await bench.open()
      startEpoch(log)
      for (let i = 0; i < 10; i++) append(log, { size: 5000, key: Buffer.from(`k${Math.max(i, 5)}`) })
      await flush(log)
      await log.advanceLogStart(5)
      log.maybeRoll(Infinity)
      await flush(log)
      const swapped = directorySync(() =>
        bench.mount.list(log.directory).some((one) => one.endsWith('.swap')),
      )
      void rewrite(log)
      await swapped
      bench.kill()
      const started = directorySync(() => true)
      void bench.open()
      await started
      onDevice = () => {}
      bench.losePower()
      try {
        const { length } = await readAll(await bench.open())
        if (length !== 5) problems.push(`seed ${seed}: ${length} records`)
      } catch (error) {
        problems.push(`seed ${seed}: ${(error as Error).message}`)
      }
    }
    t.same(problems, [])
  })
