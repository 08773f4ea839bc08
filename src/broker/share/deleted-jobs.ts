/**
 * Reports unfinished jobs (records of a queue) that were deleted while their share group had no consumer. When a
 * partition's log start advances or this broker becomes its leader, the broker asks the coordinators which groups are
 * behind the log start. It then opens the `Delivery` of each such group, which reports the deleted records and marks
 * them as finished, just as it would during a fetch.
 */

import { Alarm } from '../../io/alarm.ts'
import { TaskScope } from '../../io/task-scope.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import { startCalls } from '../../protocol/peer/start-calls.ts'
import { askLeaders, type LeaderCaller } from '../cluster/ask-leaders.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'
import { groupsTopicName, isInternalTopic } from '../partitions/internal-topics.ts'
import type { Partition } from '../partitions/partition.ts'
import type { Delivery } from './delivery.ts'
import type { ShareGroups } from './share-groups.ts'

export interface DeletedJobsOptions extends LeaderCaller {
  readonly image: Readonly<ClusterState>
  readonly partitions: Pick<HostedPartitions, 'onConfigured'>
  readonly shareGroups: Pick<ShareGroups, 'open'>
}

const roundMs = 1000
/** Bounds a coordinator's work for one query, and the deliveries that load their state at once. */
const partitionsPerRound = 256
const deliveriesPerRound = 256

export class DeletedJobs {
  readonly #options: DeletedJobsOptions
  readonly #scope: TaskScope
  readonly #alarm: Alarm
  readonly #watched = new WeakSet<Partition>()
  /** The partitions in which a group may be behind the log start, in the order of their checks. */
  readonly #due = new Set<Partition>()
  /** The deliveries that the last round has opened. They stay open until a round finds that they have caught up. */
  #opened: Delivery[] = []
  #isChecking = false

  constructor(options: DeletedJobsOptions) {
    this.#options = options
    this.#scope = new TaskScope(options.clock)
    this.#alarm = new Alarm(options.clock, this.#scope, () => this.#scope.spawn(() => this.#runRound()))
    options.partitions.onConfigured((partition) => this.#watch(partition))
  }

  close(): void {
    this.#scope.cancel()
  }

  #watch(partition: Partition): void {
    if (this.#watched.has(partition) || isInternalTopic(partition.topic.name)) return
    this.#watched.add(partition)
    let checkedStart = 0
    const partitionChanged = (): void => {
      const start = partition.isReady ? partition.start : 0
      if (start > checkedStart) {
        this.#due.add(partition)
        this.#schedule()
      }
      checkedStart = start
    }
    partition.watch({ partitionChanged })
    partitionChanged()
  }

  #schedule(): void {
    if (!this.#isChecking) this.#alarm.setBy(this.#options.clock.monotonic() + roundMs)
  }

  async #runRound(): Promise<void> {
    const partitions = [...this.#due].slice(0, partitionsPerRound)
    for (const partition of partitions) this.#due.delete(partition)
    this.#isChecking = true
    const opened = await this.#check(partitions.filter(isLed))
    this.#isChecking = false
    for (const delivery of this.#opened) delivery.detach()
    this.#opened = opened
    if (this.#due.size > 0) this.#schedule()
  }

  /** Opens and returns the deliveries that are behind. Their partitions are due again, as are those in doubt. */
  async #check(led: readonly Partition[]): Promise<Delivery[]> {
    const { image, shareGroups } = this.#options
    const groups = image.topics.byName(groupsTopicName)
    if (groups === undefined || led.length === 0) return []
    const partitions = led.map(({ topic, index }) => ({ topic: topic.name, topicId: topic.id, index }))
    const queries = groups.placements.map((_, index) => ({
      topicId: groups.id,
      index,
      groupId: null,
      partitions,
    }))
    const responses = await askLeaders(this.#options, startCalls.groupStarts, queries)
    const opened: Delivery[] = []
    if (this.#scope.isCancelled) return opened
    for (const [, result] of responses) {
      if (result === undefined) for (const partition of led) this.#due.add(partition)
      for (const { at, groupId, offset } of result?.starts ?? []) {
        const partition = led[at]
        if (partition === undefined || !isLed(partition) || offset >= partition.start) continue
        this.#due.add(partition)
        if (opened.length === deliveriesPerRound) continue
        const delivery = shareGroups.open(groupId, partition)
        delivery.attach()
        opened.push(delivery)
      }
    }
    return opened
  }
}

function isLed(partition: Partition): boolean {
  return partition.isReady && partition.refusal(-1) === null
}
