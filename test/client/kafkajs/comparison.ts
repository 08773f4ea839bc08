/** Runs each scenario with kafkajs and with the adapter, and compares what they have noted. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type * as kafkajs from 'kafkajs'
import type { Test } from 'tap'
import { until } from '../../support/until.ts'
import { adapter, type Library, original, originalPath, quickConsumer, quickRetry } from './libraries.ts'

export type Scenarios = Record<string, (run: Run) => Promise<void>>

/** Their values differ between any two runs, so only their types are compared. */
const volatile = new Set([
  'memberId',
  'leaderId',
  'duration',
  'pendingDuration',
  'createdAt',
  'sentAt',
  'correlationId',
  'apiVersion',
  'size',
  'retryTime',
  'producerId',
  'producerEpoch',
  'firstTimestamp',
  'maxTimestamp',
  'groupGenerationId',
  'generationId',
  'stack',
])

/** The methods that scenarios have called on the adapter's objects, as 'Type.method'. */
const called = new Set<string>()

const listsAllTopics = new Set<string | symbol>([
  'listTopics',
  'describeCluster',
  'fetchTopicMetadata',
  'subscribe',
  'metadata',
])

/** How kafkajs fails to get the metadata of all topics while a topic of any other scenario has no leader yet. */
function isDueToCreation(error: Error & { type?: string }): boolean {
  if (error.cause instanceof Error) return isDueToCreation(error.cause)
  return (
    error.type === 'LEADER_NOT_AVAILABLE' || (error instanceof TypeError && /\bnull\b/.test(error.message))
  )
}

async function outlastCreations(call: () => Promise<unknown>): Promise<unknown> {
  let result: unknown
  await until('the metadata of all topics', async () => {
    result = await call().catch((error: Error) => (isDueToCreation(error) ? null : Promise.reject(error)))
    return result !== null
  })
  return result
}

/** One scenario with one library. */
export class Run {
  readonly library: Library
  readonly config: kafkajs.KafkaConfig
  readonly name: string
  readonly notes: [label: string, value: unknown][] = []
  readonly kafka: kafkajs.Kafka
  readonly admin: kafkajs.Admin
  readonly #clients: { disconnect(): Promise<void> }[] = []

  /** @param name that of the scenario's topic and group, and the prefix of any others */
  constructor(library: Library, config: kafkajs.KafkaConfig, name: string) {
    this.library = library
    this.config = config
    this.name = name
    this.kafka = this.newKafka()
    this.admin = this.track('Admin', this.kafka.admin())
  }

  newKafka(config: Partial<kafkajs.KafkaConfig> = {}): kafkajs.Kafka {
    return this.track(
      'Kafka',
      new this.library.Kafka({
        logLevel: 0,
        retry: quickRetry,
        connectionTimeout: 10_000,
        ...this.config,
        ...config,
      }),
    )
  }

  /** Records the calls of the object's methods, and disconnects it after the scenario. */
  track<T extends object>(type: string, object: T): T {
    if ('disconnect' in object) this.#clients.push(object as { disconnect(): Promise<void> })
    return new Proxy(object, {
      get: (target, key) => {
        const value: unknown = Reflect.get(target, key)
        if (typeof value !== 'function') return value
        return (...args: unknown[]) => {
          if (this.library === adapter) called.add(`${type}.${String(key)}`)
          const call = () => value.apply(target, args)
          return this.library === original && listsAllTopics.has(key) ? outlastCreations(call) : call()
        }
      },
    })
  }

  async topic(numPartitions = 1, suffix = ''): Promise<string> {
    const topic = this.name + suffix
    await this.admin.createTopics({ topics: [{ topic, numPartitions }], waitForLeaders: false })
    await until('a leader', () =>
      this.admin.fetchTopicOffsets(topic).then(
        () => true,
        () => false,
      ),
    )
    return topic
  }

  async producer(config: kafkajs.ProducerConfig = {}): Promise<kafkajs.Producer> {
    const producer = this.track('Producer', this.kafka.producer(config))
    await producer.connect()
    return producer
  }

  /** Creates the topic with the values '0', '1' and so on in each partition. */
  async filledTopic(count: number, partitions = 1): Promise<string> {
    const topic = await this.topic(partitions)
    const messages = Array.from({ length: count * partitions }, (_, i) => ({
      partition: Math.floor(i / count),
      value: `${i % count}`,
    }))
    await (await this.producer()).send({ topic, messages })
    return topic
  }

  newConsumer(config: Partial<kafkajs.ConsumerConfig> = {}): kafkajs.Consumer {
    return this.track(
      'Consumer',
      this.kafka.consumer({ groupId: this.name, retry: quickRetry, ...quickConsumer, ...config }),
    )
  }

  /** Subscribes to the scenario's topic from its beginning. */
  async consumer(config: Partial<kafkajs.ConsumerConfig> = {}): Promise<kafkajs.Consumer> {
    const consumer = this.newConsumer(config)
    await consumer.connect()
    await consumer.subscribe({ topics: [this.name], fromBeginning: true })
    return consumer
  }

