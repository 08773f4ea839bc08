/**
 * Limits how fast an address opens connections. One beyond the quota is not read for up to a second. Then it is
 * served if its turn has come, and closed otherwise: the delay slows down a client that reconnects at once.
 * @source KIP-612
 */

import { canonicalAddress } from '../../base/ip-address.ts'
import type { Connection, Timer } from '../../io/world.ts'
import type { QuotaLedger } from './quota-ledger.ts'

const delayMsMax = 1000
/** Each takes a file descriptor. Further connections beyond their quota are closed at once. */
const delayedMax = 200

export class ConnectionRate {
  readonly #ledger: QuotaLedger
  readonly #delayed = new Map<Connection, Timer>()

  constructor(ledger: QuotaLedger) {
    this.#ledger = ledger
  }

  /** The number of connections that are open and not served yet. */
  get size(): number {
    return this.#delayed.size
  }

  /** Calls `serve` now or later, or closes the connection. */
  admit(connection: Connection, address: string, serve: () => void): void {
    const ledger = this.#ledger
    const account =
      ledger.quotas.size === 0 ? undefined : ledger.ofAddress(canonicalAddress(address) ?? address)
    const taken = account?.take(1) ?? 0
    const waitMs = account?.waitMs ?? 0
    if (account === undefined || waitMs === 0) {
      serve()
      return
    }
    const hasRoom = this.#delayed.size < delayedMax
    const isServed = hasRoom && waitMs <= delayMsMax
    if (!isServed) account.take(-taken)
    const delayMs = hasRoom ? Math.min(waitMs, delayMsMax) : 0
    account.recordThrottle(delayMs)
    if (hasRoom) this.#delay(connection, delayMs, isServed ? serve : () => connection.destroy())
    else connection.destroy()
  }

  closeAll(): void {
    for (const connection of this.#delayed.keys()) {
      this.#forget(connection)
      connection.destroy()
    }
  }

  #delay(connection: Connection, delayMs: number, then: () => void): void {
    connection.pause()
    connection.onClose = () => this.#forget(connection)
    const timer = this.#ledger.clock.setTimer(delayMs, () => {
      this.#forget(connection)
      connection.resume()
      then()
    })
    this.#delayed.set(connection, timer)
  }

  #forget(connection: Connection): void {
    this.#delayed.get(connection)?.cancel()
    this.#delayed.delete(connection)
  }
}
