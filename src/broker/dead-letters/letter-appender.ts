/**
 * Appends dead letters to a partition that this broker leads, under the rules of a produce request with acks=all. A
 * copy that the topic rejects is replaced with a reference, so that no record can block its queue.
 */
import { assert } from '../../base/assert.ts'
import type { ErrorName } from '../../base/error-codes.ts'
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
  type LetterRecord,
  type Omission,
  type Origin,
  referenceRecordOf,
  shorterFormsOf,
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
/** The errors that the same records would get again. */
const contentErrors: ReadonlySet<ErrorName> = new Set(['INVALID_RECORD', 'MESSAGE_TOO_LARGE'])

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
  return { omissions: await new LetterAppender(options, partition, origin).run(owned) }
}

/** Carries out one request. */
class LetterAppender {
  readonly #options: LetterAppenderOptions
  readonly #partition: Partition
  readonly #origin: Origin
  readonly #omissions: Omission[] = []
  /** In monotonic ms. */
  readonly #deadline: number

  constructor(options: LetterAppenderOptions, partition: Partition, origin: Origin) {
    this.#options = options
    this.#partition = partition
    this.#origin = origin
    this.#deadline = options.clock.monotonic() + timeoutMs
  }

  async run(letters: readonly DeadLetter[]): Promise<Omission[]> {
    const { lostOffsets } = this.#options
    const partition = this.#partition
    const { epoch } = partition.replica
    const batches = await this.#batchesOf(letters)
    if (partition.settings.keepsSnapshots && lostOffsets.mustCompare(partition))
      await this.#inTime(lostOffsets.compare(partition))
    // Wait for earlier records first. Otherwise each retry would add duplicates to a partition that cannot commit.
    await this.#untilCommitted(epoch)
    for (const batch of batches) await this.#append(batch, epoch)
    await this.#untilCommitted(epoch)
    return this.#omissions
  }

  /** Returns one batch if the topic accepts that, and otherwise one for each dead letter. */
  async #batchesOf(letters: readonly DeadLetter[]): Promise<ValidBatch[]> {
    const origin = this.#origin
    const whole = await this.#validate(
      letters.map((one) => copyRecordOf(origin, one) ?? referenceRecordOf(origin, one)),
    )
    if (!('code' in whole)) return [whole]
    const batches: ValidBatch[] = []
    for (const letter of letters) batches.push(await this.#batchOf(letter))
    return batches
  }

  /** The reason never displaces the copy. */
  async #batchOf(letter: DeadLetter): Promise<ValidBatch> {
    const forms = shorterFormsOf(letter)
    let detail: string | undefined
    for (const form of forms) {
      const copy = copyRecordOf(this.#origin, form)
      if (copy === null) break
      const verdict = await this.#validate([copy])
      if (!('code' in verdict)) return verdict
      detail = verdict.detail
      if (verdict.code !== 'MESSAGE_TOO_LARGE') break
    }
    if (detail !== undefined)
      this.#omissions.push({ offset: letter.offset, reason: `the topic rejects the copy: ${detail}` })
    for (const [at, form] of forms.entries()) {
      const verdict = await this.#validate([referenceRecordOf(this.#origin, form)])
      if (!('code' in verdict)) return verdict
      if (at === forms.length - 1)
        throw new Refused(
          verdict.code,
          `its configs reject even a dead letter without a copy: ${verdict.detail}`,
        )
    }
    assert(false, 'a dead letter has at least one form')
  }

  /** Returns a fault only if it lies in the records. @throws Refused for any other */
  async #validate(records: readonly LetterRecord[]): Promise<Verdict> {
    const partition = this.#partition
    const request = { version: Produce.clientMax, nowMs: this.#options.clock.now(), allowsDelays: true }
    const batch = batchOf(records, request.nowMs)
    let verdict = await this.#inTime(
      new Promise<Verdict>((resolve) => this.#options.validator.validate(partition, batch, request, resolve)),
    )
    if (!('code' in verdict) && !partition.knowsSchemas(verdict))
      verdict = (await this.#inTime(partition.loadSchemas(verdict))) ?? verdict
    if ('code' in verdict && !contentErrors.has(verdict.code)) throw new Refused(verdict.code, verdict.detail)
    return verdict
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
