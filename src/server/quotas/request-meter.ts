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
import { sizeOf } from '../../base/buffers.ts'
import { Refused } from '../../base/errors.ts'
import type { RequestQuota, WhenExceeded } from '../../handlers/request-quota.ts'
import type { Clock } from '../../io/world.ts'
import { ConditionalProduce } from '../../protocol/apis/conditional-produce.ts'
import { Produce } from '../../protocol/apis/produce.ts'
import type { AnyApi } from '../../protocol/notation.ts'
import type { Account, ClientAccounts } from './quota-ledger.ts'

export interface MeteredRequest {
  readonly api: AnyApi
  readonly principal: string
  readonly clientId: string | null
  readonly bytes: number
}

/** The connection of a request. */
export interface Mute {
  readonly remainingMs: number
  /** The last fetch of the connection was throttled. */
  hasWaitedToFetch: boolean
  /** Returns whether the account is in debt. */
  muteWhileInDebt(account: Account | undefined): boolean
}

/** A fetch may always return the quota of this time. Smaller responses would only mean more round trips. */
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
    if (api === Produce || api === ConditionalProduce) {
      accounts.producer_byte_rate?.take(bytes)
      mute.muteWhileInDebt(accounts.producer_byte_rate)
    }
  }

  /**
   * A connection that has waited is served even if others have run up a new debt meanwhile. Otherwise the
   * quickest consumer could starve all others that share its quota.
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
      // After a timeout the change may still take effect.
      if (error instanceof Refused && error.code !== 'REQUEST_TIMED_OUT') account.take(-taken)
      throw error
    }
  }

  /** The handler has returned. If it continues later, the next request may start before its response. */
  handled(): void {
    this.#chargeTime(this.#startedMs)
    if (!this.#isAdmittedFetch) this.#mute.muteWhileInDebt(this.#accounts.request_percentage)
  }

  /** Has the response encoded with its throttle time. */
  respond<Encoded extends { readonly buffers: readonly Buffer[] } | null>(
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
