/**
 * Checks each record that a leader locks against its delay or backoff, and counts what it has waited through.
 *
 * - job-early: no leader's clock has reached the job's time
 * - retry-early: no leader's clock has reached the end of the shortest backoff that the configs allow. A crash, and
 *   the end of a session that its member closes, have none
 * - job-delivery-used: the delivery count, without its crashes, includes an attempt that never happened
 */
import type { Acquisition } from '../../../src/broker/share/acquisition.ts'
import { Delivery } from '../../../src/broker/share/delivery.ts'
import { FailureLog } from '../../../src/broker/share/failure-log.ts'
import type { DeliveryFailure } from '../../../src/broker/share/share-metrics.ts'
import type { FailedDelivery } from '../../../src/broker/share/share-partition.ts'
import type { BackoffConfig } from '../../../src/config/group-settings.ts'
import { codecOf, isTransactional, lastOffsetDelta } from '../../../src/records/batch.ts'
import { readRecords } from '../../../src/records/records.ts'
import { batchPositions } from '../../../src/records/scan.ts'
import { method, together } from '../bugs/patch.ts'
import type { Context } from '../context.ts'
import { crashesOf, nameOf, offsetsOf } from '../groups/deliveries.ts'
import { textOf } from '../workloads/readers.ts'
import type { Circumstance } from './coverage.ts'
import type { LeaderClocks } from './leader-clocks.ts'
import type { Rollback } from './restore.ts'

interface Wait {
  /** Monotonic. */
  readonly sinceMs: number
  readonly dueMs: number
}

/** Who served a fetch, and when. */
interface Fetch {
  readonly partition: string
  readonly atMs: number
  readonly node: number
  readonly voters: string
}

type Circumstances = Partial<Record<Circumstance, boolean>>

export class Waits {
  /** The delayed jobs by value. */
  readonly delays = new Map<string, Wait>()
  rollback: Rollback | null = null
  readonly #context: Context
  readonly #clocks: LeaderClocks
  readonly #backoff: BackoffConfig | null
  /**
   * Each attempt that has begun, by partition, offset and count, with the backoff after its failure. It is repeated
   * if its leader fails before it has stored that.
   */
  readonly #attempts = new Map<string, Wait[]>()
  readonly #fetches: Fetch[] = []
  #firstTopicId: string | null = null

  constructor(context: Context, clocks: LeaderClocks, backoff: BackoffConfig | null) {
    this.#context = context
    this.#clocks = clocks
    this.#backoff = backoff
  }

  /** Returns a function that stops watching the leaders. */
  watch(): () => void {
    const acquired = this.#acquired.bind(this)
    const failed = this.#failed.bind(this)
    let skipsBackoff = false
    return together(
      method(Delivery.prototype, 'endSession', (original) => {
        return function (this: Delivery, ...[memberId, end]: Parameters<Delivery['endSession']>) {
          skipsBackoff = end === 'closed'
          original.call(this, memberId, end)
          skipsBackoff = false
        }
      }),
      method(Delivery.prototype, 'acquire', (original) => {
        return async function (this: Delivery, ...given: Parameters<Delivery['acquire']>) {
          const result = await original.apply(this, given)
          acquired(this, given[0], result.records)
          return result
        }
      }),
      method(FailureLog.prototype, 'add', (original) => {
        return function (this: FailureLog, groupId: string, failure: DeliveryFailure) {
          failed(failure as DeliveryFailure & FailedDelivery, skipsBackoff)
          original.call(this, groupId, failure)
        }
      }),
    )()
  }

