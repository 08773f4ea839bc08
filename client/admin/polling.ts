/** Waits for work that brokers do in the background, such as reassignments. */

import { KafkaError } from '../base/errors.ts'
import { partitionName, type TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'

export interface WaitOptions {
  /**
   * Gives up when nothing has changed for this time, which must be enough to copy one partition. Defaults to
   * 10 minutes.
   */
  readonly stallTimeoutMs?: number
  /** Gives up after this time in any case. */
  readonly timeoutMs?: number | undefined
  /** Called whenever the number of remaining partitions has changed. */
  readonly onProgress?: (left: number) => void
}

export const waitOptionNames: readonly (keyof WaitOptions)[] = ['stallTimeoutMs', 'timeoutMs', 'onProgress']

/** The delay between polls starts short, because an empty partition moves quickly. */
const firstDelayMs = 50
const delayMaxMs = 1_000

/**
 * Calls `poll` until it returns no partitions.
 * @throws KafkaError REQUEST_TIMED_OUT naming some of the remaining partitions; the brokers continue in the
 * background
 */
export async function pollUntilNone(
  cluster: Cluster,
  what: string,
  options: WaitOptions,
  poll: () => Promise<readonly TopicPartition[]>,
): Promise<void> {
  const { stallTimeoutMs = 600_000, timeoutMs = Infinity, onProgress } = options
  const start = cluster.clock.monotonic()
  let changedAt = start
  let previousCount = -1
  for (let delayMs = firstDelayMs; ; delayMs = Math.min(delayMs * 1.5, delayMaxMs)) {
    const left = await poll()
    const now = cluster.clock.monotonic()
    if (left.length !== previousCount) {
      previousCount = left.length
      changedAt = now
      onProgress?.(left.length)
    }
    if (left.length === 0) return
    if (now - changedAt >= stallTimeoutMs) throw stallError(what, left, now - changedAt)
    if (now + delayMs - start > timeoutMs) throw stallError(what, left, now - changedAt)
    await cluster.scope.sleep(delayMs)
  }
}

const namesMax = 5

/** Names the first few partitions, for messages. */
export function partitionNames(partitions: readonly TopicPartition[]): string {
  const more = partitions.length > namesMax ? ` and ${partitions.length - namesMax} more` : ''
  return `${partitions.slice(0, namesMax).map(partitionName).join(', ')}${more}`
}

function stallError(what: string, left: readonly TopicPartition[], stalledMs: number): KafkaError {
  const seconds = Math.round(stalledMs / 1000)
  return new KafkaError(
    'REQUEST_TIMED_OUT',
    `${what}: not complete for ${partitionNames(left)}, and without progress for ${seconds} s`,
    {
      retriable: true,
      advice:
        'the brokers continue in the background: check that they are running and that these partitions have leaders, then repeat the call',
    },
  )
}
