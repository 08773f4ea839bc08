/** Reads the records of a dead-letter topic that the flags select. */
import { createHash } from 'node:crypto'
import type { Client, Consumer, ConsumerRecord, Position, TopicPartition } from '../../../client/client.ts'
import {
  type DeadLetter,
  deadLetterOf,
  partitionsOf,
  type TopicMarks,
  unless,
} from '../../../client/internal.ts'
import type { MarkedRange } from '../../protocol/replay-marks.ts'
import { OperationFailed } from '../errors.ts'

export interface SelectionFlags {
  /** Each is PARTITION:OFFSET. */
  readonly record?: readonly string[]
  readonly origin?: readonly string[]
  readonly failedBy?: readonly string[]
  readonly reason?: string
  readonly from?: Position
  /** Leaves out the records that are marked as replayed. */
  readonly pending?: boolean
  /** The consumer group that stores the position of replays. */
  readonly resumeAs?: string
}

export interface Selected {
  readonly record: ConsumerRecord
  /** null for a record without dead-letter headers. */
  readonly letter: DeadLetter | null
  readonly isReplayed: boolean
  /** What its mark covers: its offset, and those before it that have no committed record, so that marks join up. */
  readonly range: MarkedRange
}

export interface SelectedBatch {
  /** They belong to one partition. */
  readonly selected: readonly Selected[]
  readonly consumer: Pick<Consumer, 'commit'>
}

/** It bounds the duplicates after a crash, because a replay commits after each batch. */
const batchRecordsMax = 500

export const placeOf = ({ partition, offset }: Pick<ConsumerRecord, 'partition' | 'offset'>): string =>
  `${partition}:${offset}`

export const replayRefusal = ({ letter }: Selected): string | null =>
  letter === null ? 'it has no dead-letter headers' : letter.refusal

const markPrefix = 'dead-letter replay '

/** The metadata of a replay's commits. It identifies the filter by a digest, because brokers limit its size. */
export function filterMark({ origin, failedBy, reason = '' }: SelectionFlags): string {
  const filter = JSON.stringify([
    [...new Set(origin)].sort(),
    [...new Set(failedBy)].sort(),
    reason.toLowerCase(),
  ])
  return markPrefix + createHash('sha256').update(filter).digest('base64url')
}

/** Returns the offset of each partition at which the group's replays have stopped. */
async function resumeOffsets(
  client: Client,
  topic: string,
  flags: SelectionFlags,
): Promise<Map<number, number>> {
  const { resumeAs } = flags
  if (resumeAs === undefined) return new Map()
  if ((await unless('GROUP_ID_NOT_FOUND', client.admin().describeGroup(resumeAs)))?.type === 'share')
    throw new OperationFailed(
      `${resumeAs} is a share group, and cannot store the position of replays: give --resume-as a new name; --failed-by selects the records of a group`,
    )
  const offsets = (await client.admin().committedOffsets(resumeAs)).filter((one) => one.topic === topic)
  // A group has passed records that its filter left out, so a different filter would miss them without notice.
  const harmless = [filterMark(flags), filterMark({})]
  const isOtherFilter = (mark: string) => mark.startsWith(markPrefix) && !harmless.includes(mark)
  if (offsets.some(({ metadata }) => isOtherFilter(metadata ?? '')))
    throw new OperationFailed(
      `group ${resumeAs} has replayed ${topic} with a different --origin, --failed-by or --reason, and may have passed other records: use the same flags, or another group`,
    )
  return new Map(offsets.map(({ partition, offset }) => [partition, offset]))
}

/** Returns the offset of each partition before which nothing is read. */
async function startOffsets(
  client: Client,
  topic: string,
  flags: SelectionFlags,
  marks: TopicMarks,
): Promise<Map<number, number>> {
  if (flags.pending === true && flags.record === undefined && flags.resumeAs === undefined)
    return new Map([...marks].map(([partition, { firstPending }]) => [partition, firstPending]))
  return await resumeOffsets(client, topic, flags)
}