  #failed(failure: DeliveryFailure & FailedDelivery, skipsBackoff: boolean): void {
    if (this.#backoff === null || failure.cause === 'crash' || failure.isDiscarded) return
    const { topicId, index, attempts, timeMs } = failure
    const { type, delayMs, maxMs, jitter } = this.#backoff
    const fullMs = type === 'fixed' ? delayMs : Math.min(maxMs, delayMs * 2 ** (attempts - 1))
    const dueMs = skipsBackoff ? 0 : timeMs + fullMs * (1 - jitter)
    const wait = { sinceMs: this.#context.clock.monotonic(), dueMs }
    for (const offset of offsetsOf(failure))
      this.#backoffsOf(`${topicId}-${index} ${offset} ${attempts}`).push(wait)
  }

  #acquired(delivery: Delivery, acquisition: Acquisition, runs: readonly Buffer[]): void {
    const { topic, replica } = delivery.partition
    const [partition, atMs] = [nameOf(delivery), this.#context.clock.monotonic()]
    const fetch = {
      partition,
      atMs,
      node: this.#clocks.machineOf(delivery).nodeId,
      voters: replica.voters.toSorted((a, b) => a - b).join(),
    }
    this.#fetches.push(fetch)
    this.#firstTopicId ??= topic.id
    this.#clocks.read(delivery)
    for (const run of runs) {
      for (const at of batchPositions(run)) {
        const records = [...readRecords(run, at, { maxExpandedBytes: 1 << 20 })]
        const delays = records.map(({ value }) => this.delays.get(textOf(value)))
        for (const [i, { offset }] of records.entries()) {
          const range = acquisition.ranges.find(
            (one) => one.firstOffset <= offset && offset <= one.lastOffset,
          )
          if (range === undefined) continue
          this.#check(fetch, offset, range.deliveryCount - crashesOf(acquisition, offset), delays[i], {
            'in a mixed batch': delays.includes(undefined) && delays.some((one) => one !== undefined),
            'in a compressed batch': codecOf(run, at) !== 'none',
            'in a compacted batch': records.length <= lastOffsetDelta(run, at),
            'in a transaction': isTransactional(run, at),
            'in the object store': delivery.partition.isRemote(offset),
            'in a re-created topic': topic.id !== this.#firstTopicId,
          })
        }
      }
    }
  }

  #check(fetch: Fetch, offset: number, count: number, delay: Wait | undefined, place: Circumstances): void {
    const { recorder } = this.#context
    const { partition, node } = fetch
    const what = `n${node} locks ${partition} offset ${offset} for delivery ${count}`
    const isOver = ({ dueMs, sinceMs }: Wait): boolean => this.#clocks.hasReached(partition, dueMs, sinceMs)
    this.#backoffsOf(`${partition} ${offset} ${count}`)
    if (delay !== undefined && !isOver(delay)) recorder.violate(`job-early: ${what}, due at ${delay.dueMs}`)
    if (count === 1) {
      if (delay !== undefined) this.#count('delayed job', { ...place, ...this.#eventsSince(delay, fetch) })
      return
    }
    const backoffs = this.#attempts.get(`${partition} ${offset} ${count - 1}`)
    const backoff = backoffs?.findLast(isOver)
    if (backoffs === undefined) recorder.violate(`job-delivery-used: ${what}`)
    else if (backoff !== undefined) this.#count('retry', { ...place, ...this.#eventsSince(backoff, fetch) })
    else if (this.#backoff !== null) recorder.violate(`retry-early: ${what}, due at ${backoffs[0]?.dueMs}`)
  }

  #eventsSince({ sinceMs }: Wait, { partition, node, voters }: Fetch): Circumstances {
    const isMeanwhile = (one: Pick<Fetch, 'partition' | 'atMs'>) =>
      one.partition === partition && one.atMs >= sinceMs
    const [fetches, jumps] = [this.#fetches.filter(isMeanwhile), this.#clocks.jumps.filter(isMeanwhile)]
    const restore = this.rollback !== null && sinceMs < this.rollback.earliestMs ? this.rollback.from : null
    return {
      'across a failover': restore === null && fetches.some((one) => one.node !== node),
      'across a move': restore === null && fetches.some((one) => one.voters !== voters),
      'across a clock jump back': jumps.some(({ byMs }) => byMs < 0),
      'across a clock jump forward': jumps.some(({ byMs }) => byMs > 0),
      'across a restore from a backup': restore === 'backup',
      'across a restore from snapshots': restore === 'snapshots',
    }
  }

  #count(subject: string, circumstances: Circumstances): void {
    for (const [name, applies] of Object.entries(circumstances))
      if (applies) this.#context.recorder.count(`${subject} ${name}`)
  }

  #backoffsOf(attempt: string): Wait[] {
    const backoffs = this.#attempts.get(attempt) ?? []
    this.#attempts.set(attempt, backoffs)
    return backoffs
  }
}
