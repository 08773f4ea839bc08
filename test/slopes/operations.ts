/** Each kind of operation that a cluster and its clients repeat for a year. The slope tests and the soak run them. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type IncomingMessage, request } from 'node:http'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { setTimeout as backOff } from 'node:timers/promises'
import type { KafkaConfig } from 'kafkajs'
import {
  type Admin,
  Client,
  type ClientOptions,
  type ConsumerOptions,
  type Producer,
  RejectRecord,
} from '../../client/client.ts'
import { adapter, quickConsumer } from '../client/kafkajs/libraries.ts'
import type { Usage } from './usage.ts'

/** The long-lived objects of a service. */
export interface Stage {
  readonly client: Client
  readonly admin: Admin
  readonly producer: Producer
  readonly clientOptions: ClientOptions
  readonly kafkajsOptions: KafkaConfig & { readonly brokers: string[] }
  readonly http: string
  /** The operation's own topic, with one partition. */
  readonly topic: string
}

/** Performs an operation once. Each call has a different `id`. */
export type Step = (id: string) => Promise<unknown>

export interface Operation<S = Stage> {
  /** Pending dead letters never expire, so those of this topic are dismissed after each round. */
  readonly deadLetterTopic?: string
  /** The number of steps between two samples of the short form. */
  readonly steps: number
  readonly topicConfigs?: Readonly<Record<string, string>>
  /** What a step adds on each broker by design, usually to a table whose bound a test does not reach. */
  readonly retains?: Partial<Usage>
  prepare(stage: S): Step | Promise<Step>
}

/** A cluster remembers its last 10,000 deleted topics, and a connection between brokers up to 65,536 names of replicas. */
export const deletedTopics = (count: number): Partial<Usage> => ({ heap: 800 * count, disk: 200 * count })

export async function drain(items: AsyncIterable<unknown>): Promise<number> {
  let count = 0
  for await (const _ of items) count++
  return count
}

async function respond(method: string, url: string, body?: object, accept = '*/*'): Promise<IncomingMessage> {
  const headers = { accept, ...(body && { 'content-type': 'application/json' }) }
  const [response] = await once(
    request(url, { method, headers, agent: false }).end(JSON.stringify(body)),
    'response',
  )
  return response
}

export async function callHttp(method: string, url: string, body?: object, status = 200): Promise<string> {
  const response = await respond(method, url, body)
  const content = await text(response)
  const { statusCode } = response
  if (statusCode === status) return content
  const retriable = statusCode === 503 || statusCode === 504 || /"error_code":5000\d/.test(content)
  throw Object.assign(new Error(`${method} ${url}: ${statusCode} ${content}`), { retriable })
}

const groups = (groupProtocol: NonNullable<ConsumerOptions['groupProtocol']>): Operation => ({
  steps: 15,
  prepare:
    ({ client, producer, topic }) =>
    async (groupId) => {
      await producer.send({ topic, value: groupId })
      await client
        .consumer({ topics: [topic], groupId, groupProtocol, from: 'beginning', stopAtEnd: true })
        .run(() => {})
    },
})

