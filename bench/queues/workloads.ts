/** One turn of each scenario. `scale` is 1, or a small fraction with `--quick`. */
import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { percentile } from '../../test/nemesis/downtime.ts'
import { randomFor } from '../../test/support/random.ts'
import type { Sample } from '../benchmark.ts'
import { Application, concurrency, repeat } from './application.ts'
import type { QueueServer, WorkerListener } from './job-queue.ts'
import type { Report } from './ledger.ts'

const readyJobs = 20_000
const slowJobs = 3000
/** One becomes due in each millisecond. */
const dueJobs = 2000

export async function drainBacklog(server: QueueServer, scale: number): Promise<Sample> {
  await using application = await Application.create(server)
  await application.addInBulk(readyJobs * scale, () => application.ledger.job())
  application.startWorker()
  return { 'jobs/s': (await application.finish()).jobsPerSecond }
}

export async function addOneByOne(server: QueueServer, scale: number): Promise<Sample> {
  await using application = await Application.start(server)
  await repeat(readyJobs * scale, concurrency, () => application.queue.add(application.ledger.job()))
  return { 'jobs/s': (await application.finish()).jobsPerSecond }
}

/**
 * Three workers on three partitions, with handlers that wait. The jobs are added in one bulk, which a producer
 * puts into few partitions, so the rate depends on whether every worker gets jobs all the same.
 */
export async function shareSlowJobs(server: QueueServer, scale: number): Promise<Sample> {
  const [workers, handlers, handlerMs] = [3, 10, 50]
  await using application = new Application(await server.createQueue(randomUUID(), workers))
  const { ledger, queue } = application
  const listener: WorkerListener = {
    started(job) {
      ledger.started(job)
      return sleep(handlerMs)
    },
    confirmed: (job) => ledger.confirmed(job),
    failed: (error) => ledger.failed(error),
  }
  for (let n = 0; n < workers; n++) queue.startWorker(handlers, listener)
  await application.runReady(1)
  await application.addInBulk(slowJobs * scale, () => ledger.job(), slowJobs)
  const { jobsPerSecond } = await application.finish()
  return {
    'jobs/s': jobsPerSecond,
    'handlers busy, %': (jobsPerSecond * handlerMs) / (10 * workers * handlers),
  }
}

const latenessOf = ({ latenessMs }: Report): Sample => ({
  'late, p50 ms': percentile(latenessMs, 50),
  'late, p99 ms': percentile(latenessMs, 99),
})

/** Jobs are added on a fixed schedule, each with the same delay. */
export async function becomeDueInOrder(server: QueueServer, scale: number): Promise<Sample> {
  await using application = await Application.start(server)
  const [startMs, delayMs] = [Date.now(), 500]
  await repeat(dueJobs * scale, concurrency, async (index) => {
    await sleep(Math.max(0, startMs + index - Date.now()))
    await application.queue.add(application.ledger.job(startMs + index + delayMs))
  })
  return latenessOf(await application.finish())
}

/** The due jobs lie at random places among distant ones, so that consecutive jobs come from different batches. */
export async function becomeDueShuffled(
  server: QueueServer,
  scale: number,
  among: number,
  attempt = 1,
): Promise<Sample> {
  await using application = await Application.start(server)
  const { ledger } = application
  const [total, bulkSize, random] = [among * scale, 5000, randomFor('due times')]
  const ranks = new Map<number, number>()
  while (ranks.size < dueJobs * scale) {
    const index = random.below(total)
    if (!ranks.has(index)) ranks.set(index, ranks.size)
  }
  // A sample tells how long adding will take, so that all jobs are stored before the first is due.
  const sampleMs = Date.now()
  await application.addInBulk(total / 10, () => ledger.distantJob(), bulkSize)
  const firstDueMs = Date.now() + attempt * (12 * (Date.now() - sampleMs) + 1000)
  const jobOf = (rank: number | undefined) =>
    rank === undefined ? ledger.distantJob() : ledger.job(firstDueMs + rank)
  await application.addInBulk(total, (index) => jobOf(ranks.get(index)), bulkSize)
  const isInTime = Date.now() < firstDueMs
  const report = await application.finish()
  if (isInTime) return latenessOf(report)
  if (attempt === 3) throw new Error('jobs were due before all were added: the machine is too busy')
  return await becomeDueShuffled(server, scale, among, attempt + 1)
}
