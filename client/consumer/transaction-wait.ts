/**
 * Bounds how long a consumer with `stopAtEnd` waits for open transactions. Its end is a high watermark, so only a
 * transaction that was open when the consumer looked that up can keep it from there.
 */
import { KafkaError } from '../base/errors.ts'
import type { Cluster } from '../connection/cluster.ts'
import type { PartitionReader } from './partition-reader.ts'

/** The default of `transaction.timeout.ms`, after which the transaction of a crashed producer is aborted. */
const waitMsMax = 60_000
const namedMax = 5

/** A follower or a new leader may know a lower high watermark than `stopAt`, which is no sign of a transaction. */
const isHeld = ({ position, readableEnd, highWatermark, stopAt, hasData }: PartitionReader): boolean =>
  !hasData && readableEnd <= position && position < stopAt && readableEnd < Math.min(stopAt, highWatermark)

/**
 * Logs the partitions that begin to wait. Returns an error once a partition has waited for too long, and nothing else is
 * left to read. Only a response counts as evidence, so an outage of brokers is never blamed on a transaction.
 * @param fetched the readers for which a broker has just responded without an error
 */
export function checkTransactionWait(
  { clock, settings }: Cluster,
  readers: readonly PartitionReader[],
  fetched: readonly PartitionReader[],
): KafkaError | null {
  const now = clock.monotonic()
  const held = fetched.filter(isHeld)
  const added = held.filter(({ heldSince }) => heldSince === null)
  for (const reader of added) reader.heldSince = now
  if (added.length > 0)
    settings.logger.warn(
      { partitions: added.map(({ topic, partition }) => ({ topic, partition })) },
      `consumer: waiting up to ${waitMsMax / 1000} s for an open transaction in ${describe(added)}`,
    )
  if (!held.some(({ heldSince }) => now - (heldSince ?? now) >= waitMsMax)) return null
  const unfinished = readers.filter((reader) => reader.wantsData && !reader.isAtEnd)
  if (unfinished.length === 0 || !unfinished.every(isHeld)) return null
  // The next loop waits anew.
  for (const reader of unfinished) reader.heldSince = null
  return new KafkaError(
    'OPEN_TRANSACTION',
    `the end was not reached, because a transaction is still open after ${waitMsMax / 1000} s in ${describe(unfinished)}`,
    {
      advice:
        'read again when it has ended; lograft transaction list shows it, and lograft transaction abort ends it',
    },
  )
}

function describe(readers: readonly PartitionReader[]): string {
  const named = readers.slice(0, namedMax).map(({ name, readableEnd }) => `${name} at offset ${readableEnd}`)
  return (
    named.join(', ') + (readers.length > namedMax ? ` and ${readers.length - namedMax} more partitions` : '')
  )
}
