/** Creates the jobs of one queue, and verifies that each runs once, intact and not early, and is then confirmed. */
import { until } from '../../test/support/until.ts'
import type { Job, WorkerListener } from './job-queue.ts'

/** What has happened since the previous report. */
export interface Report {
  /** From the first call of the handler to the last confirmation. */
  readonly jobsPerSecond: number
  /** From the due time to the call of the handler, for each delayed job. */
  readonly latenessMs: readonly number[]
}

const dayMs = 86_400_000
const timeoutMs = 120_000

/** Makes the JSON of a job about 100 bytes long. */
const textOf = (id: number) => String(id).padEnd(64, 'x')
const emptyPeriod = () => ({ startMs: 0, endMs: 0, confirmed: 0, latenessMs: [] as number[] })

export class Ledger implements WorkerListener {
  /** The number of jobs that are not due during the benchmark. */
  distantJobs = 0
  readonly #open = new Map<number, 'added' | 'started'>()
  #nextId = 0
  #period = emptyPeriod()
  #failure: Error | null = null

  /** A job that `report` waits for. */
  job(dueMs = 0): Job {
    const id = this.#nextId++
    this.#open.set(id, 'added')
    return { id, dueMs, text: textOf(id) }
  }

  /** A job that is due at a random time tomorrow. */
  distantJob(): Job {
    const id = this.#nextId++
    this.distantJobs++
    return { id, dueMs: Date.now() + Math.floor(dayMs * (1 + Math.random())), text: textOf(id) }
  }

  started({ id, dueMs, text }: Job): void {
    const lateMs = Date.now() - dueMs
    if (lateMs < 0) this.failed(`job ${id} ran ${-lateMs} ms early`)
    if (this.#open.get(id) !== 'added') this.failed(`job ${id} ran twice, or was never added`)
    if (text !== textOf(id)) this.failed(`job ${id} is damaged`)
    this.#open.set(id, 'started')
    this.#period.startMs ||= performance.now()
    if (dueMs > 0) this.#period.latenessMs.push(lateMs)
  }

  confirmed({ id }: Job): void {
    if (this.#open.get(id) !== 'started') this.failed(`job ${id} was confirmed without running`)
    this.#open.delete(id)
    this.#period.confirmed++
    if (this.#open.size === 0) this.#period.endMs = performance.now()
  }

  failed(error: unknown): void {
    this.#failure ??= error instanceof Error ? error : new Error(String(error))
  }

  /** Waits for the confirmation of all jobs. @throws the first violation */
  async report(): Promise<Report> {
    const isOver = () => this.#open.size === 0 || this.#failure !== null
    await until(() => `the last ${this.#open.size} jobs are confirmed`, isOver, timeoutMs)
    if (this.#failure !== null) throw this.#failure
    const { startMs, endMs, confirmed, latenessMs } = this.#period
    this.#period = emptyPeriod()
    return { jobsPerSecond: (confirmed * 1000) / (endMs - startMs), latenessMs }
  }
}
