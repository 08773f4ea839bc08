/** A replay reads its topic twice: first for a plan that the user can confirm, then to send what the plan covers. */
import type { Client } from '../../../client/client.ts'
import { configOfEach, type TopicMarks } from '../../../client/internal.ts'
import { messageOf } from '../../base/errors.ts'
import { zeroUuid } from '../../base/uuid.ts'
import { OperationFailed } from '../errors.ts'
import { Marker, marksExpiredBefore } from './marker.ts'
import { filterMark, placeOf, readSelection, type SelectionFlags } from './selection.ts'
import { type ReplayOutcome, Sender } from './sender.ts'

export interface ReplayOptions extends SelectionFlags {
  /** Accepts marks that may have expired. Without `again`, only pending records are selected anyway. */
  readonly pending?: boolean
  /** Also selects the records that are marked as replayed. */
  readonly again?: boolean
  /** Allows compacted destinations. */
  readonly overwrite?: boolean
}

interface Destination {
  readonly partitionCount: number
  records: number
}

export interface ReplayPlan {
  readonly topic: string
  readonly topicId: string
  readonly selection: SelectionFlags
  readonly destinations: ReadonlyMap<string, Readonly<Destination>>
  /** The last selected offset of each partition. A record that fails again lies beyond it, so the replay ends. */
  readonly lastOffsets: ReadonlyMap<number, number>
  /** The number of selected records that cannot be replayed. */
  readonly refused: number
  /** The number of the other records that are marked as replayed. */
  readonly repeated: number
  readonly marks: TopicMarks
}

const describe = async (client: Client, topic: string) => (await client.admin().describeTopics([topic]))[0]

/** @throws OperationFailed when an origin or a destination is missing or hidden from the user, or a flag is needed */
export async function planReplay(client: Client, topic: string, options: ReplayOptions): Promise<ReplayPlan> {
  const selection = { ...options, pending: options.again !== true }
  const topicId = (await describe(client, topic))?.topicId ?? zeroUuid
  for (const origin of selection.origin ?? [])
    await describe(client, origin).catch((error: unknown) => {
      throw new OperationFailed(`nothing was replayed; check --origin: ${messageOf(error)}`)
    })
  const destinations = new Map<string, Destination>()
  const lastOffsets = new Map<number, number>()
  const marks = await new Marker(client, topic, selection).read()
  const isTrusted = options.pending === true || options.again === true
  const expiredBefore = isTrusted ? -Infinity : await marksExpiredBefore(client.admin())
  let refused = 0
  let repeated = 0
  for await (const { selected } of readSelection(client, topic, selection, marks)) {
    for (const { record, letter, isReplayed } of selected) {
      lastOffsets.set(record.partition, record.offset)
      if (letter === null || letter.refusal !== null) {
        refused++
        continue
      }
      if (record.timestamp < expiredBefore)
        throw new OperationFailed(
          `nothing was replayed, because record ${placeOf(record)} may have been replayed before: this cluster forgets ` +
            'that after offsets.retention.minutes. Add --pending to send all records without a mark',
        )
      const destination =
        destinations.get(letter.topic) ?? (await destinationOf(client, letter.topic, placeOf(record)))
      destination.records++
      if (isReplayed) repeated++
      destinations.set(letter.topic, destination)
    }
  }
  if (options.overwrite !== true) await refuseCompacted(client, [...destinations.keys()])
  return { topic, topicId, selection, destinations, lastOffsets, refused, repeated, marks }
}

/** Checks the topics whose configs the user may describe. */
async function refuseCompacted(client: Client, topics: readonly string[]): Promise<void> {
  const policies = await client
    .admin()
    .withCluster((cluster) => configOfEach(cluster, 'topic', topics, 'cleanup.policy'), 'describeConfigs')
  const compacted = topics.find((topic) => policies.get(topic)?.includes('compact'))
  if (compacted !== undefined)
    throw new OperationFailed(
      `nothing was replayed, because topic ${compacted} is compacted: a record would replace any newer value of its key. Add --overwrite to accept that`,
    )
}

async function destinationOf(client: Client, topic: string, place: string): Promise<Destination> {
  try {
    return { partitionCount: (await describe(client, topic))?.partitions.length ?? 0, records: 0 }
  } catch (error) {
    throw new OperationFailed(
      `nothing was replayed, because record ${place} cannot go to ${topic}: ${messageOf(error)}; --origin selects other records`,
    )
  }
}

/**
 * Yields the outcomes of each batch, and stops after one with a failure. A group's offset never passes a record whose
 * send has failed, and a record is marked only after it was stored.
 */
export async function* replay(
  client: Client,
  plan: ReplayPlan,
  signal: AbortSignal,
  onWarning?: (warning: string) => void,
): AsyncGenerator<ReplayOutcome[]> {
  const { topic, topicId, selection, destinations, lastOffsets, marks } = plan
  const sender = new Sender(client, destinations, selection)
  const marker = new Marker(client, topic, selection)
  // Every planned record precedes the transactions that are open now.
  for await (const { selected, consumer } of readSelection(client, topic, selection, marks, {
    signal,
    waits: false,
  })) {
    if ((await describe(client, topic))?.topicId !== topicId)
      throw new OperationFailed(
        `the replay has stopped, because topic ${topic} was deleted and created again`,
      )
    const planned = selected.filter(
      ({ record }) => record.offset <= (lastOffsets.get(record.partition) ?? -1),
    )
    const [first, last] = [planned[0]?.record, planned.at(-1)?.record]
    if (first === undefined || last === undefined) continue
    const commit = async (offset: number): Promise<void> => {
      if (selection.resumeAs !== undefined)
        await consumer.commit([
          { topic, partition: first.partition, offset, metadata: filterMark(selection) },
        ])
    }
    // This commit fails before anything is sent if the group has members, or the user may not use it.
    await commit(first.offset)
    const admitted = await marker.admit(topicId, first.partition, planned)
    if (admitted.length === 0) continue
    const outcomes = await sender.sendAll(admitted)
    try {
      yield outcomes
    } finally {
      const replayed = admitted.flatMap(({ range }, at) => (outcomes[at]?.state === 'replayed' ? range : []))
      await marker.add(topicId, first.partition, replayed, onWarning)
    }
    const failed = outcomes.find(({ state }) => state === 'failed')
    await commit(failed?.record.offset ?? last.offset + 1)
    if (failed !== undefined) return
  }
}
