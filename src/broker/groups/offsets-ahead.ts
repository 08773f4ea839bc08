/**
 * Reports committed offsets that lie beyond the point from which their partition has continued after a restore. A client
 * that has committed a leader epoch notices that itself (KIP-320), but any other would skip the records up to its offset.
 * They are not rewound, because Kafka lets a client commit any offset, and a restore looks like a power failure.
 */
import { Faulted, Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import { exponentialBackoff, TaskScope } from '../../io/task-scope.ts'
import type { Clock } from '../../io/world.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import type { GroupsState } from '../../machines/groups/state.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { PartitionId, PeerCalls } from '../cluster/peer-calls.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'
import type { Partition } from '../partitions/partition.ts'
import { keyOf } from '../partitions/partition-table.ts'
import type { GroupExecutor } from './group-executor.ts'

export interface OffsetsAheadOptions {
  readonly clock: Clock
  readonly image: Readonly<ClusterState>
  readonly partitions: Pick<HostedPartitions, 'get'>
  readonly calls: Pick<PeerCalls, 'serve' | 'callLeader'>
  readonly onEvent: (event: BrokerEvent) => void
}

interface GroupOffset extends PartitionId {
  readonly groupId: string
  readonly topic: string
  readonly offset: number
}

const backoff = exponentialBackoff(200, 10_000)

export class OffsetsAhead {
  readonly #options: OffsetsAheadOptions
  readonly #scope: TaskScope
  readonly #startedMs: number

  constructor(options: OffsetsAheadOptions) {
    this.#options = options
    this.#scope = new TaskScope(options.clock)
    this.#startedMs = options.clock.now()
    options.calls.serve(peerCalls.endAtTime, ({ topicId, index, wallMs }) => {
      const partition = options.partitions.get(topicId, index)
      if (partition?.isReady !== true) throw new Refused('NOT_LEADER_OR_FOLLOWER')
      const { log, epoch } = partition.replica
      // If this broker has started since then, so has its epoch.
      const epochStart = this.#startedMs > wallMs ? log.epochEnd(epoch - 1).endOffset : -1
      return { endOffset: epochStart < 0 ? log.end : epochStart }
    })
  }

  /** Checks the offsets that a new coordinator has inherited, if it is the first to write since this broker started. */
  check(coordinator: GroupExecutor, partition: Partition): void {
    const { image } = this.#options
    if (image.brokers.size < 2) return
    const { epoch } = partition.replica
    const left = Map.groupBy(coordinator.query(offsetsWithoutEpoch), ({ topicId, index }) =>
      keyOf(topicId, index),
    )
    if (left.size === 0) return
    this.#scope.spawn(async () => {
      const lastWrite = await partition.offsetOfMaxTimestamp('read_uncommitted').catch(nullIfUnavailable)
      const wallMs = lastWrite?.timestamp ?? Math.floor(this.#startedMs)
      if (wallMs > this.#startedMs) return
      await this.#scope.retry(backoff, async () => {
        for (const [key, offsets] of left) {
          if (!coordinator.isReady || partition.replica.epoch !== epoch) return true
          if (await this.#compare(offsets, wallMs)) left.delete(key)
        }
        return left.size === 0
      })
    })
  }

  close(): void {
    this.#scope.cancel()
  }

  /** Compares offsets of one partition with its end at `wallMs`. Resolves with false while it has no leader. */
  async #compare(offsets: readonly GroupOffset[], wallMs: number): Promise<boolean> {
    const { image, calls, onEvent } = this.#options
    const [first] = offsets
    if (first === undefined || image.topics.byId(first.topicId) === undefined) return true
    const { topicId, topic, index } = first
    const response = await calls
      .callLeader(first, peerCalls.endAtTime, { topicId, index, wallMs })
      .catch(nullIfUnavailable)
    if (response === null) return false
    const { endOffset } = response
    const partition = `${topic}-${index}`
    for (const { groupId, offset } of offsets.filter((one) => one.offset > endOffset)) {
      const message =
        `group '${groupId}' has committed offset ${offset} of ${partition}, which has continued from ${endOffset}, as after a restore. ` +
        `Its consumers skip the records in between: stop them, and move the group to ${endOffset} with \`lograft group reset-offsets\``
      onEvent({ level: 'warn', event: 'group.offset.ahead', message, groupId, partition, offset, endOffset })
    }
    return true
  }
}

function offsetsWithoutEpoch({ groups }: Readonly<GroupsState>): GroupOffset[] {
  const found: GroupOffset[] = []
  for (const [groupId, { offsets }] of groups) {
    for (const [topic, partitions] of offsets) {
      for (const [index, { topicId, offset, leaderEpoch }] of partitions)
        if (leaderEpoch < 0) found.push({ groupId, topic, topicId, index, offset })
    }
  }
  return found
}

function nullIfUnavailable(error: unknown): null {
  if (error instanceof Refused || error instanceof Faulted) return null
  throw error
}
