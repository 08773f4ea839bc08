/** `lograft start --brokers`: what a second core gains, and what each further broker costs. */
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from '../../client/client.ts'
import { demotionEvent } from '../../test/support/demotions.ts'
import { HostProcess } from '../../test/support/host-process.ts'
import { type Benchmark, oneByOne, type Sample, type Scenario } from '../benchmark.ts'
import { reportDemotions } from '../demotions.ts'
import { executable } from '../lograft-bench.ts'
import { type Contestant, inTurns } from '../turns.ts'
import { sendSmallRequests, topic } from './small-requests.ts'

interface Host extends Contestant {
  /** Of the brokers and their supervisor. */
  readonly pids: readonly number[]
  readonly http: string
  readonly leaderPorts: readonly number[]
  readonly peerPorts: readonly number[]
}

interface HostScenario extends Scenario {
  /** The number of brokers of each contestant. */
  readonly counts: readonly number[]
  readonly configs: Readonly<Record<string, string>>
  measure(host: Host, ms: number): Promise<Sample>
}

const partitions = 32
const steadyRate = 2000

export const brokers: Benchmark<HostScenario> = {
  summary: 'several brokers on one host compared with one, on small requests',
  flags: ['rounds'],
  scenarios: [
    { name: 'two', title: 'one record per request', counts: [2, 1], configs: {}, measure: saturate },
    {
      name: 'two-unsynced',
      title: 'the same without syncs',
      counts: [2, 1],
      configs: { 'flush.messages': '9223372036854775807' },
      measure: saturate,
    },
    { name: 'overhead', title: 'the whole host', counts: [1, 2, 4, 8], configs: {}, measure: overhead },
  ],
  run: oneByOne(async (scenario, options) => {
    const directory = mkdtempSync(join(tmpdir(), 'hosts-'))
    const flags = ['--port', 0, '--http-port', 0]
    const processes: HostProcess[] = []
    try {
      const hosts: Host[] = []
      for (const count of scenario.counts) {
        const started = new HostProcess(
          ['--brokers', count, '--data-dir', `${directory}/${count}`, ...flags],
          executable,
        )
        processes.push(started)
        hosts.push(await prepare(started, scenario))
      }
      const turnMs = options.quick ? 200 : 2000
      return await inTurns(hosts, { rounds: 5, ...options }, (host, isWarmUp) =>
        isWarmUp ? saturate(host, 2 * turnMs) : scenario.measure(host, turnMs),
      )
    } finally {
      await Promise.all(processes.map((one) => one.stop('SIGKILL')))
      reportDemotions(
        'lograft',
        processes
          .flatMap((one) => one.events(demotionEvent))
          .map(({ node, msg }) => `broker ${node}: ${msg}`),
      )
      rmSync(directory, { recursive: true })
    }
  }),
}

async function prepare(started: HostProcess, { configs }: HostScenario): Promise<Host> {
  const { bootstrap, http, brokers = [] } = await started.ready()
  await using client = new Client({ bootstrap })
  const admin = client.admin()
  await admin.createTopics([{ name: topic, partitions, configs }])
  const all = Array.from({ length: partitions }, (_, partition) => ({ topic, partition, value: '' }))
  await client.producer().sendAll(all)
  const [[described], cluster] = await Promise.all([admin.describeTopics([topic]), admin.describeCluster()])
  const portOf = (id: number | null) => cluster.brokers.find(({ nodeId }) => nodeId === id)?.port ?? 0
  return {
    name: brokers.length === 0 ? '1 broker' : `${brokers.length} brokers`,
    pids: [started.pid, ...started.children],
    http,
    leaderPorts: described?.partitions.map(({ leader }) => portOf(leader)) ?? [],
    peerPorts: brokers.map(({ peer }) => Number(peer.split(':')[1])),
  }
}

async function saturate({ pids, leaderPorts }: Host, ms: number): Promise<Sample> {
  const [brokersBefore, ownBefore] = [cpuMicroseconds(pids), cpuMicroseconds([process.pid])]
  const { requests, seconds } = await sendSmallRequests(leaderPorts, ms)
  return {
    'requests/s': requests / seconds,
    'CPU µs/request': (cpuMicroseconds(pids) - brokersBefore) / requests,
    "generator's CPU µs/request": (cpuMicroseconds([process.pid]) - ownBefore) / requests,
  }
}

async function overhead(host: Host, turnMs: number): Promise<Sample> {
  const ms = turnMs / 2
  const { pids, leaderPorts, peerPorts } = host
  const idleBefore = cpuMicroseconds(pids)
  await sleep(ms)
  const idlePercent = (cpuMicroseconds(pids) - idleBefore) / (ms * 10)
  const syncsBefore = await syncsOf(host)
  const before = cpuMicroseconds(pids)
  const { requests, seconds } = await sendSmallRequests(leaderPorts, ms, steadyRate)
  const microseconds = cpuMicroseconds(pids) - before
  const syncs = (await syncsOf(host)) - syncsBefore
  const saturated = await saturate(host, ms)
  return {
    'memory after full load, MB': proportionalMegabytes(pids),
    'connections between brokers': connectionsTo(peerPorts),
    'idle CPU, % of a core': idlePercent,
    'CPU µs/request at 2,000/s': microseconds / requests,
    'syncs/s at 2,000 requests/s': syncs / seconds,
    'CPU µs/request at full load': saturated['CPU µs/request'] ?? Number.NaN,
  }
}

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0)
const textOf = (path: string): string => readFileSync(path, 'utf8')

/** From the scheduler's statistics, because the ticks of /proc/PID/stat are too coarse for an idle broker. */
function cpuMicroseconds(pids: readonly number[]): number {
  const threads = pids.flatMap((pid) =>
    readdirSync(`/proc/${pid}/task`).map((id) => `/proc/${pid}/task/${id}`),
  )
  return sum(threads.map((thread) => Number.parseInt(textOf(`${thread}/schedstat`), 10))) / 1000
}

/** Unlike the resident size, this counts shared pages, such as Node's code, once. */
function proportionalMegabytes(pids: readonly number[]): number {
  return (
    sum(pids.map((pid) => Number(/^Pss:\s+(\d+)/m.exec(textOf(`/proc/${pid}/smaps_rollup`))?.[1]))) / 1024
  )
}

/** @source proc_net(5): the local address is the second field, and state 01 is ESTABLISHED */
function connectionsTo(ports: readonly number[]): number {
  const established = [...textOf('/proc/net/tcp').matchAll(/^ *\d+: \w+:(\w+) \S+ 01 /gm)]
  return established.filter(([, port = '']) => ports.includes(Number.parseInt(port, 16))).length
}

async function syncsOf({ http }: Host): Promise<number> {
  const text = await (await fetch(`${http}/metrics`)).text()
  return sum(
    [...text.matchAll(/^lograft_disk_sync_duration_seconds_count\S* (\d+)/gm)].map(([, count]) =>
      Number(count),
    ),
  )
}
