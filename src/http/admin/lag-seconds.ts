/** Measures lag in time: the age of the first record that a group has not processed, by its timestamp. */
import type { TopicPartition } from '../../../client/client.ts'
import type { Clock } from '../../io/world.ts'
import { onTopic } from '../../protocol/acl.ts'
import type { HttpCaller } from '../access/caller.ts'
import { leaderTimeoutMs } from './leaders.ts'

interface Lagging extends TopicPartition {
  readonly committed: number
  readonly lag: number
}

/** The most consumers at once, since each has a connection of its own. */
const consumersMax = 8

/** Returns each partition's lag in seconds; null if the caller may not read it, or it was not read in time. */
export async function lagSecondsOf(
  partitions: readonly Lagging[],
  caller: HttpCaller,
  clock: Clock,
): Promise<(number | null)[]> {
  const nowMs = clock.now()
  const seconds = partitions.map(({ lag }): number | null => (lag === 0 ? 0 : null))
  const deadline = new AbortController()
  const { signal } = deadline
  const timer = clock.setTimer(leaderTimeoutMs, () => deadline.abort())
  // The loops share the iterator, so each partition is read once.
  const queue = partitions.entries()
  const readQueued = async (): Promise<void> => {
    for (const [i, { topic, partition, committed, lag }] of queue) {
      if (signal.aborted || lag <= 0 || !caller.may(onTopic('Read', topic))) continue
      const consumer = caller.client.consumer({
        assignments: [{ topic, partition, from: committed }],
        offsetReset: 'earliest',
        // Lag counts every offset up to the high watermark.
        isolation: 'read_uncommitted',
        stopAtEnd: true,
        partitionBytesMax: 1,
        signal,
      })
      try {
        for await (const { timestamp } of consumer) {
          if (timestamp >= 0) seconds[i] = Math.max(0, nowMs - timestamp) / 1000
          break
        }
      } finally {
        await consumer.close()
      }
    }
  }
  await Promise.all(Array.from({ length: consumersMax }, readQueued)).finally(() => timer.cancel())
  return seconds
}
