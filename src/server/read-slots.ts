/**
 * Lets the connections that send a backlog take turns, a few at a time, so that other clients do not notice how many
 * there are. A slot is held for one read and the write that follows, and until the turn of the event loop ends. It is
 * never held while a socket waits, so a slow client delays nobody.
 */
import type { LoopBudget } from '../io/loop-budget.ts'

/** Cached reads have their own line, so that a consumer that nearly keeps up never waits behind a slow disk. */
export interface ReadLines {
  readonly cached: ReadSlots
  readonly disk: ReadSlots
  /** While memory is short, the reads for clients that are not known to be fast. Thousands of them may wait. */
  readonly small: ReadSlots
}

/** Cached reads run on the event loop. Those from the disk get half of Node's thread pool, which leaves threads for syncs. */
export function readLinesOf(budget: Pick<LoopBudget, 'nextTurn'>): ReadLines {
  return { cached: new ReadSlots(budget, 1), disk: new ReadSlots(budget, 2), small: new ReadSlots(budget, 1) }
}

/**
 * In descending order. Of the reads for new clients the newest runs first, so that a burst of slow clients does not
 * delay those that come after it. The others run in order of arrival. So that none starves, each cycle of reads
 * includes the oldest of both lower priorities.
 */
export type ReadPriority = 'usual' | 'newClient' | 'slowClient'

const cycleReads = 8

/** Must not reject. */
type Read = () => Promise<void>

class ReadSlots {
  readonly #budget: Pick<LoopBudget, 'nextTurn'>
  /** A connection has at most one read of a response, and one of a request. */
  readonly #waiting: Record<ReadPriority, Read[]> = { usual: [], newClient: [], slowClient: [] }
  #free: number
  #placeInCycle = 0

  constructor(budget: Pick<LoopBudget, 'nextTurn'>, slots: number) {
    this.#budget = budget
    this.#free = slots
  }

  run(read: Read, priority: ReadPriority = 'usual'): void {
    this.#waiting[priority].push(read)
    if (this.#free > 0) void this.#occupySlot()
  }

  #next(): Read | undefined {
    const { usual, newClient, slowClient } = this.#waiting
    this.#placeInCycle = (this.#placeInCycle + 1) % cycleReads
    if (this.#placeInCycle === 0 && slowClient.length > 0) return slowClient.shift()
    if (this.#placeInCycle === cycleReads / 2 && newClient.length > 0) return newClient.shift()
    return usual.shift() ?? newClient.pop() ?? slowClient.shift()
  }

  async #occupySlot(): Promise<void> {
    this.#free--
    for (let read = this.#next(); read !== undefined; read = this.#next()) {
      await read()
      await this.#budget.nextTurn()
    }
    this.#free++
  }
}
