/** The producer and the worker of one new queue, with the steps that the workloads are made of. */
import { randomUUID } from 'node:crypto'
import type { Job, JobQueue, QueueServer } from './job-queue.ts'
import { Ledger, type Report } from './ledger.ts'

export const concurrency = 100

export class Application implements AsyncDisposable {
  readonly ledger = new Ledger()
  readonly queue: JobQueue

  constructor(queue: JobQueue) {
    this.queue = queue
  }

  /** Without a worker. */
  static async create(server: QueueServer): Promise<Application> {
    return new Application(await server.createQueue(randomUUID()))
  }

  /** With a worker that has completed a first job. */
  static async start(server: QueueServer): Promise<Application> {
    const application = await Application.create(server)
    application.startWorker()
    await application.runReady(1)
    return application
  }

  startWorker(): void {
    this.queue.startWorker(concurrency, this.ledger)
  }

  /** Keeps two calls in flight, so that client and server work at the same time. */
  addInBulk(count: number, jobAt: (index: number) => Job, bulkSize = 1000): Promise<void> {
    return repeat(Math.ceil(count / bulkSize), 2, (bulk) => {
      const first = bulk * bulkSize
      const length = Math.min(bulkSize, count - first)
      return this.queue.addBulk(Array.from({ length }, (_, index) => jobAt(first + index)))
    })
  }

  async runReady(count: number): Promise<Report> {
    await this.addInBulk(count, () => this.ledger.job())
    return this.ledger.report()
  }

  /** Waits for the open jobs. @throws unless the server is then left with as many jobs as are not due */
  async finish(): Promise<Report> {
    const report = await this.ledger.report()
    const [found, expected] = [await this.queue.countUnfinished(), this.ledger.distantJobs]
    if (found !== expected) throw new Error(`the server has ${found} unfinished jobs instead of ${expected}`)
    return report
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.queue.close()
  }
}

export async function repeat(
  count: number,
  inFlight: number,
  call: (index: number) => Promise<unknown>,
): Promise<void> {
  let next = 0
  const caller = async () => {
    while (next < count) await call(next++)
  }
  await Promise.all(Array.from({ length: inFlight }, caller))
}