async function offsetsAt(client: Client, partitions: readonly TopicPartition[], at: Position) {
  const found = await client.admin().listOffsets(partitions.map((one) => ({ ...one, at })))
  return new Map(found.map(({ partition, offset }) => [partition, offset]))
}

/**
 * Gives each partition its start. The consumer would otherwise look up the group's offset again, which a simultaneous
 * replay may have moved, and the first mark would cover the unread records in between. It would also warn of an offset
 * before the log start, which is expected once dead letters are deleted.
 */
async function assignmentsOf(
  client: Client,
  partitions: readonly TopicPartition[],
  offsets: ReadonlyMap<number, number>,
) {
  const starts = await offsetsAt(client, partitions, 'beginning')
  return partitions.map((one) => ({
    ...one,
    from: Math.max(starts.get(one.partition) ?? 0, offsets.get(one.partition) ?? 0),
  }))
}

/**
 * Reads committed records up to the present end, or without `waits` up to the first open transaction of each partition.
 * @throws OperationFailed if the group cannot be resumed; at the end, if a record that was named has not been found
 */
export async function* readSelection(
  client: Client,
  topic: string,
  flags: SelectionFlags,
  marks: TopicMarks,
  { signal, waits = true }: { readonly signal?: AbortSignal; readonly waits?: boolean } = {},
): AsyncGenerator<SelectedBatch> {
  const positions = await startOffsets(client, topic, flags, marks)
  const described = await client.admin().describeTopics([topic])
  const partitions = partitionsOf(described).map(({ partition }) => ({ topic, partition }))
  // The pending records before `from` are read too, because a mark begins where the previous record ends.
  const from = flags.pending === true ? undefined : flags.from
  const firstSelected = await offsetsAt(client, partitions, flags.from ?? 0)
  const consumer = client.consumer({
    assignments: from === undefined ? await assignmentsOf(client, partitions, positions) : partitions,
    from: from ?? 'beginning',
    ...(flags.resumeAs !== undefined && { groupId: flags.resumeAs, autoCommit: false }),
    isolation: 'read_committed',
    stopAtEnd: true,
    batchRecordsMax,
  })
  if (!waits) consumer.stopAtOpenTransactions()
  const advanceTo = (record: ConsumerRecord): Selected => {
    const { partition, offset, headers } = record
    const previousEnd = positions.get(partition) ?? (from === undefined ? 0 : offset)
    const range = { from: Math.min(offset, previousEnd), to: offset + 1 }
    positions.set(partition, range.to)
    return {
      record,
      letter: deadLetterOf(headers),
      isReplayed: marks.get(partition)?.has(offset) === true,
      range,
    }
  }
  const missing = new Set(flags.record)
  try {
    for await (const { records } of consumer.batches()) {
      if (signal?.aborted === true) return
      const selected = records
        .map(advanceTo)
        .filter(({ record }) => record.offset >= (firstSelected.get(record.partition) ?? 0))
        .filter(({ record }) => flags.record === undefined || missing.delete(placeOf(record)))
        .filter((one) => matches(one, flags))
      if (selected.length > 0) yield { selected, consumer }
      if (flags.record !== undefined && missing.size === 0) return
    }
  } finally {
    await consumer.close()
  }
  if (missing.size > 0)
    throw new OperationFailed(`topic ${topic} has no committed record at ${[...missing].join(', ')}`)
}

function matches(
  { letter, isReplayed }: Selected,
  { pending, origin, failedBy, reason = '' }: SelectionFlags,
): boolean {
  if (pending === true && isReplayed) return false
  if (origin !== undefined && (letter === null || !origin.includes(letter.topic))) return false
  if (failedBy !== undefined && !failedBy.some((group) => group === letter?.group)) return false
  return (letter?.reason ?? '').toLowerCase().includes(reason.toLowerCase())
}
