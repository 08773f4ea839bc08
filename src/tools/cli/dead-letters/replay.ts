/** A replay reads its topic twice: first for a plan that the user can confirm, then to send what the plan covers. */
import { asKafkaError } from '../../../../client/base/errors.ts'
import type { RecordMetadata } from '../../../../client/base/record.ts'
import type { Client } from '../../../../client/client.ts'
import { originalHeaders, replayPartition } from '../../../../client/handlers/dead-letter-headers.ts'
import { messageOf } from '../../../base/errors.ts'
import { CommandError } from '../errors.ts'
import {
  filterMark,
  placeOf,
  readSelection,
  replayRefusal,
  type Selected,
  type SelectionFlags,
} from './selection.ts'

interface Destination {
  readonly partitionCount: number
  records: number
}

export interface ReplayPlan {
  readonly topic: string
  readonly topicId: string | undefined
  readonly selection: SelectionFlags
  readonly destinations: ReadonlyMap<string, Readonly<Destination>>
  /** The last selected offset of each partition. A record that fails again lies beyond it, so the replay ends. */
  readonly lastOffsets: ReadonlyMap<number, number>
  /** The number of selected records that cannot be replayed. */
  readonly refused: number
}

export type ReplayOutcome = Pick<Selected, 'record'> &
  (
    | { readonly state: 'replayed'; readonly to: RecordMetadata }
    | { readonly state: 'skipped' | 'failed'; readonly reason: string }
  )

/** The producer's size limit is high, so that only the destination's own limit applies. */
const recordBytesMax = 128 * 1024 * 1024

const describe = async (client: Client, topic: string) => (await client.admin().describeTopics([topic]))[0]

/** @throws CommandError when an origin or a destination is missing or hidden from the user */
export async function planReplay(
  client: Client,
  topic: string,
  selection: SelectionFlags,
): Promise<ReplayPlan> {
  const topicId = (await describe(client, topic))?.topicId
  for (const origin of selection.origin ?? [])
    await describe(client, origin).catch((error: unknown) => {
      throw new CommandError(`nothing was replayed; check --origin: ${messageOf(error)}`)
    })
  const destinations = new Map<string, Destination>()
  const lastOffsets = new Map<number, number>()
  let refused = 0
  for await (const { selected } of readSelection(client, topic, selection)) {
    for (const { record, letter } of selected) {
      lastOffsets.set(record.partition, record.offset)
      if (letter === null || letter.refusal !== null) {
        refused++
        continue
      }
      const destination =
        destinations.get(letter.topic) ?? (await destinationOf(client, letter.topic, placeOf(record)))
      destination.records++
      destinations.set(letter.topic, destination)
    }
  }
  return { topic, topicId, selection, destinations, lastOffsets, refused }
}

async function destinationOf(client: Client, topic: string, place: string): Promise<Destination> {
  try {
    return { partitionCount: (await describe(client, topic))?.partitions.length ?? 0, records: 0 }
  } catch (error) {
    throw new CommandError(
      `nothing was replayed, because record ${place} cannot go to ${topic}: ${messageOf(error)}; --origin selects other records`,
    )
  }
}

/** A user who may write to no topic is already refused a producer id, with an error that names only the cluster. */
function sendFailure(error: unknown, topic: string): string {
  const { code } = asKafkaError(error)
  return code === 'CLUSTER_AUTHORIZATION_FAILED' || code === 'TOPIC_AUTHORIZATION_FAILED'
    ? `the user needs Write on topic ${topic} (${code})`
    : messageOf(error)
}

/**
 * Yields the outcomes of each batch, and stops after one with a failure. A group's offset never passes a record whose
 * send has failed.
 */
export async function* replay(
  client: Client,
  plan: ReplayPlan,
  signal: AbortSignal,
): AsyncGenerator<ReplayOutcome[]> {
  const { topic, selection, destinations, lastOffsets } = plan
  const producer = client.producer({
    createTopics: false,
    // The original may have fit its topic only because it was compressed.
    compression: 'gzip',
    requestBytesMax: recordBytesMax,
    bufferBytesMax: 2 * recordBytesMax,
  })

  async function send(one: Selected): Promise<ReplayOutcome> {
    const { record, letter } = one
    const destination = destinations.get(letter?.topic ?? '')
    if (letter === null || letter.refusal !== null || destination === undefined)
      return { record, state: 'skipped', reason: replayRefusal(one) ?? 'its origin was not confirmed' }
    const { key, value, headers } = record
    const partition = replayPartition(letter, destination.partitionCount)
    try {
      const to = await producer.send({
        topic: letter.topic,
        partition,
        key,
        value,
        headers: originalHeaders(headers),
      })
      return { record, state: 'replayed', to }
    } catch (error) {
      return { record, state: 'failed', reason: sendFailure(error, letter.topic) }
    }
  }

  for await (const { selected, consumer } of readSelection(client, topic, selection, signal)) {
    if ((await describe(client, topic))?.topicId !== plan.topicId)
      throw new CommandError(`the replay has stopped, because topic ${topic} was deleted and created again`)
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
    // A group resumes at a rejected record. It goes alone, or every attempt would duplicate the records after it.
    const outcomes = await Promise.all(planned.slice(0, 1).map(send))
    if (outcomes[0]?.state !== 'failed') outcomes.push(...(await Promise.all(planned.slice(1).map(send))))
    yield outcomes
    const failed = outcomes.find(({ state }) => state === 'failed')
    await commit(failed?.record.offset ?? last.offset + 1)
    if (failed !== undefined) return
  }
}
