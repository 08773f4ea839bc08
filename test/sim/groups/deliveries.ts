/**
 * The deliveries of a share group, as its members see them on the wire.
 *
 * - queue-redelivered: a fetch that was sent after the confirmation of an accept or reject returns the record
 * - queue-count-lost: a fetch that was sent after the confirmation of a failure does not show a higher delivery count
 * - queue-over-limit: a delivery count, without its crashes, is above the limit
 * - queue-locked-twice: a leader hands out a record that is locked
 */
import { Acquisition } from '../../../src/broker/share/acquisition.ts'
import { Delivery } from '../../../src/broker/share/delivery.ts'
import { SharePartition } from '../../../src/broker/share/share-partition.ts'
import { recordsIn } from '../../../src/machines/share-state/state.ts'
import { acknowledgeType, ShareAcknowledge } from '../../../src/protocol/apis/share-acknowledge.ts'
import { ShareFetch } from '../../../src/protocol/apis/share-fetch.ts'
import { outcomeKinds } from '../../../src/protocol/leases.ts'
import type { RequestOf } from '../../../src/protocol/notation.ts'
import { method, together } from '../bugs/patch.ts'
import type { Context } from '../context.ts'
import { type Tap, tap } from './wire-tap.ts'

type Acknowledged = RequestOf<typeof ShareAcknowledge>['topics']

interface History {
  /** The highest delivery count with which any leader has locked the record. */
  deliveryCount: number
  /** The highest number of worker crashes that any leader has counted for the record. */
  crashes: number
  /** When an accept or reject was first confirmed. */
  finishedMs: number
  /** When an accept was first confirmed. */
  acceptedMs: number
  releases: { readonly confirmedMs: number; readonly deliveryCount: number }[]
}

export const nameOf = ({ partition }: Pick<Delivery, 'partition'>): string =>
  `${partition.topic.id}-${partition.index}`

export function* offsetsOf({ firstOffset, lastOffset }: { firstOffset: number; lastOffset: number }) {
  for (let offset = firstOffset; offset <= lastOffset; offset++) yield offset
}

const crashesByAcquisition = new WeakMap<Acquisition, Map<number, number>>()

/**
 * Returns how many earlier deliveries of the record at `offset` ended in a worker crash. The count is taken from the
 * leader's own state, because brokers do not send it to every kind of client.
 */
export const crashesOf = (acquisition: Acquisition, offset: number): number =>
  crashesByAcquisition.get(acquisition)?.get(offset) ?? 0

export class Deliveries {
  readonly #context: Context
  readonly #limit: number
  readonly #histories = new Map<string, History>()
  readonly #logStarts = new Map<string, number>()

  constructor(context: Context, limit: number) {
    this.#context = context
    this.#limit = limit
  }

