/** BullMQ, on a Redis that the benchmark starts. */
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { notInstalled, toolsDirectory } from '../../test/install/cache.ts'
import { freePort } from '../../test/support/ports.ts'
import { nextLine, spawnServer, stop } from '../../test/support/processes.ts'
import type { Job, JobQueue, QueueProduct, QueueServer } from './job-queue.ts'

/** The used part of BullMQ, whose own types `npm ci` does not install. */
interface Library {
  Queue: new (name: string, options: object) => Queue
  Worker: new (name: string, handler: (job: { data: Job }) => Promise<void>, options: object) => Worker
}

interface Queue {
  add(name: string, data: Job, options: object): Promise<unknown>
  addBulk(jobs: { name: string; data: Job; opts: object }[]): Promise<unknown>
  getJobCountByTypes(...types: string[]): Promise<number>
  waitUntilReady(): Promise<unknown>
  close(): Promise<void>
}

interface Worker {
  on(event: 'completed', listener: (job: { data: Job }) => void): this
  on(event: 'error', listener: (error: Error) => void): this
  close(): Promise<void>
}

const host = '127.0.0.1'
const installation = join(toolsDirectory, 'bullmq/installed-from')

export const bullmqSkip = !existsSync(installation) && notInstalled('BullMQ and Redis')

export const syncedBullmq: QueueProduct = {
  name: 'BullMQ, synced',
  // The append-only file makes snapshots unnecessary, and they would take CPU time from BullMQ.
  start: () => startRedis(['--appendonly', 'yes', '--appendfsync', 'always', '--save', '']),
}

export const defaultBullmq: QueueProduct = { name: 'BullMQ, defaults', start: () => startRedis([]) }

async function startRedis(flags: readonly string[]): Promise<QueueServer> {
  if (bullmqSkip !== false) throw new Error(bullmqSkip)
  const port = await freePort()
  const directory = mkdtempSync(join(tmpdir(), 'redis-'))
  const server = spawnServer([
    'redis-server',
    '--bind',
    host,
    '--port',
    `${port}`,
    '--dir',
    directory,
    ...flags,
  ])
  if ((await nextLine(server, /Ready to accept connections/, 30_000)) === null)
    throw new Error('redis-server ended before it was ready')
  return {
    createQueue: (name) => createQueue(name, port),
    async [Symbol.asyncDispose]() {
      // Unlike SIGKILL, SIGTERM also ends a child that is rewriting the append-only file.
      await stop(server.child)
      rmSync(directory, { recursive: true })
    },
  }
}

async function createQueue(name: string, port: number): Promise<JobQueue> {
  const library = createRequire(installation)('bullmq') as Library
  const connection = { host, port }
  const queue = new library.Queue(name, { connection, defaultJobOptions: { removeOnComplete: true } })
  await queue.waitUntilReady()
  const workers: Worker[] = []
  return {
    add: (job) => queue.add('job', job, optionsOf(job)),
    addBulk: (jobs) => queue.addBulk(jobs.map((data) => ({ name: 'job', data, opts: optionsOf(data) }))),
    startWorker(concurrency, listener) {
      const worker = new library.Worker(name, async ({ data }) => listener.started(data), {
        connection,
        concurrency,
      })
        .on('completed', ({ data }) => listener.confirmed(data))
        .on('error', (error) => listener.failed(error))
      workers.push(worker)
    },
    countUnfinished: () => queue.getJobCountByTypes('waiting', 'delayed', 'active'),
    async close() {
      await Promise.all(workers.map((worker) => worker.close()))
      await queue.close()
    },
  }
}

/** A job is due at its timestamp plus its delay. BullMQ's own timestamp would be later, and count as lateness. */
function optionsOf({ dueMs }: Job): object {
  if (dueMs === 0) return {}
  const timestamp = Date.now()
  return { timestamp, delay: Math.max(0, dueMs - timestamp) }
}
