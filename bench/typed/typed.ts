/** The typed client compared with the same work by hand, and with other Node clients. Each turn runs in a new process. */
import { execFile } from 'node:child_process'
import { resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import type { Benchmark, Sample, Scenario } from '../benchmark.ts'
import { otherBuild } from '../builds.ts'
import { connectTo, startLograft } from '../clusters.ts'
import { inTurns } from '../turns.ts'
import type { Turn } from './turn.ts'

type Task = Scenario & Pick<Turn, 'verb' | 'format'>
type Contestant = { readonly name: string } & Pick<Turn, 'library' | 'checkout'>

const program = fileURLToPath(new URL('./worker.ts', import.meta.url))
const checkout = fileURLToPath(new URL('../..', import.meta.url))
const recordCount = 300_000

function taskOf(verb: Turn['verb'], format: Turn['format'], ratio: number): Task {
  const metric = 'CPU µs/record'
  return {
    name: `${verb}-${format.toLowerCase()}`,
    title: `${verb}, ${format}`,
    verb,
    format,
    targets: [
      { kind: 'aim', metric, ratio, peer: 'by hand' },
      { kind: 'aim', metric, ratio: 1, peer: 'kafkajs' },
      { kind: 'aim', metric, ratio: 1, peer: '@platformatic/kafka' },
    ],
  }
}

export const typed: Benchmark<Task> = {
  summary: 'JSON and Avro in the typed client, by hand, and in kafkajs and @platformatic/kafka',
  flags: ['build', 'node', 'rounds'],
  scenarios: [
    taskOf('send', 'JSON', 1.25),
    taskOf('loop', 'JSON', 1.25),
    taskOf('send', 'Avro', 1.4),
    taskOf('loop', 'Avro', 2.2),
  ],
  async *run(tasks, options) {
    const { build, node = process.execPath, quick } = options
    const contestants: Contestant[] = [
      { name: 'lograft', library: 'typed', checkout },
      ...(['by hand', 'kafkajs', '@platformatic/kafka'] as const).map((name) => ({
        name,
        library: name,
        checkout,
      })),
      ...(build === undefined
        ? []
        : [{ name: otherBuild, library: 'typed', checkout: resolve(build) } as const]),
    ]
    // Only the clients are measured, so `--node` applies to them.
    const settings = { 'group.initial.rebalance.delay.ms': 0 }
    const cluster = await startLograft(
      1,
      { ...options, node: undefined },
      undefined,
      settings,
      undefined,
      true,
    )
    const place = { bootstrap: cluster.bootstrap, registry: cluster.node(1).http ?? '' }
    const count = quick ? 5000 : recordCount
    const inWorker = async (turn: Omit<Turn, keyof typeof place | 'count'>): Promise<Sample> => {
      const args = [program, JSON.stringify({ ...turn, ...place, count })]
      return JSON.parse((await promisify(execFile)(node, args, { timeout: 600_000 })).stdout) as Sample
    }
    for (const task of tasks) {
      const { name: topic, verb, format } = task
      {
        await using client = connectTo(cluster)
        await client.admin().createTopics([{ name: topic, partitions: 4 }])
      }
      if (verb === 'loop') await inWorker({ library: 'typed', checkout, verb: 'send', format, topic })
      const schedule = { rounds: 3, warmsUp: false, ...options }
      yield [task, await inTurns(contestants, schedule, (one) => inWorker({ ...one, verb, format, topic }))]
    }
    await cluster.close()
  },
}
