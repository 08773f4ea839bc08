/** Counts and logs the outcomes of authentication, and delays the failed ones. */

import type { BrokerEvent } from '../../base/event.ts'
import { EventLimiter } from '../../io/event-limiter.ts'
import { TaskScope } from '../../io/task-scope.ts'
import type { Clock } from '../../io/world.ts'
import type { AuthenticationCount } from './authenticator.ts'

export interface AuthenticationAttempt {
  readonly listener: string
  /** An enabled mechanism, or 'none'. It is a label of metrics, so a client must not be able to make one up. */
  readonly mechanism: string
  readonly address: string
}

export class AuthenticationOutcomes {
  readonly #counts = new Map<string, AuthenticationCount>()
  readonly #events: EventLimiter<BrokerEvent>
  readonly #scope: TaskScope

  constructor(clock: Clock, onEvent: (event: BrokerEvent) => void) {
    // The limit for each address keeps one client from hiding the others; the limit for all bounds the log.
    const all = new EventLimiter({ clock, onEvent, countMax: 10, intervalMs: 1000 })
    const limitAll = (event: BrokerEvent): void => all.reportLimited('', event)
    this.#events = new EventLimiter({ clock, onEvent: limitAll, countMax: 10, intervalMs: 10_000 })
    this.#scope = new TaskScope(clock)
  }

  get counts(): AuthenticationCount[] {
    return [...this.#counts.values()]
  }

  succeeded(attempt: AuthenticationAttempt, result: 'success' | 'reauthentication'): void {
    this.#count(attempt, result)
  }

  /** Counts and logs a failure. Resolves after `delayMs`, when the client may be told. */
  async failed(attempt: AuthenticationAttempt, reason: string, delayMs: number): Promise<void> {
    const { listener, mechanism, address } = attempt
    const how = mechanism === 'none' ? '' : ` with ${mechanism}`
    this.#count(attempt, 'failure')
    this.#events.reportLimited(address, {
      level: 'warn',
      event: 'authentication.failed',
      message: `${address}: authentication${how} on the listener ${listener} failed: ${reason}`,
      ...attempt,
    })
    if (delayMs > 0) await this.#scope.sleep(delayMs)
  }

  expired(attempt: AuthenticationAttempt, principal: string): void {
    this.#count(attempt, 'expired')
    this.#events.reportLimited(attempt.address, {
      level: 'info',
      event: 'authentication.expired',
      message: `${attempt.address}: the session of ${JSON.stringify(principal)} has expired and its connection is closed: the client has to authenticate again`,
      principal,
      ...attempt,
    })
  }

  revoked(attempt: AuthenticationAttempt, principal: string): void {
    this.#events.reportLimited(attempt.address, {
      level: 'info',
      event: 'authentication.revoked',
      message: `${attempt.address}: the ${attempt.mechanism} credential of ${JSON.stringify(principal)} was deleted, so its connection is closed`,
      principal,
      ...attempt,
    })
  }

  close(): void {
    this.#scope.cancel()
  }

  #count({ listener, mechanism }: AuthenticationAttempt, result: AuthenticationCount['result']): void {
    const key = `${listener} ${mechanism} ${result}`
    this.#counts.set(key, { listener, mechanism, result, count: (this.#counts.get(key)?.count ?? 0) + 1 })
  }
}
