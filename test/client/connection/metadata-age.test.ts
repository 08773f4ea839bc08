import t from 'tap'
import { simulated } from '../simulated.ts'

const topics = ['jobs', 'mails']

for (const [metadataMaxAgeMs, latencyMs] of [
  [0, 1],
  [0.5, 300],
  [100, 300],
] as const) {
  t.test(`metadataMaxAgeMs ${metadataMaxAgeMs} works when responses take ${latencyMs} ms`, async (t) => {
    const { value } = await simulated(
      { topics, timeLimit: '2m' },
      async ({ client, cluster, connect, until }) => {
        cluster.faults.delayResponses({ clientId: 'eager', ms: latencyMs })
        const eager = connect('eager', { metadataMaxAgeMs })
        const lists = [{}, { groupId: 'a' }, { groupId: 'b', groupProtocol: 'consumer' as const }].map(
          (group) => {
            const seen: string[] = []
            void connect('eager', { metadataMaxAgeMs })
              .consumer({ topics, from: 'beginning', ...group })
              .run(({ topic, partition }) => void seen.push(`${topic}-${partition}`))
            return seen
          },
        )
        const producer = eager.producer()
        await producer.sendAll(topics.map((topic) => ({ topic, value: 'v' })))
        await until(() => lists.every(({ length }) => length === 2))
        await client.admin().createPartitions('jobs', 2)
        await producer.send({ topic: 'jobs', partition: 1, value: 'v' })
        await until(() => lists.every(({ length }) => length === 3))
        return lists
      },
    )
    for (const seen of value) t.strictSame(seen.sort(), ['jobs-0', 'jobs-1', 'mails-0'])
  })
}
