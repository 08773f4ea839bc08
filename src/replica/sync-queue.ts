/**
 * Runs the disk syncs of a broker's logs and Raft votes in request order, with limited concurrency. More concurrent
 * syncs would not make the disk faster, and would fill the thread pool, which reads need too.
 */
import { Deque } from '../base/deque.ts'
import type { Clock } from '../io/world.ts'

export interface SyncTask {
  /** Runs one sync. It handles its own faults: a rejection is a bug and ends the process. */
  sync(): Promise<void>
}

interface Request {
  readonly task: SyncTask
  readonly sinceMs: number
}

export class SyncQueue {
  readonly #inFlightMax: number
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #waiting = new Deque<Request>()
  #inFlight = 0

  constructor(inFlightMax: number, clock: Pick<Clock, 'monotonic'>) {
    this.#inFlightMax = inFlightMax
    this.#clock = clock
  }

  /** For how long the next task has been waiting; 0 when none is. */
  get delayMs(): number {
    const next = this.#waiting.first
    return next === undefined ? 0 : this.#clock.monotonic() - next.sinceMs
  }

  /**
   * Queues a task. It may be queued again only after its `sync` was called, so the queue is never longer than the
   * number of tasks.
   */
  request(task: SyncTask): void {
    this.#waiting.push({ task, sinceMs: this.#clock.monotonic() })
    this.#startNext()
  }

  #startNext(): void {
    while (this.#inFlight < this.#inFlightMax && this.#waiting.size > 0) {
      const { task } = this.#waiting.shift() as Request
      this.#inFlight++
      void task.sync().finally(() => {
        this.#inFlight--
        this.#startNext()
      })
    }
  }
}
