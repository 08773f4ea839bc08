/** All benchmarks, by the name that `npm run bench` takes. */
import { acks } from './acks.ts'
import type { Benchmark } from './benchmark.ts'
import { brokers } from './brokers/brokers.ts'
import { client } from './client/client.ts'
import { cutover } from './cutover.ts'
import { defaults } from './defaults/defaults.ts'
import { everyday } from './everyday/everyday.ts'
import { failover } from './failover.ts'
import { kafkajs } from './kafkajs/kafkajs.ts'
import { tables } from './key-value/tables.ts'
import { restart } from './limits/restart.ts'
import { retention } from './limits/retention.ts'
import { load } from './load.ts'
import { memory } from './memory/memory.ts'
import { micro } from './micro/micro.ts'
import { migrate } from './migrate.ts'
import { neighbors } from './neighbors/neighbors.ts'
import { production } from './production/production.ts'
import { queues } from './queues/queues.ts'
import { scale } from './scale/scale.ts'
import { sick } from './sick/sick.ts'
import { start } from './start.ts'
import { typed } from './typed/typed.ts'

const all = {
  defaults,
  acks,
  production,
  everyday,
  load,
  failover,
  sick,
  neighbors,
  start,
  restart,
  retention,
  memory,
  client,
  typed,
  kafkajs,
  queues,
  tables,
  brokers,
  scale,
  migrate,
  cutover,
  micro,
}

export type BenchmarkName = keyof typeof all

export const benchmarks: Readonly<Record<BenchmarkName, Benchmark>> = all

export const isBenchmarkName = (name: string): name is BenchmarkName => Object.hasOwn(benchmarks, name)
