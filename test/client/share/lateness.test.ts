/** Measures how late delayed jobs are delivered, in virtual time on a slow disk. */
import t from 'tap'
import type { Disk, File } from '../../../src/io/world.ts'
import { ProcessDisk } from '../../../src/testkit/world/process-disk.ts'
import { simulated } from '../simulated.ts'
import { work } from './work.ts'

const syncMs = 100
const { open: original } = ProcessDisk.prototype as {
  open: (this: ProcessDisk, ...args: Parameters<Disk['open']>) => File
}

t.test('with one replica, a due job waits for at most one sync', async (t) => {
  let pause: (() => Promise<void>) | null = null
  t.capture(ProcessDisk.prototype, 'open', function (this: ProcessDisk, ...args) {
    const file = original.apply(this, args as Parameters<typeof original>)
    const sync = file.sync.bind(file)
    file.sync = async () => {
      await pause?.()
      return sync()
    }
    return file
  })
  await simulated({ seed: 1 }, async ({ client, sleep, until }) => {
    const firstMs = Date.now() + 3000
    const dueTimes = Array.from({ length: 100 }, (_, i) => firstMs + 10 * i)
    await client
      .producer()
      .sendAll(dueTimes.map((deliverAt) => ({ topic: 'jobs', value: `${deliverAt}`, deliverAt })))
    const lateMs: number[] = []
    work(client, ({ value }) => lateMs.push(Date.now() - Number(String(value))), { concurrency: 100 })
    await sleep(firstMs - Date.now() - 100)
    pause = () => sleep(syncMs)
    await until(() => lateMs.length === dueTimes.length)
    pause = null
    t.equal(Math.round(Math.max(...lateMs) / syncMs), 1)
  })
})
