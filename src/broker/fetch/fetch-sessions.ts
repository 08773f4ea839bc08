/**
 * The fetch sessions of a broker, bounded in number and in partitions. A client that gets no session, or loses
 * it, continues with full requests.
 * @source KIP-227
 */

import type { MemoryUse } from '../../config/memory-budget.ts'
import type { Settings } from '../../config/settings.ts'
import type { World } from '../../io/world.ts'
import type { FetchSession } from './fetch-session.ts'
import { ImplicitSessions } from './implicit-sessions.ts'
import type { FetchSessionMetrics } from './session-metrics.ts'

export const noSessionId = 0
const partitionBytes = 400
const sessionIdMax = 2 ** 31 - 1

/** A session can be evicted after this long without use or, once it is this old, by a larger session. */
const protectedMs = 120_000

/** Limits the never-continued sessions of a connection. @platformatic/kafka opens one with every fetch. */
const unusedPerConnectionMax = 4

interface Slot {
  readonly id: number
  readonly session: FetchSession
  /** The connection that opened the session. */
  readonly connection: string
  readonly createdMs: number
  usedMs: number
  /** The session's number of partitions, as counted in `#partitions`. */
  size: number
}

export class FetchSessions {
  /** Implicit sessions use only the memory that the others leave free, so the metrics do not count them. */
  readonly implicit: ImplicitSessions = new ImplicitSessions(() => this.#partitionsMax - this.#partitions)
  readonly #world: Pick<World, 'clock' | 'random'>
  readonly #settings: Settings
  /** By id, the least recently used first. */
  readonly #slots = new Map<number, Slot>()
  /** By connection: the sessions that have not had an incremental fetch, the oldest first. */
  readonly #unused = new Map<string, Set<Slot>>()
  #partitions = 0
  #evictions = 0
  #declined = 0

  constructor(world: Pick<World, 'clock' | 'random'>, settings: Settings) {
    this.#world = world
    this.#settings = settings
  }

  get #partitionsMax(): number {
    return this.#settings.getWithin(
      'lograft.fetch.session.partitions.max',
      this.#settings.heapShare('fetch sessions') / partitionBytes,
    )
  }

  get memoryUse(): MemoryUse {
    return { bytes: this.#partitions * partitionBytes, bytesMax: this.#partitionsMax * partitionBytes }
  }

  get metrics(): FetchSessionMetrics {
    return {
      sessions: this.#slots.size,
      partitions: this.#partitions,
      evictions: this.#evictions,
      declined: this.#declined,
    }
  }

  /** Returns the session with this id, unless it belongs to a different principal. */
  get(id: number, principal: string): FetchSession | undefined {
    const session = this.#slots.get(id)?.session
    return session?.principal === principal ? session : undefined
  }

  /** Returns the id of the session, or `noSessionId` when the cache is full. */
  add(session: FetchSession, connection: string): number {
    const [oldest, ...newer] = this.#unused.get(connection) ?? []
    if (oldest !== undefined && newer.length + 1 >= unusedPerConnectionMax) this.#close(oldest)
    if (!this.#evictToFit(session)) {
      this.#declined++
      return noSessionId
    }
    // Pick a random id, so that a client's id from before a restart does not match a new session.
    let id = 1 + Math.floor(this.#world.random.float() * sessionIdMax)
    while (this.#slots.has(id)) id = (id % sessionIdMax) + 1
    const nowMs = this.#world.clock.monotonic()
    const slot = { id, session, connection, createdMs: nowMs, usedMs: nowMs, size: session.size }
    this.#insert(slot)
    this.#unused.set(connection, (this.#unused.get(connection) ?? new Set<Slot>()).add(slot))
    return id
  }

  /** Records a use of the session, which may have grown. Evicts it if it no longer fits into the cache. */
  touch(id: number): void {
    const slot = this.#slots.get(id)
    if (slot === undefined) return
    const { session } = slot
    this.#remove(slot)
    if (this.#evictToFit(session)) {
      slot.usedMs = this.#world.clock.monotonic()
      slot.size = session.size
      this.#insert(slot)
    } else {
      this.#evictions++
      session.close()
    }
  }

  close(id: number, principal: string): void {
    const slot = this.#slots.get(id)
    if (slot?.session.principal === principal) this.#close(slot)
  }

  #close(slot: Slot): void {
    this.#remove(slot)
    slot.session.close()
  }

  /** Evicts other sessions until this one fits, and returns true. Evicts none if that would not be enough. */
  #evictToFit({ size, isCacheable }: FetchSession): boolean {
    if (!isCacheable) return false
    let excessSlots = this.#slots.size + 1 - this.#settings.get('max.incremental.fetch.session.cache.slots')
    let excessPartitions = this.#partitions + size - this.#partitionsMax
    const fits = (): boolean => excessSlots <= 0 && excessPartitions <= 0
    if (fits()) return true
    const victims: Slot[] = []
    for (const slot of this.#evictableBy(size)) {
      victims.push(slot)
      excessSlots--
      excessPartitions -= slot.size
      if (fits()) break
    }
    if (!fits()) return false
    for (const slot of victims) this.#close(slot)
    this.#evictions += victims.length
    return true
  }

  /** Yields the sessions that one of `size` may evict: stale ones, oldest use first, then smaller ones by size. */
  *#evictableBy(size: number): Generator<Slot, void, void> {
    const protectedSinceMs = this.#world.clock.monotonic() - protectedMs
    const smaller: Slot[] = []
    for (const slot of this.#slots.values()) {
      if (slot.usedMs < protectedSinceMs) yield slot
      else if (slot.createdMs < protectedSinceMs && slot.size < size) smaller.push(slot)
    }
    yield* smaller.sort((one, other) => one.size - other.size)
  }

  #insert(slot: Slot): void {
    this.#slots.set(slot.id, slot)
    this.#partitions += slot.size
    this.implicit.evictExcess()
  }

  #remove(slot: Slot): void {
    this.#slots.delete(slot.id)
    this.#partitions -= slot.size
    const unused = this.#unused.get(slot.connection)
    if (unused?.delete(slot) === true && unused.size === 0) this.#unused.delete(slot.connection)
  }
}
