import type { Client } from '../../../client/client.ts'

const first = (records: AsyncIterable<unknown>) => records[Symbol.asyncIterator]().next()

/** One call of each part of the client, each of which has its own retries. */
export const everyCall: Readonly<Record<string, (client: Client, topic: string) => Promise<unknown>>> = {
  producer: (client, topic) => client.producer().send({ topic, value: 'v' }),
  'producer with acks 0': (client, topic) =>
    client.producer({ acks: 0, idempotent: false }).send({ topic, value: 'v' }),
  transaction: (client, topic) =>
    client
      .producer({ transactionalId: 'tx' })
      .transaction((transaction) => transaction.send({ topic, value: 'v' })),
  consumer: (client, topic) => first(client.consumer({ topics: [topic] })),
  'consumer of a partition': (client, topic) =>
    first(client.consumer({ assignments: [{ topic, partition: 0 }] })),
  'group member': (client, topic) => first(client.consumer({ topics: [topic], groupId: 'group' })),
  admin: (client, topic) => client.admin().describeTopics([topic]),
  snapshots: (client, topic) => client.snapshots.list(topic),
}
