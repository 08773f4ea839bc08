/**
 * Appends dead letters to a partition that this broker leads, under the rules of a produce request with acks=all. Only
 * the topic's size limits do not apply: a copy is larger than its original, which its own topic has accepted.
 */
import { Refused } from '../../base/errors.ts'
import type { Settings } from '../../config/settings.ts'
import { withTimeout } from '../../io/waiting.ts'
import type { Clock } from '../../io/world.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import { Produce } from '../../protocol/apis/produce.ts'
import type { ValidBatch, Verdict } from '../../records/produce-rules.ts'
import type { PartitionId } from '../cluster/peer-calls.ts'
import { inSyncRefusal, refusalAfterCommit } from '../partitions/appender.ts'
import type { BatchValidator } from '../partitions/batch-validator.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'
import type { Partition } from '../partitions/partition.ts'
import type { LostOffsets } from '../snapshots/lost-offsets.ts'
import {
  batchOf,
  copyRecordOf,
  type DeadLetter,
  type Omission,
  type Origin,
  referenceRecordOf,
} from './dead-letter.ts'
import { targetFault } from './target-rules.ts'

export interface LetterAppenderOptions {
  readonly clock: Clock
  readonly settings: Settings
  readonly image: Readonly<ClusterState>
  readonly partitions: Pick<HostedPartitions, 'get'>
  readonly validator: Pick<BatchValidator, 'validate'>
  readonly lostOffsets: Pick<LostOffsets, 'mustCompare' | 'compare'>
}

export interface LetterRequest {
  readonly target: PartitionId
  readonly origin: Origin
  readonly letters: readonly DeadLetter[]
}

/** Shorter than the timeout of the peer call, so that the caller learns the cause. */
const timeoutMs = 5000

/** Resolves when all dead letters are committed. @throws Refused, after which some may be committed nevertheless */
export async function appendLetters(
  options: LetterAppenderOptions,
  { target, origin, letters }: LetterRequest,
): Promise<{ omissions: Omission[] }> {
  const partition = options.partitions.get(target.topicId, target.index)
  const code = partition?.refusal(-1)
  if (partition === undefined || code !== null)
    throw new Refused(code ?? 'NOT_LEADER_OR_FOLLOWER', 'it has no working leader')
  const fault = targetFault(options, partition.topic.name)
  if (fault !== null) throw new Refused('INVALID_CONFIG', fault)
  const refusal = inSyncRefusal(partition)
  if (refusal !== null) throw refusal
  // Copy the originals, which may be views of a received frame.
  const owned = letters.map((letter) => ({
    ...letter,
    original: letter.original && Buffer.from(letter.original),
  }))
  await new LetterAppender(options, partition, origin).run(owned)
  return { omissions: [] }
}

/** Carries out one request. */
class LetterAppender {
  readonly #options: LetterAppenderOptions
  readonly #partition: Partition
  readonly #origin: Origin
  /** In monotonic ms. */
  readonly #deadline: number

  constructor(options: LetterAppenderOptions, partition: Partition, origin: Origin) {
    this.#options = options
    this.#partition = partition
    this.#origin = origin
    this.#deadline = options.clock.monotonic() + timeoutMs
  }

  async run(letters: readonly DeadLetter[]): Promise<void> {
    const { lostOffsets } = this.#options
    const partition = this.#partition
    const { epoch } = partition.replica
    const batch = await this.#batchOf(letters)
    if (partition.settings.keepsSnapshots && lostOffsets.mustCompare(partition))
      await this.#inTime(lostOffsets.compare(partition))
    // Wait for earlier records first. Otherwise each retry would add duplicates to a partition that cannot commit.
    await this.#untilCommitted(epoch)
    await this.#append(batch, epoch)
    await this.#untilCommitted(epoch)
  }

  /** @throws Refused, with INVALID_CONFIG if the topic would reject the same records again */
  async #batchOf(letters: readonly DeadLetter[]): Promise<ValidBatch> {
    const [partition, origin] = [this.#partition, this.#origin]
    const nowMs = this.#options.clock.now()
    const request = { version: Produce.clientMax, nowMs, ignoresSizeLimits: true }
    const records = letters.map((one) => copyRecordOf(origin, one) ?? referenceRecordOf(origin, one))
    const batch = batchOf(records, nowMs)
    let verdict = await this.#inTime(
      new Promise<Verdict>((resolve) => this.#options.validator.validate(partition, batch, request, resolve)),
    )
    if (!('code' in verdict) && !partition.knowsSchemas(verdict))
      verdict = (await this.#inTime(partition.loadSchemas(verdict))) ?? verdict
    if (!('code' in verdict)) return verdict
    throw new Refused(verdict.code === 'INVALID_RECORD' ? 'INVALID_CONFIG' : verdict.code, verdict.detail)
  }

  async #append(verdict: ValidBatch, epoch: number): Promise<void> {
    const partition = this.#partition
    const { proposalQueue } = partition
    try {
      while (proposalQueue.mustWait(verdict)) await this.#inTime(proposalQueue.wait(verdict))
      if (partition.replica.epoch !== epoch)
        throw new Refused('NOT_LEADER_OR_FOLLOWER', `${partition.name} has a new leader`)
      const nowMs = this.#options.clock.now()
      // A failed job holds its queue's segments until its dead letter is written, so the letter may use the reserve.
      partition.append(verdict.records, {
        version: Produce.clientMax,
        nowMs,
        isForAll: true,
        verdict,
        purpose: 'deadLetter',
      })
    } finally {
      proposalQueue.leave(verdict)
    }
  }

  async #untilCommitted(epoch: number): Promise<void> {
    const { replica } = this.#partition
    const refusal =
      (await this.#inTime(
        new Promise<Refused | null>((resolve) => replica.onCommitted(replica.log.end, epoch, resolve)),
      )) ?? refusalAfterCommit(this.#partition)
    if (refusal !== null) throw refusal
  }

  #inTime<Result>(work: Promise<Result>): Promise<Result> {
    const { clock } = this.#options
    return withTimeout(clock, work, Math.max(0, this.#deadline - clock.monotonic()), () => {
      throw new Refused(
        'REQUEST_TIMED_OUT',
        `${this.#partition.name} has not committed them in ${timeoutMs} ms`,
      )
    })
  }
}
