/** What the workloads need of a product. */
import type { Contestant } from '../turns.ts'

/** Both products carry a job as JSON. */
export interface Job {
  readonly id: number
  /** Epoch milliseconds; 0 for a job that is ready at once. */
  readonly dueMs: number
  readonly text: string
}

export interface WorkerListener {
  /** The handler. It ends with its promise, if it returns one. */
  started(job: Job): void | Promise<void>
  /** The server has confirmed the completion. */
  confirmed(job: Job): void
  failed(error: unknown): void
}

export interface JobQueue {
  add(job: Job): Promise<unknown>
  addBulk(jobs: readonly Job[]): Promise<unknown>
  /** Each call starts a further worker, with connections of its own. */
  startWorker(concurrency: number, listener: WorkerListener): void
  /** Asks the server. */
  countUnfinished(): Promise<number>
  close(): Promise<void>
}

export interface QueueServer extends AsyncDisposable {
  /** @param partitions for products that have them; 1 by default */
  createQueue(name: string, partitions?: number): Promise<JobQueue>
}

export interface QueueProduct extends Contestant {
  start(): Promise<QueueServer>
}