export const operations = {
  records: {
    steps: 40,
    prepare({ client, producer, topic }) {
      const consumer = client.consumer({ topics: [topic], groupId: topic, from: 'beginning' })
      const records = consumer[Symbol.asyncIterator]()
      return async (value) => {
        await Promise.all([producer.send({ topic, value }), records.next()])
        await consumer.commit()
      }
    },
  },
  syncs: {
    steps: 200,
    prepare({ producer, topic }) {
      // A batch of this size bypasses the write-ahead log, so its segment is synced.
      const value = Buffer.alloc(135_000)
      return () => producer.send({ topic, value })
    },
  },
  compaction: {
    steps: 50,
    topicConfigs: { 'cleanup.policy': 'compact', 'segment.ms': '10000', 'delete.retention.ms': '10000' },
    prepare({ client, topic }) {
      const producer = client.producer({ compression: 'gzip' })
      return (key) => producer.sendAll([key, null].map((value) => ({ topic, key, value })))
    },
  },
  connections: {
    steps: 20,
    prepare:
      ({ clientOptions, kafkajsOptions, topic }) =>
      async (clientId) => {
        await using client = new Client({ ...clientOptions, clientId })
        await client.admin().describeTopics([topic])
        // A load balancer's health check connects, and closes without a request.
        const { hostname, port } = new URL(`tcp://${kafkajsOptions.brokers[0]}`)
        await once(connect(Number(port), hostname).end().resume(), 'close')
      },
  },
  'dropped-producers': {
    steps: 50,
    prepare:
      ({ client, topic }) =>
      (value) =>
        client.producer().send({ topic, value }),
  },
  'dropped-consumers': {
    steps: 20,
    prepare({ client, producer, topic }) {
      const { signal } = new AbortController()
      return async (value) => {
        await producer.send({ topic, value })
        await drain(client.consumer({ topics: [topic], from: 'beginning', stopAtEnd: true, signal }))
      }
    },
  },
  'classic-groups': groups('classic'),
  'consumer-groups': groups('consumer'),
  transactions: {
    steps: 15,
    prepare({ client, topic }) {
      const lasting = client.producer({ transactionalId: topic })
      return async (id) => {
        const aborted = client.producer({ transactionalId: id }).transaction()
        await aborted.send({ topic, value: id })
        await aborted.abort()
        await lasting.transaction(async (transaction) => {
          const { partition, offset } = await transaction.send({ topic, value: id })
          await transaction.commitOffsets({ groupId: topic, offsets: [{ topic, partition, offset }] })
        })
      }
    },
  },
  jobs: {
    steps: 20,
    deadLetterTopic: 'dlq.jobs-queue',
    async prepare({ client, admin, producer, topic }) {
      const queue = `${topic}-queue`
      await admin.createQueue(queue, { partitions: 1 })
      let handled = (): void => {}
      const running = client
        .shareConsumer({ groupId: queue, topics: [queue], onFailure() {} })
        .run(({ value }) => {
          if (value === null) throw new RejectRecord('the job is empty')
          handled()
        })
      running.catch(assert.ifError)
      return (value) =>
        Promise.all([
          new Promise<void>((resolve) => {
            handled = resolve
          }),
          producer.sendAll([
            { topic: queue, value: null },
            { topic: queue, value, delayMs: 1 },
          ]),
        ])
    },
  },
  queues: {
    steps: 5,
    retains: deletedTopics(2),
    prepare:
      ({ client, admin, producer }) =>
      async (name) => {
        await admin.createQueue(name, { partitions: 1 })
        await producer.send({ topic: name, value: name })
        const worker = client.shareConsumer({ groupId: name, topics: [name] })
        await worker.run(() => void worker.close())
        await admin.deleteQueue(name)
      },
  },
  topics: {
    steps: 15,
    retains: deletedTopics(1),
    prepare:
      ({ client, admin, producer }) =>
      async (name) => {
        await admin.createTopics([{ name, partitions: 1 }])
        await producer.send({ topic: name, value: name })
        await drain(client.consumer({ topics: [name], from: 'beginning', stopAtEnd: true }))
        await admin.deleteTopics([name])
      },
  },
  snapshots: {
    steps: 10,
    topicConfigs: { 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '0' },
    prepare:
      ({ client, producer, topic }) =>
      async (value) => {
        const log = { topic, partition: 0 }
        const consumer = await client.snapshots.consumer({
          assignments: [log],
          stopAtEnd: true,
          restore: async ({ content }) => void (await drain(content)),
        })
        await drain(consumer)
        const expectedOffset = consumer.positions[0]?.position ?? 0
        await producer.append({ ...log, expectedOffset, records: [{ value }] })
        await client.snapshots.save({ ...log, offset: expectedOffset + 1, content: value })
      },
  },
  tables: {
    steps: 10,
    topicConfigs: { 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '0' },
    async prepare({ client, topic }) {
      const open = () =>
        client.table(topic, {
          initial: () => '',
          evolve: (_, id: string) => id,
          snapshot: { name: 'default', keepHistory: false, every: 1 },
        })
      const lasting = await open()
      return async (id) => {
        await using passing = await open()
        const unwatch = lasting.watch(() => {})
        await Promise.all([lasting, passing].map((table) => table.update('key', () => [id]))).finally(unwatch)
        await lasting.update(id, () => [])
        await lasting.refresh()
      }
    },
  },
  administration: {
    steps: 15,
    prepare:
      ({ admin, producer, topic }) =>
      async (id) => {
        for (const value of [1_000_000, null]) {
          await admin.alterConfigs({ type: 'topic', name: topic }, { 'retention.bytes': value })
          await admin.alterClientQuotas({ clientId: id }, { producer_byte_rate: value })
        }
        await producer.send({ topic, value: id })
        await admin.deleteRecords([{ topic, partition: 0, before: 'end' }])
        await Promise.all([admin.listGroups(), admin.describeLogDirs(), admin.describeQuorum()])
      },
  },
  'leader-transfers': {
    steps: 9,
    prepare:
      ({ admin, producer, topic }) =>
      async (value) => {
        await producer.send({ topic, value })
        const [described] = await admin.describeTopics([topic])
        const { leader: from, replicas } = described?.partitions[0] ?? assert.fail('no partition')
        await admin.transferLeadership([
          { topic, partition: 0, from, to: (Math.max(from, 0) % 3) + 1, replicas },
        ])
      },
  },
  moves: {
    steps: 3,
    // A connection between brokers names each incarnation of a replica.
    retains: { heap: 400 },
    prepare({ admin, producer, topic }) {
      let moves = 0
      return async (value) => {
        const without = (moves++ % 3) + 1
        await producer.send({ topic, value })
        await admin.alterPartitionReassignments([
          { topic, partition: 0, replicas: [1, 2, 3].filter((id) => id !== without) },
        ])
        await admin.awaitReassignments([{ topic, partition: 0 }])
      }
    },
  },
  http: {
    steps: 10,
    prepare:
      ({ http, topic }) =>
      async (value) => {
        const records = `${http}/api/topics/${topic}/records`
        await callHttp('POST', records, { value })
        await callHttp('GET', `${records}?order=newest&limit=1`)
        await callHttp('GET', `${http}/api/topics/${value}`, undefined, 404)
        for (const path of ['metrics', 'health/live', 'api/stats/topics', 'api/groups'])
          await callHttp('GET', `${http}/${path}`)
        const events = await respond('GET', records, undefined, 'text/event-stream')
        await once(events, 'data')
        events.destroy()
      },
  },
  schemas: {
    steps: 15,
    // The registry keeps its whole log, so that it never assigns an id twice. Each round begins a new segment.
    retains: { disk: 800, files: 0.3, descriptors: 0.2 },
    prepare:
      ({ http }) =>
      async (id) => {
        const subject = `${http}/subjects/${id}`
        const schema = JSON.stringify({ type: 'record', name: 'Order', doc: id, fields: [] })
        await callHttp('POST', `${subject}/versions`, { schema })
        await callHttp('GET', `${subject}/versions/latest`)
        await callHttp('DELETE', subject)
        await callHttp('DELETE', `${subject}?permanent=true`)
      },
  },
  'kafkajs-records': {
    steps: 40,
    async prepare({ kafkajsOptions, topic }) {
      const kafka = new adapter.Kafka(kafkajsOptions)
      const [producer, consumer] = [kafka.producer(), kafka.consumer({ groupId: topic })]
      let handled = (): void => {}
      await producer.connect()
      await consumer.subscribe({ topic, fromBeginning: true })
      await consumer.run({ eachMessage: async () => handled() })
      return (value) =>
        Promise.all([
          new Promise<void>((resolve) => {
            handled = resolve
          }),
          producer.send({ topic, messages: [{ value }] }),
        ])
    },
  },
  'kafkajs-clients': {
    steps: 10,
    prepare({ kafkajsOptions, topic }) {
      const kafka = new adapter.Kafka(kafkajsOptions)
      const admin = kafka.admin()
      return async (id) => {
        const producer = kafka.producer({ transactionalId: id, idempotent: true })
        const consumer = kafka.consumer({ groupId: id, ...quickConsumer })
        try {
          const transaction = await producer.transaction()
          await transaction.send({ topic, messages: [{ value: id }] })
          await transaction.commit()
          await consumer.subscribe({ topic, fromBeginning: true })
          await new Promise((resolve, reject) => {
            consumer.run({ eachBatch: async () => resolve(null) }).catch(reject)
          })
          await admin.fetchTopicOffsets(topic)
        } finally {
          await Promise.all([producer, consumer, admin].map((one) => one.disconnect()))
        }
      }
    },
  },
} satisfies Record<string, Operation>

/** Repeats a step after a retriable error, such as that of an election on an overloaded machine. */
export async function withRetries(step: () => Promise<unknown>): Promise<unknown> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await step()
    } catch (error) {
      if (attempt === 10 || !(error instanceof Error && 'retriable' in error && error.retriable === true))
        throw error
      await backOff(attempt * 500)
    }
  }
}

/** Creates the operation's topic, and returns a function that performs its next step. */
export async function start<S extends Stage>(
  operation: Operation<S>,
  stage: S,
): Promise<() => Promise<unknown>> {
  await stage.admin.createTopics([
    { name: stage.topic, partitions: 1, configs: operation.topicConfigs ?? {} },
  ])
  const step = await operation.prepare(stage)
  let steps = 0
  return () => withRetries(() => step(`${stage.topic}-${steps++}`))
}
