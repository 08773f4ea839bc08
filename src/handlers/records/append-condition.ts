/** The condition of one ConditionalProduce, which is checked in the same task as the append. */
import { Refused } from '../../base/errors.ts'
import type { Broker } from '../../broker/broker.ts'
import type { AppendResult, Partition } from '../../broker/partitions/partition.ts'
import type { Clock } from '../../io/world.ts'
import { isEnabled } from '../../machines/cluster/features.ts'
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
/** The leader reads the keys of produced batches for this long after an append has asked to pass them. */
const watchMs = 10_000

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
    const isUsable = ({ length }: readonly number[]) =>
      length > 0 && length <= keysMax && isEnabled(broker.image, 'keyConflicts')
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
    if (this.#passes.producer) watchProducers(partition, contest, this.#broker.world.clock)
    const isMet =
      expectedEnd === end || contest.recent.areUntouched(this.#keys, this.#passes, expectedEnd, end)
    if (!this.#mustYield(contest, isMet) && isMet) return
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
  #mustYield(contest: Contest, isMet: boolean): boolean {
    const { writerId, waitedMs, isRetry } = this.#request
    if (writerId === 0 || isRetry) return false
    const { turn: held, reserved } = contest
    const keys = this.#passes.append ? this.#keys : noKeys
    const isApart = reserved.size > 0 && keys.size > 0 && ![...keys].some((key) => reserved.has(key))
    if (isMet && isApart && held?.writerId !== writerId) return false
    const { mustYield, turn } = takeTurn(held, this.#request, isMet, this.#broker.world.clock.monotonic())
    if (turn !== held) contest.reserved = turn !== null && waitedMs < starvedMs ? keys : noKeys
    contest.turn = turn
    return mustYield
  }
}

/** Adds the keys of produced batches to the window for a while. Other partitions never decode a batch for that. */
function watchProducers(partition: Partition, { epoch, recent }: Contest, clock: Clock): void {
  const until = clock.monotonic() + watchMs
  recent.continueAt(partition.replica.log.end)
  partition.onProduced = (appended, records) => {
    if (appended.epoch !== epoch || clock.monotonic() > until) {
      partition.onProduced = null
      return
    }
    const keyHashes = records === undefined ? noKeys : keyHashesOf(records)
    if (keyHashes !== null) recent.add(keyHashes, 'producer', appended)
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
