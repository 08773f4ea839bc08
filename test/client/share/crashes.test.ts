// @slow
/**
 * Tests that a job which crashes its worker is separated from the other jobs. leases.test.ts tests that such a job ends
 * up in the dead-letter topic.
 */
import t from 'tap'
import type { JobHandler } from '../../../client/client.ts'
import { whole } from '../../support/whole.ts'
import { type Stage, simulated } from '../simulated.ts'
import { configure, fragile, work } from './work.ts'

/** Kills a worker `crashes` times, each time while it is running all `jobs`. */
async function crashTimes(stage: Stage, crashes: number, jobs: number): Promise<void> {
  for (let n = 0; n < crashes; n++) {
    const worker = fragile(stage)
    let started = 0
    work(worker.client, () => ++started && new Promise(() => {}), { concurrency: 12 })
    await stage.until(() => started === jobs)
    await stage.sleep(100)
    worker.crash()
  }
}

for (const [limit, crashes, expected] of [
  [1, 1, 10],
  [2, 2, 10],
  [10, 3, 1],
] as const) {
  t.test(`with a limit of ${limit} and ${crashes} crashes, ${expected} of 10 jobs run at once`, async (t) => {
    await simulated({}, async (stage) => {
      await configure(stage.client, 0, limit)
      await stage.send(10)
      await crashTimes(stage, crashes, 10)
      let [running, most] = [0, 0]
      const attempts = new Set<number>()
      const handler: JobHandler = async (_, { attempt }) => {
        attempts.add(attempt)
        most = Math.max(most, ++running)
        await stage.sleep(200)
        running--
      }
      const { results } = work(stage.client, handler, { concurrency: 12 })
      await stage.until(() => results.length === 10)
      t.same([most, [...attempts]], [expected, [1]])
      t.match(results, whole(Array(10).fill(/accepted$/)))
    })
  })
}

t.test('a crashing job fails no job of a different queue and client in its process', async (t) => {
  await simulated({}, async (stage) => {
    const { client, cluster, connect, sleep } = stage
    for (const topic of ['thumbnails', 'reports']) {
      await client.admin().createQueue(topic)
      await client.producer().send({ topic, value: topic })
    }
    let [crashes, isFinished] = [0, false]
    const start = (): void => {
      const first = fragile(stage)
      const second = connect('second', { transport: first.transport })
      const life = crashes
      const crash = async () => {
        await sleep(1500)
        crashes++
        first.crash()
        void second.close({ timeoutMs: 0 }).catch(() => {})
        start()
      }
      const report = async () => {
        await sleep(8000)
        isFinished ||= life === crashes
      }
      work(first.client, crash, { groupId: 'thumbnails', topics: ['thumbnails'] })
      work(second, report, { groupId: 'reports', topics: ['reports'] })
    }
    start()
    while (!isFinished || (await cluster.records('dlq.thumbnails')).length === 0) await sleep(500)
    t.same([crashes, await cluster.records('dlq.reports')], [5, []])
  })
})

t.test('closing a consumer whose job waits to run alone lets the others continue', async (t) => {
  await simulated({ topics: ['jobs', 'others'] }, async (stage) => {
    const { client, sleep, until } = stage
    await stage.send(1)
    await crashTimes(stage, 3, 1)
    const started: string[] = []
    const handler: JobHandler = ({ value }) => started.push(String(value)) && sleep('60s')
    const send = (value: string) => client.producer().send({ topic: 'others', value })
    await send('long')
    work(client, handler, { groupId: 'others', topics: ['others'], concurrency: 2, closeTimeoutMs: 0 })
    await until(() => started.length === 1)
    const { worker } = work(client, handler)
    await sleep('8s')
    await send('next')
    await sleep('2s')
    t.same(started, ['long'])
    await worker.close()
    await sleep('1s')
    t.same(started, ['long', 'next'])
  })
})
