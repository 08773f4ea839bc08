/**
 * Sessions of the console, so that a browser stores no password. A session stands for the password that opened it,
 * which is verified again with each request: changing it or deleting the user ends the session.
 */
import { createHash, randomBytes } from 'node:crypto'
import type { Clock } from '../../io/world.ts'

export interface PasswordCredential {
  readonly user: string
  readonly password: string
}

export interface ConsoleSession extends PasswordCredential {
  readonly expiresAtMs: number
}

export const sessionPrefix = 'lograft-session-'
export const sessionLifetimeMs = 12 * 3_600_000
const sessionsMax = 10_000
/** The limit for each user, so that one user cannot displace the sessions of the others. */
const sessionsPerUserMax = 32

export class ConsoleSessions {
  readonly #clock: Pick<Clock, 'now'>
  /** The sessions, oldest first. The key is the token's digest, so that the time of a lookup reveals no token. */
  readonly #sessions = new Map<string, ConsoleSession>()

  constructor(clock: Pick<Clock, 'now'>) {
    this.#clock = clock
  }

  /** Opens a session. At the user's or the overall limit, the oldest one ends. */
  open({ user, password }: PasswordCredential): { token: string; expiresAtMs: number } {
    this.#expire()
    const own = [...this.#sessions].filter(([, session]) => session.user === user).map(([key]) => key)
    const [oldest = ''] = own.length >= sessionsPerUserMax ? own : this.#sessions.keys()
    if (own.length >= sessionsPerUserMax || this.#sessions.size >= sessionsMax) this.#sessions.delete(oldest)
    const token = sessionPrefix + randomBytes(32).toString('base64url')
    const expiresAtMs = this.#clock.now() + sessionLifetimeMs
    this.#sessions.set(keyOf(token), { user, password, expiresAtMs })
    return { token, expiresAtMs }
  }

  find(token: string): ConsoleSession | undefined {
    this.#expire()
    return this.#sessions.get(keyOf(token))
  }

  close(token: string): void {
    this.#sessions.delete(keyOf(token))
  }

  #expire(): void {
    for (const [key, { expiresAtMs }] of this.#sessions) {
      if (expiresAtMs > this.#clock.now()) return
      this.#sessions.delete(key)
    }
  }
}

const keyOf = (token: string): string => createHash('sha256').update(token).digest('base64')
