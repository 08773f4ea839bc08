/** The condition of one ConditionalProduce, which is checked in the same task as the append. */
import { Refused } from '../../base/errors.ts'
import type { Broker } from '../../broker/broker.ts'
import type { AppendResult, Partition } from '../../broker/partitions/partition.ts'
import { ProducerPause } from '../../broker/partitions/producer-pause.ts'
import type { ConditionalProduce } from '../../protocol/apis/conditional-produce.ts'
import type { RequestOf } from '../../protocol/notation.ts'
import { type Turn, takeTurn } from './append-turns.ts'
import { type BatchSource, keyHashesOf, RecentKeys } from './recent-keys.ts'

type Request = RequestOf<typeof ConditionalProduce>

/** What a leader remembers of a partition's writers during one epoch. */
interface Contest {
  readonly epoch: number
  readonly recent: RecentKeys
  turn: Turn | null
  /** The keys that the turn reserves; empty for all. */
  reserved: ReadonlySet<number>
  lastPause: ProducerPause | null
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
/** The end of a transaction may queue behind a waiting batch, so a writer first tries this long to get in between two. */
const drainAfterMs = 3_000
const allSources = { append: true, producer: true }

export class AppendCondition {
  /** The end of the log that the append has conflicted with. */
  conflict: LeaderLogEnd | null = null
  /** The end of the log right after the append. */
  appended: LeaderLogEnd | null = null
  readonly #request: Request
  readonly #broker: Broker
  /** Whose records of other keys the append may pass. */
  readonly #passes: Readonly<Record<BatchSource, boolean>>
  readonly #keys: ReadonlySet<number>

  constructor(request: Request, broker: Broker) {
    const { keyHashes, producerKeyHashes } = request
    const isUsable = ({ length }: readonly number[]) => length > 0 && length <= keysMax
    this.#request = request
    this.#broker = broker
    const passes = { append: isUsable(keyHashes), producer: isUsable(producerKeyHashes) }
    this.#passes = passes
    this.#keys = new Set([...(passes.append ? keyHashes : []), ...(passes.producer ? producerKeyHashes : [])])
  }

  /** Whether it comes from a table. Any other append takes no turns, and so counts as a producer's batch. */
  get isUpdate(): boolean {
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
    if (this.#passes.producer && expectedEnd !== end) watchProducers(partition, contest)
    const isMet =
      expectedEnd === end || contest.recent.areUntouched(this.#keys, this.#passes, expectedEnd, end)
    if (!this.#mustYield(partition, contest, isMet) && isMet) return
    this.conflict = { partition, endOffset: end, epoch: replica.epoch }
    const why = isMet
      ? `a different writer has the turn in ${name}`
      : `${name} ends at offset ${end}, not at ${expectedEnd}`
    throw new Refused('OFFSET_OUT_OF_RANGE', why)
  }

  noteAppended(partition: Partition, appended: AppendResult): void {
    this.appended = { partition, endOffset: appended.endOffset, epoch: appended.epoch }
    if (this.#keys.size > 0) contestOf(partition).recent.add(this.#keys, 'append', appended)
  }

  /** A retry never yields, because its refusal has to prove that no earlier attempt can still succeed. */
  #mustYield(partition: Partition, contest: Contest, isMet: boolean): boolean {
    const { writerId, waitedMs, isRetry } = this.#request
    if (writerId === 0 || isRetry) return false
    const { turn: held, reserved } = contest
    const keys = this.#passes.append ? this.#keys : noKeys
    const isApart = reserved.size > 0 && keys.size > 0 && ![...keys].some((key) => reserved.has(key))
    if (isMet && isApart && held?.writerId !== writerId) return false
    const { clock } = this.#broker.world
    const now = clock.monotonic()
    const isHolder = held?.writerId === writerId
    if (isHolder) partition.producerPause?.end()
    const pauses = !isMet && now >= (contest.lastPause?.nextAt ?? now) && this.#needsPause(partition, contest)
    // The holder keeps its turn for a pause, or a nearer writer would get all of them.
    const { mustYield, turn } = takeTurn(isHolder && pauses ? null : held, this.#request, isMet, now)
    if (mustYield) return true
    contest.turn = turn
    contest.reserved = turn !== null && waitedMs < starvedMs ? keys : noKeys
    if (pauses) {
      // A writer that takes over a turn inherits its pause, whose waiting batches would otherwise overtake it.
      partition.producerPause ??= new ProducerPause(partition, clock)
      partition.producerPause.turnMs = this.#request.turnMs
      partition.producerPause.drainsTransactions = waitedMs >= drainAfterMs
      contest.lastPause = partition.producerPause
    } else partition.producerPause?.end()
    return false
  }

  /** A writer whose keys are untouched has lost only to other updates, against which its turn is enough. */
  #needsPause({ replica }: Partition, { recent }: Contest): boolean {
    const { pausesProducers, expectedEnd } = this.#request
    return pausesProducers && !recent.areUntouched(this.#keys, allSources, expectedEnd, replica.log.end)
  }
}

/**
 * Adds the keys of produced batches to the window until it has moved past the log's present end, which bounds the work
 * that one update causes. Other partitions never decode a batch for that.
 */
function watchProducers(partition: Partition, { epoch, recent }: Contest): void {
  const { end } = partition.replica.log
  recent.continueAt(end)
  partition.onProduced = (appended, records) => {
    const keyHashes = records === undefined ? noKeys : keyHashesOf(records)
    if (keyHashes !== null) recent.add(keyHashes, 'producer', appended)
    if (keyHashes === null || appended.epoch !== epoch || !recent.reachesBackTo(end))
      partition.onProduced = null
  }
}

function contestOf(partition: Partition): Contest {
  const { epoch } = partition.replica
  const known = contests.get(partition)
  if (known?.epoch === epoch) return known
  const contest = { epoch, recent: new RecentKeys(), turn: null, reserved: noKeys, lastPause: null }
  contests.set(partition, contest)
  return contest
}
