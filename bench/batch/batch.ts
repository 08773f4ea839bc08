/** The cost of one produced batch, in counts that repeat on a busy machine. */
import { spawnSync } from 'node:child_process'
import { startProcessCluster } from '../../test/support/process-cluster.ts'
import { type Benchmark, type Options, oneByOne, type Sample, type Scenario } from '../benchmark.ts'
import { type Build, buildsOf } from '../builds.ts'
import { createTopic, leadersOf } from '../clusters.ts'
import {
  allocatedBytesOf,
  callgrindCommand,
  callgrindEnvironment,
  countInstructions,
  startCounting,
} from './counters.ts'
import { openReplay } from './replay.ts'

interface Count extends Scenario {
  readonly brokers: 1 | 3
  readonly counts: 'allocations' | 'instructions'
}

const topic = 'batch'
const partitions = 100
/** A turn has 128 MiB, and so the same number of checkpoints of the write-ahead log each time. */
const fullBatches = { warmUp: 65_536, turn: 8192 }
const quickBatches = { warmUp: 200, turn: 200 }
const probe = new URL('./probe.js', import.meta.url).href

export const batch: Benchmark<Count> = {
  summary:
    'allocations and instructions for a batch of 16 kB, which repeat on a busy machine; instructions need valgrind',
  flags: ['build', 'node', 'node-flag', 'rounds'],
  usesImageNode: true,
  scenarios: [
    { name: 'allocations', title: 'allocations, one broker', brokers: 1, counts: 'allocations' },
    { name: 'allocations-3', title: 'allocations, three replicas', brokers: 3, counts: 'allocations' },
    { name: 'instructions', title: 'instructions, one broker', brokers: 1, counts: 'instructions' },
    {
      name: 'instructions-3',
      title: 'instructions, three replicas',
      brokers: 3,
      counts: 'instructions',
      isOptional: true,
    },
  ],
  // Counts do not drift with the machine, so the builds need not take turns.
  run: oneByOne(async (scenario, options) => {
    const samples: Record<string, Sample[]> = {}
    for (const build of buildsOf(options)) samples[build.name] = await measure(scenario, build, options)
    return samples
  }),
}

async function measure(
  { brokers, counts }: Count,
  { executable }: Build,
  options: Options,
): Promise<Sample[]> {
  const { node = process.execPath, quick, rounds = 3 } = options
  const usesValgrind = counts === 'instructions'
  if (usesValgrind && spawnSync('valgrind', ['--version']).status !== 0)
    throw new Error('counting instructions needs valgrind: install it, or pass --only allocations')
  const cluster = await startProcessCluster({
    count: brokers,
    executable,
    node,
    nodeFlags: ['--import', probe, ...(options['node-flag'] ?? [])],
    readyWithinMs: 600_000,
    ...(usesValgrind && { prefix: callgrindCommand(), env: callgrindEnvironment }),
  })
  try {
    const { bootstrap, pids } = cluster
    const batches = quick ? quickBatches : fullBatches
    await createTopic(cluster, topic, partitions)
    using replay = await openReplay(bootstrap, topic, await leadersOf(cluster, topic))
    // The first reading slows the brokers' clocks.
    await allocatedBytesOf(pids)
    await replay.send(batches.warmUp)
    if (usesValgrind) await startCounting(pids)
    const turn = usesValgrind ? instructionsTurn : allocationsTurn
    const samples: Sample[] = []
    while (samples.length < (quick ? 1 : rounds))
      samples.push(await turn(pids, batches.turn, () => replay.send(batches.turn)))
    return samples
  } finally {
    await cluster.close()
  }
}

async function allocationsTurn(
  pids: readonly number[],
  batches: number,
  send: () => Promise<void>,
): Promise<Sample> {
  const before = await allocatedBytesOf(pids)
  await send()
  return { 'heap bytes/batch': ((await allocatedBytesOf(pids)) - before) / batches }
}

async function instructionsTurn(
  pids: readonly number[],
  batches: number,
  send: () => Promise<void>,
): Promise<Sample> {
  const { eventLoop, otherThreads } = await countInstructions(pids, send)
  return {
    'event loop, instructions/batch': eventLoop / batches,
    'instructions/batch on other threads': otherThreads / batches,
  }
}