  /** Whether retention has removed the record on any leader. */
  isRemoved(partition: string, offset: number): boolean {
    return offset < (this.#logStarts.get(partition) ?? 0)
  }

  mayBeAtLimit(partition: string, offset: number): boolean {
    return this.#historyOf(partition, offset).deliveryCount >= this.#limit
  }

  isAccepted(partition: string, offset: number): boolean {
    return this.#historyOf(partition, offset).acceptedMs < Infinity
  }

  /** Forgets the confirmations that a restore may have undone. */
  forgetSince(sinceMs: number): void {
    for (const history of this.#histories.values()) {
      if (history.finishedMs >= sinceMs) history.finishedMs = Infinity
      if (history.acceptedMs >= sinceMs) history.acceptedMs = Infinity
      history.releases = history.releases.filter(({ confirmedMs }) => confirmedMs < sinceMs)
    }
  }

  /**
   * A delivery counts even if its response is lost, so only the leaders can tell who has reached the limit.
   * Returns a function that stops watching them.
   */
  watchLeaders(): () => void {
    const { recorder } = this.#context
    const acquired = (delivery: Delivery, offset: number, deliveryCount: number, crashes: number): void => {
      const history = this.#historyOf(nameOf(delivery), offset)
      history.deliveryCount = Math.max(history.deliveryCount, deliveryCount)
      history.crashes = Math.max(history.crashes, crashes)
    }
    const logStarts = this.#logStarts
    return together(
      method(Acquisition.prototype, 'add', (original) => {
        return function (this: Acquisition, ...given: Parameters<Acquisition['add']>) {
          const [firstOffset, lastOffset, , past] = given
          const crashes = crashesByAcquisition.get(this) ?? new Map<number, number>()
          for (const offset of offsetsOf({ firstOffset, lastOffset })) crashes.set(offset, past?.crashes ?? 0)
          crashesByAcquisition.set(this, crashes)
          original.apply(this, given)
        }
      }),
      method(SharePartition.prototype, 'acquire', (original) => {
        return function (
          this: SharePartition,
          ...[first, end, acquisition]: Parameters<SharePartition['acquire']>
        ) {
          const lockedIn = () => recordsIn(this.inFlightRanges().filter(({ memberId }) => memberId !== null))
          const expected = lockedIn() - acquisition.count
          const result = original.call(this, first, end, acquisition)
          if (lockedIn() - acquisition.count < expected)
            recorder.violate(`queue-locked-twice: in the offsets ${first} to ${end - 1}`)
          return result
        }
      }),
      method(Delivery.prototype, 'acquire', (original) => {
        return async function (this: Delivery, ...given: Parameters<Delivery['acquire']>) {
          const result = await original.apply(this, given)
          for (const range of given[0].ranges)
            for (const offset of offsetsOf(range))
              acquired(this, offset, range.deliveryCount, crashesOf(given[0], offset))
          return result
        }
      }),
      // A leader may have applied more retention than its successor.
      method(Delivery.prototype, 'partitionChanged', (original) => {
        return function (this: Delivery) {
          logStarts.set(nameOf(this), Math.max(logStarts.get(nameOf(this)) ?? 0, this.partition.start))
          original.call(this)
        }
      }),
    )()
  }

  tapsOf(member: string): Tap[] {
    /** The delivery count with which the member has last received each record. */
    const held = new Map<History, number>()
    return [
      tap(ShareAcknowledge, ({ topics }) => ({ responses }) => {
        for (const { topicId, partitions } of responses)
          for (const { partitionIndex, errorCode } of partitions)
            if (errorCode === 0) this.#confirmed(member, held, topics, topicId, partitionIndex)
      }),
      tap(ShareFetch, ({ topics, wantsLeases }, sentMs) => ({ responses }) => {
        for (const { topicId, partitions } of responses) {
          for (const { partitionIndex, acknowledgeErrorCode, acquiredRecords } of partitions) {
            if (acknowledgeErrorCode === 0) this.#confirmed(member, held, topics, topicId, partitionIndex)
            for (const range of acquiredRecords) {
              for (const offset of offsetsOf(range)) {
                const history = this.#historyOf(`${topicId}-${partitionIndex}`, offset)
                const what = `${member} gets ${topicId}-${partitionIndex} offset ${offset}`
                const crashes = wantsLeases ? range.crashes : history.crashes
                this.#delivered(what, history, { ...range, crashes }, sentMs)
                held.set(history, range.deliveryCount)
              }
            }
          }
        }
      }),
    ]
  }

  #delivered(
    what: string,
    { finishedMs, releases }: History,
    range: { deliveryCount: number; crashes: number },
    sentMs: number,
  ): void {
    const count = range.deliveryCount
    const { recorder } = this.#context
    recorder.trace(`${what} in delivery ${count}`)
    recorder.count(count === 1 ? 'job delivered' : 'job delivered again')
    if (finishedMs < sentMs)
      recorder.violate(`queue-redelivered: ${what}, which was finished at ${finishedMs.toFixed(3)}`)
    if (releases.some(({ confirmedMs, deliveryCount }) => confirmedMs < sentMs && count <= deliveryCount))
      recorder.violate(`queue-count-lost: ${what} in delivery ${count} after its release`)
    if (count - range.crashes > this.#limit)
      recorder.violate(`queue-over-limit: ${what} in delivery ${count}`)
  }

  #confirmed(
    member: string,
    held: Map<History, number>,
    topics: Acknowledged,
    topicId: string,
    index: number,
  ) {
    const { clock, recorder } = this.#context
    const row = topics
      .find((topic) => topic.topicId === topicId)
      ?.partitions.find(({ partitionIndex }) => partitionIndex === index)
    for (const batch of row?.acknowledgementBatches ?? []) {
      for (const offset of offsetsOf(batch)) {
        const type = batch.acknowledgeTypes[offset - batch.firstOffset] ?? batch.acknowledgeTypes[0]
        const history = this.#historyOf(`${topicId}-${index}`, offset)
        const kind = outcomeKinds[batch.outcome?.kind ?? -1] ?? 'failed'
        const name =
          kind === 'failed' ? Object.entries(acknowledgeType).find(([, code]) => code === type)?.[0] : kind
        recorder.trace(`${member} is confirmed ${name} of ${topicId}-${index} offset ${offset}`)
        recorder.count(`job confirmed: ${name}`)
        if (kind !== 'failed') continue
        if (type === acknowledgeType.accept)
          history.acceptedMs = Math.min(history.acceptedMs, clock.monotonic())
        if (type === acknowledgeType.release)
          history.releases.push({ confirmedMs: clock.monotonic(), deliveryCount: held.get(history) ?? 0 })
        else if (type !== acknowledgeType.renew)
          history.finishedMs = Math.min(history.finishedMs, clock.monotonic())
      }
    }
  }

  #historyOf(partition: string, offset: number): History {
    const key = `${partition} ${offset}`
    const history = this.#histories.get(key) ?? {
      deliveryCount: 0,
      crashes: 0,
      finishedMs: Infinity,
      acceptedMs: Infinity,
      releases: [],
    }
    this.#histories.set(key, history)
    return history
  }
}
