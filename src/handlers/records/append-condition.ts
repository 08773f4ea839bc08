/** The condition of one ConditionalProduce, which is checked in the same task as the append. */
import { Refused } from '../../base/errors.ts'
import type { Broker } from '../../broker/broker.ts'
import type { AppendResult, Partition } from '../../broker/partitions/partition.ts'
import { ProducerPause } from '../../broker/partitions/producer-pause.ts'
import { isEnabled } from '../../machines/cluster/features.ts'
import type { ConditionalProduce } from '../../protocol/apis/conditional-produce.ts'
import type { RequestOf } from '../../protocol/notation.ts'
import { type Turn, takeTurn } from './append-turns.ts'
import { RecentKeys } from './recent-keys.ts'

type Request = RequestOf<typeof ConditionalProduce>

/** What a leader remembers of a partition's writers during one epoch. */
interface Contest {
  readonly epoch: number
  readonly recent: RecentKeys
  turn: Turn | null
  /** The keys that the turn reserves; empty for all. */
  reserved: ReadonlySet<number>
}

/** The end of a leader's log at one moment. */
export interface LeaderLogEnd {
  readonly partition: Partition
  readonly endOffset: number
  readonly epoch: number
}

const contests = new WeakMap<Partition, Contest>()
const noKeys: ReadonlySet<number> = new Set()
/** An append with more keys conflicts with every record, so that a turn's memory is bounded. */
const keysMax = 1024
/** A writer that has waited this long may be too far behind for the recent keys, so its turn stops all others. */
const starvedMs = 200

export class AppendCondition {
  /** The end of the log that the append has conflicted with. */
  conflict: LeaderLogEnd | null = null
  /** The end of the log right after the append. */
  appended: LeaderLogEnd | null = null
  readonly #request: Request
  readonly #broker: Broker
  readonly #keys: ReadonlySet<number>

  constructor(request: Request, broker: Broker) {
    const { keyHashes } = request
    this.#request = request
    this.#broker = broker
    this.#keys =
      isEnabled(broker.image, 'keyConflicts') && keyHashes.length <= keysMax ? new Set(keyHashes) : noKeys
  }

  /** Whether it comes from a table. Any other append counts as a producer's batch. */
  get takesTurns(): boolean {
    return this.#request.writerId !== 0
  }

  /** Call it on the leader. @throws Refused with the errors of `ConditionalProduce` */
  check(partition: Partition): void {
    const { topicId, expectedEnd, lastEpoch, partitionCount } = this.#request
    const { name, replica } = partition
    const { end } = replica.log
    const count = this.#broker.image.topics.byId(topicId)?.placements.length ?? 0
    if (partitionCount > 0 && count > partitionCount)
      throw new Refused('INVALID_PARTITIONS', `the topic has ${count} partitions, not ${partitionCount}`)
    if (lastEpoch >= 0 && partition.epochEnd(lastEpoch).endOffset < expectedEnd)
      throw new Refused(
        'POSITION_OUT_OF_RANGE',
        `${name} lacks records of epoch ${lastEpoch} below offset ${expectedEnd}`,
      )
    const contest = contestOf(partition)
    const isMet = expectedEnd === end || contest.recent.areUntouched(this.#keys, expectedEnd, end)
    if (!this.#mustYield(partition, contest, isMet) && isMet) return
    this.conflict = { partition, endOffset: end, epoch: replica.epoch }
    const why = isMet
      ? `a different writer has the turn in ${name}`
      : `${name} ends at offset ${end}, not at ${expectedEnd}`
    throw new Refused('OFFSET_OUT_OF_RANGE', why)
  }

  noteAppended(partition: Partition, { baseOffset, endOffset, epoch }: AppendResult): void {
    this.appended = { partition, endOffset, epoch }
    contestOf(partition).recent.add(this.#keys, baseOffset, endOffset)
  }

  /** A retry never yields, because its refusal has to prove that no earlier attempt can still succeed. */
  #mustYield(partition: Partition, contest: Contest, isMet: boolean): boolean {
    const { writerId, waitedMs, isRetry, pausesProducers } = this.#request
    if (!this.takesTurns || isRetry) return false
    const { turn: held, reserved } = contest
    const isApart =
      reserved.size > 0 && this.#keys.size > 0 && ![...this.#keys].some((key) => reserved.has(key))
    if (isMet && isApart && held?.writerId !== writerId) return false
    const { clock } = this.#broker.world
    const now = clock.monotonic()
    const { mustYield, turn } = takeTurn(held, this.#request, isMet, now)
    if (mustYield) return true
    contest.turn = turn
    contest.reserved = turn !== null && waitedMs < starvedMs ? this.#keys : noKeys
    if (turn !== null && pausesProducers) {
      // A writer that takes over a turn inherits its pause, whose waiting batches would otherwise overtake it.
      partition.producerPause ??= new ProducerPause(partition, clock)
      const { producers, end } = partition.replica.log
      partition.producerPause.cover(turn.until - now, producers.lastStableOffset(end) < end)
    } else partition.producerPause?.end()
    return false
  }
}

function contestOf(partition: Partition): Contest {
  const { epoch } = partition.replica
  const known = contests.get(partition)
  if (known?.epoch === epoch) return known
  const contest = { epoch, recent: new RecentKeys(), turn: null, reserved: noKeys }
  contests.set(partition, contest)
  return contest
}
