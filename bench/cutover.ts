/** Measures the final run of `lograft migrate` on a partition that only the target has compacted. */
import { execFile } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { Client } from '../client/client.ts'
import { environment } from '../test/support/processes.ts'
import { type Benchmark, type Options, oneByOne, type Sample, type Scenario } from './benchmark.ts'
import { quietLogger, startLograft } from './clusters.ts'
import { executable } from './lograft-bench.ts'
import { inTurns } from './turns.ts'

interface Keys extends Scenario {
  readonly keys: number
}

const topic = 'table'
const recordsPerSend = 10_000
const pollMs = 1000
const patienceMs = 1_800_000
/** Makes a process print its resource usage as its last line. */
const usageHook = `data:text/javascript,process.on('exit', () => console.log(JSON.stringify(process.resourceUsage())))`

export const cutover: Benchmark<Keys> = {
  summary: 'the final run of a migration, which compares a compacted partition',
  flags: ['node', 'rounds'],
  scenarios: [
    { name: 'million', title: '1 million keys', keys: 1_000_000 },
    { name: 'ten-million', title: '10 million keys', keys: 10_000_000 },
  ],
  run: oneByOne(async (scenario, options) => {
    const keys = options.quick ? recordsPerSend : scenario.keys
    const source = await startLograft(1, options, executable, { 'log.cleaner.enable': 'false' })
    try {
      await fill(source.bootstrap, keys)
      return await inTurns([{ name: 'lograft' }], { rounds: 1, warmsUp: false, ...options }, () =>
        turn(source.bootstrap, keys, options),
      )
    } finally {
      await source.close()
    }
  }),
}

/** Writes all keys, and then all keys again, so that the two records of a key are as far apart as possible. */
async function fill(bootstrap: string, keys: number): Promise<void> {
  await using client = new Client({ bootstrap, logger: quietLogger })
  await client
    .admin()
    .createTopics([{ name: topic, partitions: 1, configs: { 'cleanup.policy': 'compact' } }])
  const producer = client.producer()
  for (let sent = 0; sent < 2 * keys; sent += recordsPerSend) {
    const value = sent < keys ? 'old' : 'new'
    await producer.sendAll(
      Array.from({ length: recordsPerSend }, (_, at) => ({ topic, key: String((sent + at) % keys), value })),
    )
  }
}

async function turn(source: string, keys: number, options: Options): Promise<Sample> {
  // The long lag holds compaction back until all records are copied.
  const settings = {
    'log.cleaner.min.compaction.lag.ms': String(patienceMs),
    'log.cleaner.backoff.ms': '500',
  }
  const target = await startLograft(1, options, executable, settings)
  try {
    await migrate(source, target.bootstrap, options)
    await compact(target.bootstrap, keys)
    return await migrate(source, target.bootstrap, options)
  } finally {
    await target.close()
  }
}

async function compact(bootstrap: string, keys: number): Promise<void> {
  await using client = new Client({ bootstrap, logger: quietLogger })
  await client
    .admin()
    .alterConfigs(
      { type: 'topic', name: topic },
      { 'min.compaction.lag.ms': 0, 'max.compaction.lag.ms': 1000 },
    )
  for (let waitedMs = 0; waitedMs < patienceMs; waitedMs += pollMs) {
    await sleep(pollMs)
    await using consumer = client.consumer({ assignments: [{ topic, partition: 0 }], from: 'beginning' })
    const first = await consumer[Symbol.asyncIterator]().next()
    if (first.done !== true && first.value.offset === keys) return
  }
  throw new Error('the target has not compacted the topic')
}

async function migrate(
  source: string,
  target: string,
  { node = process.execPath }: Options,
): Promise<Sample> {
  const args = ['--import', usageHook, executable, 'migrate', '--source', source, '--bootstrap', target]
  const { stdout } = await promisify(execFile)(node, args, { env: environment(), timeout: patienceMs })
  const usage = JSON.parse(stdout.trim().split('\n').at(-1) ?? '') as NodeJS.ResourceUsage
  return { 'CPU s': (usage.userCPUTime + usage.systemCPUTime) / 1e6, 'peak MB': usage.maxRSS / 1024 }
}
