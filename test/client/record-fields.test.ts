import t from 'tap'
import { simulated } from './simulated.ts'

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
