/** Reads the records of a dead-letter topic that the flags select. */
import { createHash } from 'node:crypto'
import type { Position } from '../../../../client/base/offsets.ts'
import type { ConsumerRecord } from '../../../../client/base/record.ts'
import type { Client } from '../../../../client/client.ts'
import type { Consumer } from '../../../../client/consumer/consumer.ts'
import { type DeadLetter, deadLetterOf } from '../../../../client/handlers/dead-letter-headers.ts'
import { CommandError } from '../errors.ts'

export interface SelectionFlags {
  /** Each is PARTITION:OFFSET. */
  readonly record?: readonly string[]
  readonly origin?: readonly string[]
  readonly reason?: string
  readonly from?: Position
  readonly group?: string
}

export interface Selected {
  readonly record: ConsumerRecord
  /** null for a record without dead-letter headers. */
  readonly letter: DeadLetter | null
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
export function filterMark({ origin, reason = '' }: SelectionFlags): string {
  const filter = JSON.stringify([[...new Set(origin)].sort(), reason.toLowerCase()])
  return markPrefix + createHash('sha256').update(filter).digest('base64url')
}

/** A group has passed the records that its filter left out, so a different filter would miss them without notice. */
async function checkGroupFilter(client: Client, topic: string, flags: SelectionFlags): Promise<void> {
  if (flags.group === undefined) return
  const harmless = [filterMark(flags), filterMark({})]
  const isOtherFilter = (mark: string) => mark.startsWith(markPrefix) && !harmless.includes(mark)
  const offsets = await client.admin().committedOffsets(flags.group)
  if (offsets.some((one) => one.topic === topic && isOtherFilter(one.metadata ?? '')))
    throw new CommandError(
      `group ${flags.group} has replayed ${topic} with a different --origin or --reason, and has passed the other records: use the same flags, or another group`,
    )
}

/**
 * Reads committed records up to the present end.
 * @throws CommandError if the group has a different filter; at the end, if a record that was named has not been found
 */
export async function* readSelection(
  client: Client,
  topic: string,
  flags: SelectionFlags,
  signal?: AbortSignal,
): AsyncGenerator<SelectedBatch> {
  await checkGroupFilter(client, topic, flags)
  const [described] = await client.admin().describeTopics([topic])
  const consumer = client.consumer({
    assignments: (described?.partitions ?? []).map((_, partition) => ({ topic, partition })),
    from: flags.from ?? 'beginning',
    ...(flags.group !== undefined && { groupId: flags.group, autoCommit: false }),
    isolation: 'read_committed',
    stopAtEnd: true,
    batchRecordsMax,
  })
  const missing = new Set(flags.record)
  try {
    for await (const { records } of consumer.batches()) {
      if (signal?.aborted === true) return
      const selected = records
        .filter((record) => flags.record === undefined || missing.delete(placeOf(record)))
        .map((record) => ({ record, letter: deadLetterOf(record.headers) }))
        .filter(({ letter }) => matches(letter, flags))
      if (selected.length > 0) yield { selected, consumer }
      if (flags.record !== undefined && missing.size === 0) return
    }
  } finally {
    await consumer.close()
  }
  if (missing.size > 0)
    throw new CommandError(`topic ${topic} has no committed record at ${[...missing].join(', ')}`)
}

function matches(letter: DeadLetter | null, { origin, reason = '' }: SelectionFlags): boolean {
  if (origin !== undefined && (letter === null || !origin.includes(letter.topic))) return false
  return (letter?.reason ?? '').toLowerCase().includes(reason.toLowerCase())
}
