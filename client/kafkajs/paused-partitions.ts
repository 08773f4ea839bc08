/** What the application has paused. It outlasts rebalances, and a paused topic includes partitions that are assigned later. */
import type { TopicPartition } from '../base/partition.ts'

export class PausedPartitions {
  /** By topic: whether it is paused as a whole, and the partitions that were paused or resumed by their number since. */
  readonly #topics = new Map<string, { isPaused: boolean; readonly partitions: Map<number, boolean> }>()

  /** @param partitions undefined for the whole topic */
  set(topic: string, partitions: readonly number[] | undefined, isPaused: boolean): void {
    if (partitions === undefined) {
      this.#topics.set(topic, { isPaused, partitions: new Map() })
      return
    }
    const state = this.#topics.get(topic) ?? { isPaused: false, partitions: new Map<number, boolean>() }
    this.#topics.set(topic, state)
    // As in kafkajs, pausing some partitions replaces a pause of the whole topic.
    if (isPaused) state.isPaused = false
    // kafkajs does not recognize a partition that is given as a string, and keeps delivering its messages.
    for (const partition of partitions)
      if (!isPaused || typeof partition === 'number') state.partitions.set(Number(partition), isPaused)
  }

  has({ topic, partition }: TopicPartition): boolean {
    const state = this.#topics.get(topic)
    return state?.partitions.get(partition) ?? state?.isPaused ?? false
  }
}
