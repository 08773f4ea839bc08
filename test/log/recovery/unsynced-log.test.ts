/** What a start costs after a crash, when much of the log was not synced (flush.messages above 1). */
import t from 'tap'
import { append, Bench, startEpoch } from '../fixture.ts'

const batches = 20

for (const isSyncFailing of [false, true]) {
  t.test(`20 MB ${isSyncFailing ? 'whose sync has failed' : 'that were never synced'}`, async (t) => {
    let isFailing = false
    let writes = 0
    const bench = new Bench({
      settings: { segmentBytesMax: 1 << 30 },
      onOperation: ({ kind, path }) => {
        if (!path.endsWith('.log')) return undefined
        if (kind === 'write') writes++
        return isFailing && kind === 'sync' ? { code: 'EIO' } : undefined
      },
    })
    const log = await bench.open()
    startEpoch(log)
    await log.sync()
    for (let i = 0; i < batches; i++) append(log, { size: 1 << 20 })
    log.stage()
    isFailing = isSyncFailing
    if (isFailing) await t.rejects(log.sync(), { name: 'Faulted' })
    isFailing = false
    bench.kill()
    writes = 0
    const again = await bench.open()
    t.equal(again.end, batches)
    if (!isSyncFailing) t.equal(writes, 0, 'it is read, and not written again')
    bench.losePower()
    t.equal((await bench.open()).end, batches, 'all of it was durable')
  })
}
