/** Job queues compared with BullMQ. docs/performance.md describes the method. */
import {
  type Benchmark,
  type Options,
  oneByOne,
  type Sample,
  type Samples,
  type Scenario,
} from '../benchmark.ts'
import { inTurns } from '../turns.ts'
import { defaultBullmq, syncedBullmq } from './bullmq.ts'
import type { QueueServer } from './job-queue.ts'
import { lograftOf } from './lograft.ts'
import { addOneByOne, becomeDueInOrder, becomeDueShuffled, drainBacklog, shareSlowJobs } from './workloads.ts'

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

export const queues: Benchmark<Scenario & { readonly measure: Measure }> = {
  summary: 'job queues compared with BullMQ: rates and lateness',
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
  ],
  run: oneByOne(({ measure }, options) => measure(options, options.quick ? 0.01 : 1)),
}
