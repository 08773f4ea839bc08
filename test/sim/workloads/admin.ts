/**
 * Requests of administrators: DeleteRecords at random, and topics that are created and deleted. What was
 * confirmed must hold after every crash.
 */

import { partitionName } from '../../../client/base/partition.ts'
import { errorName } from '../../../src/base/error-codes.ts'
import { CreateTopics } from '../../../src/protocol/apis/create-topics.ts'
import { DeleteRecords } from '../../../src/protocol/apis/delete-records.ts'
import { DeleteTopics } from '../../../src/protocol/apis/delete-topics.ts'
import { Metadata } from '../../../src/protocol/apis/metadata.ts'
import { zeroUuid } from '../../../src/protocol/notation.ts'
import { ClusterClient } from '../cluster-client.ts'
import { type Context, pick, sleep } from '../context.ts'
import type { WireClient } from '../wire-client.ts'

export async function deleteRecords(context: Context, name: string): Promise<void> {
  const random = context.random.fork(name)
  const client = new ClusterClient(context, name)
  while (!context.isStopping) {
    await sleep(context, 200 + random.below(1500))
    const tp = pick(context.partitions, random)
    const offset = random.below(100)
    const leader = await client.leader(tp)
    if (leader === null) continue
    const begun = context.recorder.begin(name)
    const answer = await leader.client.ask(DeleteRecords, {
      topics: [{ name: tp.topic, partitions: [{ partitionIndex: tp.partition, offset }] }],
      timeoutMs: 1000,
    })
    const row = answer?.topics[0]?.partitions[0]
    const error = row === undefined ? null : errorName(row.errorCode)
    if (error !== 'NONE') client.forget(tp)
    const outcome = error === 'NONE' ? 'ok' : error === 'OFFSET_OUT_OF_RANGE' ? 'fail' : 'info'
    begun.end(outcome, { kind: 'trim', key: partitionName(tp), offset })
  }
  client.close()
}

/** What is known of a topic after the last response. */
type TopicState = 'exists' | 'deleted' | 'unknown'
export type TopicStates = Map<string, TopicState>

/** Creates and deletes topics, and notes in `topics` what is known of each. */
export async function manageTopics(context: Context, name: string, topics: TopicStates): Promise<void> {
  const random = context.random.fork(name)
  const client = new ClusterClient(context, name)
  while (!context.isStopping) {
    const existing = [...topics].filter(([, state]) => state !== 'deleted').map(([topic]) => topic)
    const broker = client.any()
    if (existing.length < 3 || random.chance(0.5)) await createTopic(context, broker, name, topics)
    else await deleteTopic(context, broker, name, topics, pick(existing, random))
    // The broker that confirmed a change must know of it until its process ends. Others may hear of it later.
    const { connection } = broker
    const listed = await topicsOn(broker)
    if (listed !== null && broker.connection === connection)
      compare(context, confirmedBy(broker, topics), listed)
    await sleep(context, random.below(800))
  }
  client.close()
}

async function createTopic(
  context: Context,
  broker: WireClient,
  name: string,
  topics: TopicStates,
): Promise<void> {
  const topic = `scratch-${topics.size}`
  const { brokers, faults, isLifeCycle = false } = context.plan
  // An only replica on a replaced disk needs an operator, which only life-cycle runs have.
  const replicasMin = brokers.length >= 3 && faults.some(({ kind }) => kind === 'wipeDisk') ? 3 : 1
  const replicationFactor = isLifeCycle ? 1 + (topics.size % 3) : replicasMin
  topics.set(topic, 'unknown')
  const answer = await broker.ask(CreateTopics, {
    topics: [{ name: topic, numPartitions: 1, replicationFactor, assignments: [], configs: [] }],
    timeoutMs: 1000,
  })
  context.recorder.trace(`${name} create ${topic} ${answer?.topics[0]?.errorCode}`)
  if (answer?.topics[0]?.errorCode === 0) confirm(topics, topic, 'exists', broker)
}

async function deleteTopic(
  context: Context,
  broker: WireClient,
  name: string,
  topics: TopicStates,
  topic: string,
): Promise<void> {
  topics.set(topic, 'unknown')
  const request = { topics: [{ name: topic, topicId: zeroUuid }], topicNames: [], timeoutMs: 1000 }
  const answer = await broker.ask(DeleteTopics, request)
  context.recorder.trace(`${name} delete ${topic} ${answer?.responses[0]?.errorCode}`)
  if (answer?.responses[0]?.errorCode === 0) confirm(topics, topic, 'deleted', broker)
}

/** What was last confirmed of each topic over each connection. */
const confirmedOver = new WeakMap<object, TopicStates>()

type Connected = Pick<WireClient, 'connection'>

export function confirm(
  topics: TopicStates,
  topic: string,
  state: TopicState,
  { connection }: Connected,
): void {
  topics.set(topic, state)
  if (connection === null) return
  const confirmed = confirmedOver.get(connection) ?? new Map()
  confirmedOver.set(connection, confirmed.set(topic, state))
}

/** The topics whose latest state this broker has confirmed itself. */
export function confirmedBy(broker: Connected, topics: TopicStates): TopicStates {
  const confirmed = broker.connection === null ? undefined : confirmedOver.get(broker.connection)
  // A broker that confirmed a creation may not have heard of the deletion that another one confirmed.
  return new Map([...topics].filter(([topic, state]) => confirmed?.get(topic) === state))
}

async function topicsOn(broker: WireClient): Promise<ReadonlySet<string> | null> {
  const metadata = await broker.ask(Metadata, {
    topics: null,
    allowAutoTopicCreation: false,
    includeTopicAuthorizedOperations: false,
  })
  return metadata === null ? null : new Set(metadata.topics.map((topic) => topic.name ?? ''))
}

/**
 * Compares what all brokers say at the end with what is known. Resolves with the broker that does not answer,
 * or null.
 */
export async function checkTopics(
  context: Context,
  name: string,
  topics: TopicStates,
): Promise<string | null> {
  const client = new ClusterClient(context, name)
  for (const nodeId of context.plan.brokers) {
    const listed = await topicsOn(client.at(nodeId))
    if (listed === null) return `broker ${nodeId} does not answer`
    compare(context, topics, listed)
  }
  client.close()
  return null
}

function compare(context: Context, topics: TopicStates, listed: ReadonlySet<string>): void {
  for (const [topic, state] of topics) {
    if (state === 'exists' && !listed.has(topic))
      context.recorder.violate(`topic ${topic} was created and does not exist`)
    if (state === 'deleted' && listed.has(topic))
      context.recorder.violate(`topic ${topic} was deleted and still exists`)
  }
}