  /** Reads so many messages of the scenario's topic, in a group of their own. */
  async read(count: number, config: Partial<kafkajs.ConsumerConfig> = {}): Promise<kafkajs.KafkaMessage[]> {
    const messages: kafkajs.KafkaMessage[] = []
    const consumer = await this.consumer({
      groupId: `${this.name}-reader-${this.#clients.length}`,
      ...config,
    })
    await consumer.run({ eachMessage: async ({ message }) => void messages.push(message) })
    await until(`${count} messages`, () => messages.length >= count)
    await consumer.disconnect()
    return messages
  }

  async committed(): Promise<string[]> {
    const [topic] = await this.admin.fetchOffsets({ groupId: this.name, topics: [this.name] })
    return (topic?.partitions ?? []).sort((a, b) => a.partition - b.partition).map(({ offset }) => offset)
  }

  /** Notes these events in their order, with their payloads. */
  noteEvents(consumer: kafkajs.Consumer, ...keys: (keyof kafkajs.ConsumerEvents)[]): void {
    for (const key of keys) consumer.on(consumer.events[key], ({ type, payload }) => this.note(type, payload))
  }

  note(label: string, value?: unknown): void {
    this.notes.push([label, this.#comparable(value)])
  }

  /** Notes the result of a call, or how it has failed. */
  async outcome(label: string, call: () => unknown): Promise<void> {
    try {
      this.note(label, await call())
    } catch (error) {
      this.note(`${label} fails`, error)
    }
  }

  async close(): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.disconnect()))
  }

  /** Errors are compared by their names and fields. The wording of their messages is each library's own. */
  #comparable(value: unknown): unknown {
    if (typeof value === 'string') return value.replaceAll(this.name, 'NAME')
    if (Buffer.isBuffer(value)) return `bytes ${this.#comparable(value.toString('latin1'))}`
    if (Array.isArray(value)) return value.map((item) => this.#comparable(item))
    if (typeof value !== 'object' || value === null) return value
    const entries = Object.entries(
      value instanceof Error ? { ...value, name: value.name, cause: value.cause } : value,
    )
    const kept = entries.filter(
      ([key, item]) => item !== undefined && !(value instanceof Error && key === 'message'),
    )
    return Object.fromEntries(
      kept.map(([key, item]) => [
        this.#comparable(key),
        volatile.has(key) ? typeof item : this.#comparable(item),
      ]),
    )
  }
}

/** Resolves with the next event of this name. */
export function nextEvent(
  consumer: kafkajs.Consumer,
  key: keyof kafkajs.ConsumerEvents,
): Promise<kafkajs.InstrumentationEvent<Record<string, unknown>>> {
  return new Promise((resolve) => consumer.on(consumer.events[key], resolve))
}

export async function compare(t: Test, config: kafkajs.KafkaConfig, scenarios: Scenarios): Promise<void> {
  process.env.KAFKAJS_NO_PARTITIONER_WARNING = '1'
  t.jobs = 12
  const tests = Object.entries(scenarios).map(([title, scenario], index) =>
    t.test(title, async (t) => {
      const notesOf = async (library: Library, letter: string) => {
        const run = new Run(library, config, `${letter}${String(index).padStart(3, '0')}`)
        try {
          await run.admin.connect()
          await scenario(run)
          return [...run.notes]
        } catch (cause) {
          throw new Error(
            `${library === adapter ? 'the adapter' : 'kafkajs'}: ${(cause as Error).stack}\n${JSON.stringify(run.notes)}`,
          )
        } finally {
          await run.close()
        }
      }
      const [expected, actual] = await Promise.all([notesOf(original, 'k'), notesOf(adapter, 'l')])
      t.ok(expected.length > 0, 'the scenario notes something')
      t.strictSame(actual, expected)
    }),
  )
  await Promise.all(tests)
  t.strictSame(
    declaredMethods().filter((method) => !called.has(method)),
    [],
    'every method of the types of kafkajs has a scenario',
  )
}

function declaredMethods(): string[] {
  const declarations = readFileSync(join(originalPath, 'types/index.d.ts'), 'utf8')
  const types = [
    'Kafka',
    'Producer',
    'Transaction',
    'Consumer',
    'Admin',
    'Batch',
    'EachMessagePayload',
    'EachBatchPayload',
    'Logger',
    'Cluster',
  ]
  const methodsOf = (type: string): string[] => {
    const [, head = '', body] =
      new RegExp(`^(?:export )?(?:class|type|interface) ${type} (.*)\\{\\n([^]*?)^\\}`, 'm').exec(
        declarations,
      ) ?? []
    if (body === undefined) throw new Error(`kafkajs declares no ${type}`)
    const own = [...body.matchAll(/^ {2}(\w+)(?:: )?\(/gm)]
      .map(([, name = '']) => name)
      .filter((name) => name !== 'constructor')
    return head.includes('Sender') ? [...own, ...methodsOf('Sender')] : own
  }
  return types.flatMap((type) => methodsOf(type).map((method) => `${type}.${method}`))
}
