/**
 * The dead letters that leaders set out to write, and those that their topic has in the end.
 *
 * - dead-letter-accepted: a leader writes the dead letter of a job whose acceptance is confirmed, in either order
 * - dead-letter-early: it writes one for a job that is neither rejected nor at the delivery limit
 */
import type { Client } from '../../../client/client.ts'
import { DeadLetterWriter } from '../../../src/broker/dead-letters/dead-letter-writer.ts'
import type { Partition } from '../../../src/broker/partitions/partition.ts'
import type { FailedRange } from '../../../src/machines/share-state/state.ts'
import { method } from '../bugs/patch.ts'
import type { Context } from '../context.ts'
import { type Deliveries, nameOf, offsetsOf } from '../groups/deliveries.ts'
import { deadLetterTopic, type QueuePlan } from '../groups/plans.ts'
import type { ReplicaView, ViewedRecord } from '../replica-views.ts'
import { textOf } from '../workloads/readers.ts'
import type { Rollback } from './restore.ts'

/** The last attempt to write the dead letter of a record. Times are monotonic. */
interface Attempt {
  readonly partition: string
  readonly offset: number
  readonly leaderEpoch: number
  readonly beganMs: number
  committedMs: number | null
}

export class DeadLetters {
  readonly #context: Context
  readonly #plan: QueuePlan
  /** All of these are by partition and offset of the job. */
  readonly #attempts = new Map<string, Attempt>()
  #beforeRestore = new Map<string, Attempt>()
  readonly #values = new Map<string, string[]>()
  /** Snapshots of different times may have the archived job, but not its dead letter. */
  readonly #betweenSnapshots = new Set<string>()

  constructor(context: Context, plan: QueuePlan) {
    this.#context = context
    this.#plan = plan
  }

  /** Returns a function that stops watching the leaders. */
  watch(): () => void {
    const { clock } = this.#context
    const begin = this.#begin.bind(this)
    return method(DeadLetterWriter.prototype, 'write', (original) => {
      return async function (this: DeadLetterWriter, ...given: Parameters<DeadLetterWriter['write']>) {
        const [{ partition }, , failed] = given
        const attempts = failed.flatMap((range) =>
          [...offsetsOf(range)].map((one) => begin(partition, one, range)),
        )
        const end = await original.apply(this, given)
        for (const attempt of attempts) if (attempt.offset < end) attempt.committedMs = clock.monotonic()
        return end
      }
    })()
  }

  rollBack({ from, earliestMs, latestMs }: Rollback): void {
    this.#beforeRestore = new Map([...this.#attempts].filter(([, { beganMs }]) => beganMs <= latestMs))
    for (const [key, { beganMs, committedMs }] of this.#attempts) {
      if (from === 'snapshots' && committedMs !== null && committedMs > earliestMs && committedMs <= latestMs)
        this.#betweenSnapshots.add(key)
      // The restored group may deliver this job again, and a worker may accept it.
      if (beganMs >= earliestMs) this.#attempts.delete(key)
    }
  }

  checkAccepted(deliveries: Deliveries): void {
    for (const { partition, offset } of this.#attempts.values()) {
      // A leader confirms any acknowledgement of a record that retention has deleted.
      if (deliveries.isAccepted(partition, offset) && !deliveries.isRemoved(partition, offset))
        this.#context.recorder.violate(`dead-letter-accepted: ${partition} offset ${offset}`)
    }
  }

  async read(client: Client): Promise<void> {
    const options = { topics: [deadLetterTopic], from: 'beginning', stopAtEnd: true } as const
    for await (const { headers, value } of client.consumer(options)) {
      const header = (name: string) =>
        String(headers.findLast(({ key }) => key === `__dlq.errors.${name}`)?.value)
      const key = `${header('topic.id')}-${header('partition')} ${header('offset')}`
      this.#values.set(key, [...(this.#values.get(key) ?? []), textOf(value)])
    }
  }

  /** Whether `read` has found the dead letter of a job, with its value if the group copies records. */
  has(
    { topicId, partition }: ReplicaView,
    { offset, value }: Pick<ViewedRecord, 'offset' | 'value'>,
  ): boolean {
    const key = `${topicId}-${partition} ${offset}`
    const expected = this.#plan.jobs?.deadLetters === 'copies' ? (value ?? '') : ''
    return this.#values.get(key)?.includes(expected) === true || this.#betweenSnapshots.has(key)
  }

  #begin(source: Partition, offset: number, { isRejected, deliveryCount }: FailedRange): Attempt {
    const { recorder, clock } = this.#context
    const [partition, leaderEpoch] = [nameOf({ partition: source }), source.replica.epoch]
    const key = `${partition} ${offset}`
    const previous = this.#attempts.get(key)
    recorder.trace(`dead letter of ${partition} offset ${offset} in epoch ${leaderEpoch}`)
    if (!isRejected && deliveryCount < this.#plan.deliveryLimit)
      recorder.violate(`dead-letter-early: ${partition} offset ${offset} after delivery ${deliveryCount}`)
    if (source.isRemote(offset)) recorder.count('dead letter of a job in the object store')
    if (previous === undefined)
      recorder.count(`dead letter ${isRejected ? 'of a rejected job' : 'at the delivery limit'}`)
    else if (previous === this.#beforeRestore.get(key)) recorder.count('dead letter resumed after a restore')
    else if (previous.leaderEpoch !== leaderEpoch) recorder.count('dead letter resumed by the next leader')
    else recorder.count('dead letter after a failed write')
    const attempt = {
      partition,
      offset,
      leaderEpoch,
      beganMs: previous?.beganMs ?? clock.monotonic(),
      committedMs: null,
    }
    this.#attempts.set(key, attempt)
    return attempt
  }
}
