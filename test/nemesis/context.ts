/** What every client of an attacked cluster uses. */
import type { TopicPartition } from '../../client/base/partition.ts'
import { randomFor } from '../support/random.ts'
import type { NemesisCluster } from './cluster.ts'
import type { Recording } from './recording.ts'

const faultChoices = randomFor('faults')

export interface Context {
  readonly cluster: NemesisCluster
  readonly recording: Recording
  /** The partitions of the topic that all clients use. */
  readonly partitions: readonly TopicPartition[]
  /** Set when the clients are to end. */
  isStopping: boolean
  /** Returns a value that no other record has. */
  nextValue(): string
}

export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms))
}

export function pick<T>(items: readonly T[], random = faultChoices): T {
  const item = items[random.below(items.length)]
  if (item === undefined) throw new Error('there is something to pick from')
  return item
}
