/**
 * Keeps a session for each connection whose consumer asks for none, as librdkafka and kafkajs do. Such a consumer lists
 * nearly the same offsets in every request, so its idle partitions need not be looked at again. The consumer cannot tell
 * whether it has an implicit session, which may therefore be dropped at any time.
 */
import { type Fetch, fetchSessionEpoch } from '../../protocol/apis/fetch.ts'
import type { RequestOf } from '../../protocol/notation.ts'
import type { FetchSession } from './fetch-session.ts'

/** The memory of a session itself, counted in partitions. */
const sessionWeight = 3

/**
 * A request that does not wait is rarely repeated. One with a rack must be redirected when a follower has caught up,
 * which no partition announces. Neither gets an implicit session.
 */
export function usesImplicitSession({ sessionEpoch, maxWaitMs, rackId }: RequestOf<typeof Fetch>): boolean {
  return sessionEpoch === fetchSessionEpoch.none && maxWaitMs > 0 && rackId === ''
}

export class ImplicitSessions {
  readonly #partitionsMax: () => number
  /** The sessions that are between two requests, by connection, the least recently used first. */
  readonly #sessions = new Map<string, FetchSession>()
  #weight = 0

  constructor(partitionsMax: () => number) {
    this.#partitionsMax = partitionsMax
  }

  /** Removes the session of a connection. The caller must `keep` or close it. */
  take(connection: string): FetchSession | undefined {
    const session = this.#sessions.get(connection)
    if (session === undefined) return undefined
    this.#sessions.delete(connection)
    this.#weight -= sessionWeight + session.size
    return session
  }

  /** Stores a session for the connection's next request, or closes it if it cannot fit. */
  keep(connection: string, session: FetchSession): void {
    this.drop(connection)
    this.#sessions.set(connection, session)
    this.#weight += sessionWeight + session.size
    if (session.isCacheable && sessionWeight + session.size <= this.#partitionsMax()) this.evictExcess()
    else this.drop(connection)
  }

  drop(connection: string): void {
    this.take(connection)?.close()
  }

  evictExcess(): void {
    const weightMax = this.#partitionsMax()
    if (this.#weight <= weightMax) return
    for (const connection of this.#sessions.keys()) {
      this.drop(connection)
      if (this.#weight <= weightMax) return
    }
  }
}
