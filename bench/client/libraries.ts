/** The libraries, each used as its own documentation recommends for speed. All do the same work with the same guarantees. */
import { randomUUID } from 'node:crypto'
import { Consumer, Producer } from '@platformatic/kafka'
import kafkajs from 'kafkajs'
import { Client } from '../bundled-client.ts'
import type { Library, Work } from './work.ts'

/** Each entry is a column of the results. A library with the interface of kafkajs can reuse `withKafkajs`. */
export const libraries: Readonly<Record<string, (work: Work) => Library | Promise<Library>>> = {
  lograft: ({ bootstrap }) => withLograft(bootstrap),
  kafkajs: ({ bootstrap }) => withKafkajs(kafkajs, bootstrap),
  '@platformatic/kafka': ({ bootstrap }) => withPlatformatic(bootstrap),
}

function withLograft(bootstrap: string): Library {
  const client = new Client({ bootstrap })
  const producer = client.producer()
  return {
    async send(topic, values) {
      const [first] = values
      if (values.length === 1 && first !== undefined) await producer.send({ topic, value: first })
      else await producer.sendAll(values.map((value) => ({ topic, value })))
    },
    async consume(topic, count) {
      await using consumer = client.consumer({
        topics: [topic],
        groupId: `bench-${randomUUID()}`,
        from: 'beginning',
      })
      let [seen, bytes] = [0, 0]
      for await (const { value } of consumer) {
        bytes += value?.length ?? 0
        if (++seen === count) break
      }
      return bytes
    },
    close: () => client.close(),
  }
}

async function withKafkajs(
  { Kafka, logLevel, Partitioners }: Pick<typeof kafkajs, 'Kafka' | 'logLevel' | 'Partitioners'>,
  bootstrap: string,
): Promise<Library> {
  const kafka = new Kafka({ brokers: [bootstrap], logLevel: logLevel.NOTHING })
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  await producer.connect()
  return {
    async send(topic, values) {
      await producer.send({ topic, acks: -1, messages: values.map((value) => ({ value })) })
    },
    async consume(topic, count) {
      const consumer = kafka.consumer({ groupId: `bench-${randomUUID()}`, maxBytesPerPartition: 1024 * 1024 })
      await consumer.connect()
      await consumer.subscribe({ topics: [topic], fromBeginning: true })
      let [seen, bytes] = [0, 0]
      await new Promise<void>((resolve, reject) => {
        consumer
          .run({
            eachBatch: async ({ batch }) => {
              for (const { value } of batch.messages) {
                if (seen === count) return
                bytes += value?.length ?? 0
                if (++seen === count) resolve()
              }
            },
          })
          .catch(reject)
      })
      await consumer.disconnect()
      return bytes
    },
    close: () => producer.disconnect(),
  }
}

function withPlatformatic(bootstrap: string): Library {
  const producer = new Producer({ clientId: 'bench', bootstrapBrokers: [bootstrap], acks: -1 })
  return {
    async send(topic, values) {
      await producer.send({ messages: values.map((value) => ({ topic, value })), acks: -1 })
    },
    async consume(topic, count) {
      const consumer = new Consumer({
        clientId: 'bench',
        groupId: `bench-${randomUUID()}`,
        bootstrapBrokers: [bootstrap],
        maxBytes: 16 * 1024 * 1024,
      })
      const stream = await consumer.consume({ topics: [topic], mode: 'earliest', autocommit: true })
      let [seen, bytes] = [0, 0]
      for await (const { value } of stream) {
        bytes += value.length
        if (++seen === count) break
      }
      await consumer.close(true)
      return bytes
    },
    close: () => producer.close(),
  }
}
