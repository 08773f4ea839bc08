/** `npm run soak`: three broker processes under steady work for hours. See docs/internals/testing.md#leaks. */

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { inspect } from 'node:util'
import { callHttp } from '../slopes/operations.ts'
import { argumentsOf, exitWithUsage } from '../support/arguments.ts'
import type { BrokerProcess } from '../support/broker-process.ts'
import { bundledExecutable } from '../support/build.ts'
import { demotionsOf } from '../support/demotions.ts'
import { kafkaJars } from '../support/java.ts'
import { ProcessCluster } from '../support/process-cluster.ts'
import { spawnServer } from '../support/processes.ts'
import { until } from '../support/until.ts'
import { chartOf } from './chart.ts'
import {
  type History,
  judgedMinutesMin,
  type ProcessSample,
  type Sample,
  sampleProcess,
  verdictOn,
} from './samples.ts'
import { Workload } from './workload.ts'

const usage = `
Usage: npm run soak -- [--minutes N] [--busy N] [--out DIR]

  --minutes N  how long to run; 120 by default
  --busy N     how many busy loops compete for the CPU; none by default
  --out DIR    where to write soak.json and soak.svg; build/soak by default

It needs kcat, Java and Kafka's jars (npm run test:install).`
const flags = argumentsOf(usage, {
  minutes: { type: 'string', default: '120' },
  busy: { type: 'string', default: '0' },
  out: { type: 'string', default: 'build/soak' },
})
const minutes = Number(flags.minutes)
if (!(minutes >= 1 && minutes <= 100_000)) exitWithUsage('--minutes must be from 1 to 100000', usage)
if (!/^\d\d?$/.test(flags.busy)) exitWithUsage('--busy must be from 0 to 99', usage)
if (kafkaJars.skip !== false) exitWithUsage(kafkaJars.skip, usage)
mkdirSync(flags.out, { recursive: true })

const print = (line: string): void => void process.stdout.write(`${line}\n`)
const store = mkdtempSync(join(tmpdir(), 'lograft-soak-'))
const expiryMs = 300_000
const cluster = new ProcessCluster({
  count: 3,
  http: true,
  readyWithinMs: 120_000,
  executable: bundledExecutable(),
  nodeFlags: [
    '--max-old-space-size=512',
    '--expose-gc',
    // V8's code statistics leave out much of what its compilers keep, which would count as growth for hours.
    '--no-opt',
    '--no-maglev',
    '--no-sparkplug',
    `--import=${import.meta.resolve('./broker-probe.ts')}`,
  ],
  settings: {
    'log.retention.ms': expiryMs,
    'log.retention.check.interval.ms': 30_000,
    'producer.id.expiration.ms': expiryMs,
    'transactional.id.expiration.ms': expiryMs,
    'offsets.retention.minutes': expiryMs / 60_000,
    'offsets.retention.check.interval.ms': 30_000,
    'auto.leader.rebalance.enable': false,
    'remote.log.storage.system.enable': true,
    'lograft.remote.delete.delay.ms': 60_000,
    'lograft.remote.url': pathToFileURL(store).href,
  },
})

function checkNotDemoted(brokers: readonly BrokerProcess[]): void {
  const demotions = demotionsOf(brokers)
  if (demotions.length > 0) throw new Error(demotions.join('\n'))
}

async function sampleBroker(broker: BrokerProcess, minute: number): Promise<Sample> {
  if (!broker.isRunning) throw new Error(`broker ${broker.id} has died:\n${broker.tail()}`)
  const logged = () => broker.events.find(({ event }) => event === 'soak.sample')
  process.kill(broker.pid, 'SIGURG')
  await until(`broker ${broker.id} reports its usage`, () => logged() !== undefined, 120_000)
  const sample = logged()?.sample as ProcessSample
  checkNotDemoted([broker])
  // The events would count as growth of this process, which is the client.
  broker.events.length = 0
  const metrics = await callHttp('GET', `${broker.http}/metrics`)
  const sumOf = (series: RegExp) => [...metrics.matchAll(series)].reduce((sum, [, n]) => sum + Number(n), 0)
  // Under this light load, the caches take many hours to fill their shares.
  const cached = sumOf(/^lograft_memory_bytes\{use="(?:free_buffers|tiered_downloads)"\} (\d+)/gm)
  const requests = sumOf(/^lograft_request_duration_seconds_count\S* (\d+)/gm)
  return { ...sample, buffers: sample.buffers - cached, minute, requests }
}

async function record(): Promise<History> {
  const history: History = {}
  const count = Math.min(120, Math.max(8, Math.round(minutes)))
  const startMs = performance.now()
  for (let n = 1; n <= count; n++) {
    const minute = (n * minutes) / count
    await sleep(Math.max(0, startMs + minute * 60_000 - performance.now()))
    const samples = await Promise.all(cluster.nodes.map((broker) => sampleBroker(broker, minute)))
    const requests = samples.reduce((sum, sample) => sum + sample.requests, 0)
    samples.push({ ...sampleProcess(null), minute, requests })
    samples.forEach((sample, at) => {
      const name = at < cluster.nodes.length ? `broker ${at + 1}` : 'client'
      history[name] = [...(history[name] ?? []), sample]
    })
    print(
      `minute ${minute.toFixed(1)}: ${requests} requests, heaps of ${samples.map(({ heap }) => (heap / 1e6).toFixed(2)).join(', ')} MB`,
    )
    writeFileSync(join(flags.out, 'soak.json'), JSON.stringify(history))
    writeFileSync(join(flags.out, 'soak.svg'), chartOf(history))
  }
  return history
}

async function soak(workload: Workload): Promise<void> {
  await workload.start()
  const busyLoop = `while (process.ppid === ${process.pid}) for (let n = 0; n < 1e8; n++);`
  for (let loop = 0; loop < Number(flags.busy); loop++) spawnServer([process.execPath, '--eval', busyLoop])
  const verdicts = Object.entries(await record()).map(([name, samples]) => ({ name, ...verdictOn(samples) }))
  print('Growth per hour in the second half, in bytes and counts:')
  for (const { name, hourly, heapPerRequest } of verdicts)
    print(`  ${name}: ${JSON.stringify(hourly)}; ${heapPerRequest.toFixed(2)} bytes of heap per request`)
  if (minutes < judgedMinutesMin) print(`Growth is not judged in less than ${judgedMinutesMin} minutes.`)
  await workload.finish()
  print(`Steps: ${JSON.stringify(workload.steps)}`)
  print(`Each library has read all records: ${JSON.stringify(workload.ledger.written)}`)
  checkNotDemoted(cluster.nodes)
  print('No broker was demoted.')
  const problems = verdicts.flatMap(({ name, problems }) => problems.map((problem) => `${name}: ${problem}`))
  problems.push(...workload.failures)
  if (problems.length > 0) throw new Error(problems.join('\n'))
}

let workload: Workload | undefined
try {
  await cluster.launch()
  await new Promise((resolve, reject) => {
    for (const signal of ['SIGINT', 'SIGTERM'])
      process.once(signal, () => reject(new Error(`ended by ${signal}`)))
    process.on('unhandledRejection', reject)
    workload = new Workload(cluster, reject)
    soak(workload).then(resolve, reject)
  })
} catch (error) {
  print(inspect(error))
  process.exitCode = 1
}
for (const { id, counts } of cluster.nodes)
  print(`Events of broker ${id}: ${JSON.stringify(Object.fromEntries(counts))}`)
await workload?.close()
await cluster.close()
rmSync(store, { recursive: true, force: true })
// The consumer of the kafkajs adapter would keep reconnecting.
process.exit()
