/**
 * Runs the disk syncs of a broker's logs and Raft votes in request order, with limited concurrency. More concurrent
 * syncs would not make the disk faster, and would fill the thread pool, which reads need too.
 *
 * New replicas queue thousands of first syncs at once. These leave one slot, and with it one thread of the pool, to the
 * replicas that already serve clients and to the write-ahead log.
 */
import { Deque } from '../base/deque.ts'
import type { Clock } from '../io/world.ts'

/** The longest round, in tasks. It bounds the wait for a round's end while the queue never drains. */
export const roundTasksMax = 32

export interface SyncTask {
  /** Whether the sync creates the files of a new replica. */
  readonly isFirst?: boolean
  /** Runs one sync. It handles its own faults: a rejection is a bug and ends the process. */
  sync(): Promise<void>
}

interface Request {
  readonly task: SyncTask
  readonly sinceMs: number
}

interface Lane {
  readonly waiting: Deque<Request>
  inFlight: number
}

const waitingSinceMs = ({ waiting }: Lane): number => waiting.first?.sinceMs ?? Infinity

interface Round {
  /** How many tasks still have to start. It never exceeds the number of waiting tasks. */
  tasksLeft: number
  readonly waiters: (() => void)[]
}

export class SyncQueue {
  readonly #inFlightMax: number
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #firstSyncs: Lane = { waiting: new Deque(), inFlight: 0 }
  readonly #laterSyncs: Lane = { waiting: new Deque(), inFlight: 0 }
  #round: Round | null = null

  constructor(inFlightMax: number, clock: Pick<Clock, 'monotonic'>) {
    this.#inFlightMax = inFlightMax
    this.#clock = clock
  }

  /** For how long the oldest task has been waiting; 0 when none is. */
  get delayMs(): number {
    const sinceMs = Math.min(waitingSinceMs(this.#firstSyncs), waitingSinceMs(this.#laterSyncs))
    return sinceMs === Infinity ? 0 : this.#clock.monotonic() - sinceMs
  }

  /**
   * Queues a task. It may be queued again only after its `sync` was called, so the queue is never longer than the
   * number of tasks.
   */
  request(task: SyncTask): void {
    const lane = task.isFirst === true ? this.#firstSyncs : this.#laterSyncs
    lane.waiting.push({ task, sinceMs: this.#clock.monotonic() })
    this.#startNext()
  }

  /**
   * Gathers the callers that can share a further sync after their tasks. The first caller begins a round, which ends when
   * as many tasks have started as are waiting at that moment. With an empty queue, nobody waits.
   */
  whenRoundEnds(): Promise<void> {
    const waiting = this.#firstSyncs.waiting.size + this.#laterSyncs.waiting.size
    if (waiting === 0) return Promise.resolve()
    this.#round ??= { tasksLeft: Math.min(waiting, roundTasksMax), waiters: [] }
    const { waiters } = this.#round
    return new Promise((resolve) => waiters.push(resolve))
  }

  #advanceRound(): void {
    if (this.#round === null || --this.#round.tasksLeft > 0) return
    for (const resolve of this.#round.waiters) resolve()
    this.#round = null
  }

  #nextLane(): Lane {
    const first = this.#firstSyncs
    const hasSlot = first.inFlight < Math.max(1, this.#inFlightMax - 1)
    return hasSlot && waitingSinceMs(first) <= waitingSinceMs(this.#laterSyncs) ? first : this.#laterSyncs
  }

  #startNext(): void {
    while (this.#firstSyncs.inFlight + this.#laterSyncs.inFlight < this.#inFlightMax) {
      const lane = this.#nextLane()
      const task = lane.waiting.shift()?.task
      if (task === undefined) return
      lane.inFlight++
      this.#advanceRound()
      void task.sync().finally(() => {
        lane.inFlight--
        this.#startNext()
      })
    }
  }
}
