/**
 * Charges one request to the quotas of its client.
 *
 * | quota                    | charged                                 | in debt                                  |
 * |--------------------------|-----------------------------------------|------------------------------------------|
 * | producer_byte_rate       | the request, before it is handled       | muted before the next request can start  |
 * | consumer_byte_rate       | the response                            | the next fetch is empty, and muted       |
 * | request_percentage       | time to decode, start and encode        | muted; a fetch as above                  |
 * | controller_mutation_rate | partitions, before the controller acts  | rejected and muted; old versions muted   |
 */

import { sizeOf } from '../../base/bytes.ts'
import { Refused } from '../../base/errors.ts'
import type { RequestQuota, WhenExceeded } from '../../handlers/request-context.ts'
import type { ResponsePart } from '../../io/deferred-bytes.ts'
import type { Clock } from '../../io/world.ts'
import { ConditionalProduce } from '../../protocol/apis/conditional-produce.ts'
import { ImportRecords } from '../../protocol/apis/import-records.ts'
import { Produce } from '../../protocol/apis/produce.ts'
import type { AnyApi } from '../../protocol/notation.ts'
import type { Account, ClientAccounts } from './quota-ledger.ts'

export interface MeteredRequest {
  readonly api: AnyApi
  readonly principal: string
  readonly clientId: string | null
  readonly bytes: number
}

/** The part of a connection's `Throttle` that a request uses to mute the connection. */
export interface Mute {
  readonly remainingMs: number
  /** The last fetch of the connection was throttled. */
  hasWaitedToFetch: boolean
  /** Mutes the connection until the account's debt is repaid. Returns whether the account is in debt. */
  muteWhileInDebt(account: Account | undefined): boolean
}

/** An admitted fetch may return at least the bytes that its quota allows in this time, to avoid tiny responses. */
const fetchMsMin = 250

export class RequestMeter implements RequestQuota {
  readonly #accounts: ClientAccounts
  readonly #mute: Mute
  readonly #clock: Clock
  readonly #startedMs: number
  #isAdmittedFetch = false
  #mutesForMutations = false

  constructor({ api, bytes }: MeteredRequest, accounts: ClientAccounts, mute: Mute, clock: Clock) {
    this.#accounts = accounts
    this.#mute = mute
    this.#clock = clock
    this.#startedMs = clock.monotonic()
    if (api === Produce || api === ConditionalProduce || api === ImportRecords) {
      accounts.producer_byte_rate?.take(bytes)
      mute.muteWhileInDebt(accounts.producer_byte_rate)
    }
  }

  get limitsFetchedBytes(): boolean {
    return this.#accounts.consumer_byte_rate !== undefined
  }

  /**
   * Admits a fetch unless the client is in debt. A connection that has already waited is served even if others have run
   * up a new debt meanwhile, so that the quickest consumer cannot starve the others that share its quota.
   */
  admitFetch(): number | null {
    const { consumer_byte_rate: bytes, request_percentage: time } = this.#accounts
    const mute = this.#mute
    mute.hasWaitedToFetch =
      !mute.hasWaitedToFetch && [bytes, time].filter((account) => mute.muteWhileInDebt(account)).length > 0
    if (mute.hasWaitedToFetch) return null
    this.#isAdmittedFetch = true
    return bytes === undefined ? Infinity : Math.ceil(Math.max(bytes.balance, bytes.shape.rate * fetchMsMin))
  }

  async mutate<T>(partitions: number, whenExceeded: WhenExceeded, act: () => Promise<T>) {
    const account = this.#accounts.controller_mutation_rate
    if (account === undefined || partitions <= 0) return await act()
    if (whenExceeded !== 'mute' && account.waitMs > 0) {
      this.#mutesForMutations ||= whenExceeded === 'rejectAndMute'
      if (whenExceeded === 'reject') account.recordThrottle(0)
      throw new Refused(
        'THROTTLING_QUOTA_EXCEEDED',
        `this client has exceeded its controller_mutation_rate: try again in ${account.waitMs} ms`,
      )
    }
    this.#mutesForMutations ||= whenExceeded === 'mute'
    const taken = account.take(partitions)
    try {
      return await act()
    } catch (error) {
      // Refund the charge after a refusal, except after a timeout, when the change may still take effect.
      if (error instanceof Refused && error.code !== 'REQUEST_TIMED_OUT') account.take(-taken)
      throw error
    }
  }

  /** Charges the handler's synchronous time. Called when it returns, since the next request may start from then on. */
  handled(): void {
    this.#chargeTime(this.#startedMs)
    if (!this.#isAdmittedFetch) this.#mute.muteWhileInDebt(this.#accounts.request_percentage)
  }

  /** Encodes the response with its throttle time, and charges the encoding and the fetched bytes. */
  respond<Encoded extends { readonly buffers: readonly ResponsePart[] } | null>(
    response: unknown,
    encode: (response: unknown) => Encoded,
  ): Encoded {
    if (this.#mutesForMutations) this.#mute.muteWhileInDebt(this.#accounts.controller_mutation_rate)
    const startedMs = this.#clock.monotonic()
    const throttleTimeMs = this.#mute.remainingMs
    const encoded = encode(
      throttleTimeMs > 0 && typeof response === 'object' ? { ...response, throttleTimeMs } : response,
    )
    this.#chargeTime(startedMs)
    if (this.#isAdmittedFetch) this.#accounts.consumer_byte_rate?.take(sizeOf(encoded?.buffers ?? []))
    return encoded
  }

  #chargeTime(sinceMs: number): void {
    this.#accounts.request_percentage?.take(this.#clock.monotonic() - sinceMs)
  }
}
