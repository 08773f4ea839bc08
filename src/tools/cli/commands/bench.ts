/** `lograft bench` */
import { type Client, KafkaError } from '../../../../client/client.ts'
import { schemasTopicName } from '../../../protocol/schemas-topic.ts'
import type { LoadOptions } from '../bench/load.ts'
import type { ValueKind } from '../bench/payloads.ts'
import { compareRuns, runAndReport } from '../bench/report.ts'
import { consuming, endToEnd, producing, type ReadOptions } from '../bench/workloads.ts'
import { CommandError, UsageError } from '../errors.ts'
import { count } from '../format.ts'
import { interruptSignal, printMessage } from '../terminal.ts'
import { type ClientFlags, withClient } from '../with-client.ts'

interface TopicShape {
  readonly partitions?: number
  readonly replicationFactor?: number
}

export interface BenchLoadFlags
  extends ClientFlags,
    TopicShape,
    Omit<LoadOptions, 'topic' | 'acks' | 'compression' | 'values'> {
  readonly acks: readonly LoadOptions['acks'][]
  readonly compression: readonly LoadOptions['compression'][]
  readonly values?: ValueKind
}

export interface BenchConsumeFlags extends ClientFlags, Omit<ReadOptions, 'topic'> {}

const defaultSeconds = 10

export function runBenchLoad(
  mode: 'produce' | 'end-to-end',
  topic: string,
  flags: BenchLoadFlags,
): Promise<void> {
  const { bootstrap, commandConfig, context, json = false, ...given } = flags
  const duration = flags.duration ?? (flags.records === undefined ? defaultSeconds : undefined)
  const isCompressed = flags.compression.some((codec) => codec !== 'none')
  const values = flags.values ?? (isCompressed ? 'json' : 'letters')
  return withClient(flags, async (client) => {
    const shape = await ensureTopic(client, topic, flags)
    if (flags.values === undefined && isCompressed)
      printMessage('compressing JSON events; --values letters sends random letters instead')
    const runs = flags.acks.flatMap((acks) =>
      flags.compression.map((compression) => {
        const options = { ...given, topic, duration, acks, compression, values }
        const prepare = () => (mode === 'produce' ? producing : endToEnd)(client, options)
        return { settings: { mode, ...options, ...shape }, prepare }
      }),
    )
    const [only, ...others] = runs
    if (only === undefined || others.length > 0) await compareRuns(runs, { json, signal: interruptSignal() })
    else
      await runAndReport(await only.prepare(), { json, signal: interruptSignal(), settings: only.settings })
  })
}

export function runBenchConsume(topic: string, flags: BenchConsumeFlags): Promise<void> {
  const { bootstrap, commandConfig, context, json = false, ...given } = flags
  const isEndless = flags.from === 'end' && flags.records === undefined
  const options = { ...given, topic, duration: flags.duration ?? (isEndless ? defaultSeconds : undefined) }
  return withClient(flags, async (client) => {
    const settings = { mode: 'consume', ...options, ...(await describeShape(client, topic)) }
    await runAndReport(consuming(client, options), { json, signal: interruptSignal(), settings })
  })
}

/** Creates the topic if it is missing. Needs no permission to create one that exists. */
async function ensureTopic(client: Client, name: string, wanted: TopicShape): Promise<TopicShape> {
  if (name.startsWith('__') || name === schemasTopicName)
    throw new UsageError(`topic ${name} is reserved for the cluster's own data: choose a different name`)
  const found = await describeShape(client, name).catch((error: unknown) => {
    if (error instanceof KafkaError && error.code === 'UNKNOWN_TOPIC_OR_PARTITION') return null
    throw error
  })
  const { partitions, replicationFactor } = wanted
  if (found === null) {
    await client.admin().createTopics([{ name, partitions, replicationFactor }])
    printMessage(`created topic ${name}; lograft topic delete ${name} removes it`)
    // Wait until the topic is known, as a producer does: Kafka's brokers learn of it some time after its creation.
    await client.producer({ createTopics: false }).refreshTopic(name)
    return await describeShape(client, name)
  }
  if (
    (partitions ?? found.partitions) === found.partitions &&
    (replicationFactor ?? found.replicationFactor) === found.replicationFactor
  )
    return found
  throw new CommandError(
    `topic ${name} exists with ${count(found.partitions, 'partition')} and replication factor ${found.replicationFactor}: ` +
      'omit --partitions and --replication-factor, or name a new topic',
  )
}

async function describeShape(client: Client, name: string): Promise<Required<TopicShape>> {
  const partitions = (await client.admin().describeTopics([name]))[0]?.partitions ?? []
  return { partitions: partitions.length, replicationFactor: partitions[0]?.replicas.length ?? 0 }
}
