/** Programs that rely on the behavior of release 0.5 must keep working. */
import t from 'tap'
import { fail, work } from './share/work.ts'
import { simulated } from './simulated.ts'

const waits = [100, 200, 400]
const tables: Record<string, (count: number) => number> = {
  'returns undefined': (count) => waits[count - 1] as number,
  'returns NaN': (count) => 2 * (waits[count - 1] as number),
  throws: (count) => (waits[count - 1] as number).valueOf(),
}

for (const [name, retryDelayMs] of Object.entries(tables)) {
  t.test(`a table of delays for four attempts that ${name} at its end serves five`, async (t) => {
    await simulated({ topics: ['jobs', 'dead'] }, async ({ client, cluster, logged, send, until }) => {
      await send(1)
      const { results } = work(client, ({ offset }) => offset === 0 && fail(), {
        retryDelayMs,
        deadLetter: { topic: 'dead' },
      })
      await until(() => results.length === 5)
      await send(1)
      await until(() => results.length === 6)
      t.same(results.slice(4), ['0#5 rejected', '1#1 accepted'])
      t.equal((await cluster.records('dead')).length, 1)
      t.match(logged.join('\n'), /retryDelayMs has no valid delay after attempt 4 of 5/)
    })
  })
}

t.test("later records with fields like other queues' options are stored, with a warning", async (t) => {
  await simulated({}, async ({ client, cluster, logged }) => {
    const producer = client.producer()
    const row = { topic: 'jobs', value: 'paid' }
    for (const more of [{}, { attempts: 1 }, { attempts: 2 }, { jobId: 'a7' }])
      await producer.send({ ...row, ...more })
    t.equal((await cluster.records('jobs')).length, 4)
    t.same(
      logged.map((line) => /the field '(\w+)' is no option/.exec(line)?.[1]),
      ['attempts', 'jobId'],
    )
  })
})
