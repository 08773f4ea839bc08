/** Job queues compared with BullMQ. docs/performance.md describes the method. */
import {
  type Benchmark,
  type Options,
  oneByOne,
  type Sample,
  type Samples,
  type Scenario,
} from '../benchmark.ts'
import { startLograft } from '../clusters.ts'
import { inTurns } from '../turns.ts'
import { defaultBullmq, syncedBullmq } from './bullmq.ts'
import type { QueueProduct, QueueServer } from './job-queue.ts'
import { byHeader, lograftOf } from './lograft.ts'
import {
  addOneByOne,
  becomeDueInOrder,
  becomeDueShuffled,
  drainBacklog,
  failOver,
  holdBacklog,
  holdWaiting,
  million,
  shareSlowJobs,
} from './workloads.ts'

type Measure = (options: Options, scale: number) => Promise<Samples>

const rounds = 3

/** Each product keeps its server for all rounds. */
function sideBySide(turn: (server: QueueServer, scale: number) => Promise<Sample>): Measure {
  return async (options, scale) => {
    const products = [lograftOf(options), ...(options.alone ? [] : [syncedBullmq, defaultBullmq])]
    const running: { name: string; server: QueueServer }[] = []
    try {
      for (const product of products) running.push({ name: product.name, server: await product.start() })
      return await inTurns(running, { rounds, ...options }, ({ server }) => turn(server, scale))
    } finally {
      for (const { server } of running) await server[Symbol.asyncDispose]()
    }
  }
}

/** For turns that start their own brokers. */
const lograftAlone = (options: Options, turn: (product: QueueProduct) => Promise<Sample>) =>
  inTurns([lograftOf(options)], { rounds, warmsUp: false, ...options }, turn)

async function scatter(product: QueueProduct, scale: number, among: number): Promise<Sample> {
  await using server = await product.start()
  return await becomeDueShuffled(server, scale, among)
}

export const queues: Benchmark<Scenario & { readonly measure: Measure }> = {
  summary: 'job queues compared with BullMQ: rates, lateness, and a million waiting jobs',
  flags: ['alone', 'node-flag', 'rounds'],
  scenarios: [
    { name: 'backlog', title: 'draining a backlog', measure: sideBySide(drainBacklog) },
    { name: 'live', title: 'added one by one while they run', measure: sideBySide(addOneByOne) },
    {
      name: 'workers',
      title: 'three partitions, three workers, handlers of 50 ms',
      measure: sideBySide(shareSlowJobs),
    },
    { name: 'due', title: 'delayed, due in order', measure: sideBySide(becomeDueInOrder) },
    {
      name: 'shuffled',
      title: 'delayed, shuffled among 20,000',
      measure: sideBySide((server, scale) => becomeDueShuffled(server, scale, 20_000)),
    },
    {
      name: 'scattered',
      title: 'delayed, shuffled among a million',
      measure: (options, scale) => lograftAlone(options, (product) => scatter(product, scale, million)),
    },
    {
      name: 'large',
      title: 'delayed, shuffled among 200,000, batches of up to 1 MB',
      measure: (options, scale) =>
        lograftAlone(options, () => scatter(lograftOf(options, byHeader), scale, 200_000)),
    },
    {
      name: 'waiting',
      title: 'a million waiting jobs',
      measure: async (options, scale) => ({
        ...(await lograftAlone(options, (product) => holdWaiting(product, scale))),
        // BullMQ needs about a minute for a turn, so it gets only one.
        ...(!options.alone && { [syncedBullmq.name]: [await holdWaiting(syncedBullmq, scale)] }),
      }),
    },
    {
      name: 'ordinary',
      title: 'a million ordinary jobs, no worker',
      measure: (options, scale) => lograftAlone(options, (product) => holdBacklog(product, scale)),
    },
    {
      name: 'failover',
      title: 'kill -9 of the leader of a million waiting jobs, three brokers',
      measure: (options, scale) =>
        lograftAlone(options, async () => failOver(await startLograft(3, options), scale)),
    },
  ],
  run: oneByOne(({ measure }, options) => measure(options, options.quick ? 0.01 : 1)),
}
