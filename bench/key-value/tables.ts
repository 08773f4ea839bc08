/** Tables compared with the key-value store of NATS JetStream. docs/reference/performance.md describes the method. */
import { randomUUID } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Client } from '../../client/client.ts'
import { freePort } from '../../test/support/ports.ts'
import { nextLine, spawnServer, stop } from '../../test/support/processes.ts'
import {
  type Benchmark,
  type Options,
  oneByOne,
  type Sample,
  type Samples,
  type Scenario,
} from '../benchmark.ts'
import { type Cluster, startLograft } from '../clusters.ts'
import { LineProgram } from '../line-program.ts'
import { inTurns } from '../turns.ts'
import { cpuSecondsOf } from '../usage.ts'
import { natsServer, natsSkip } from './counters.ts'
import type { Load, Report } from './instance.ts'

type Server = Omit<Cluster, 'readyMs'>
type Measure = (options: Options) => Promise<Samples>

interface Side {
  readonly name: string
  readonly server: Server
  readonly instances: readonly LineProgram[]
  readonly counts: Map<string, Report['keys'][number][1]>
}

const rounds = 3
const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0)

const startInstance = (product: string, { bootstrap }: Server, name: string) =>
  new LineProgram(process.execPath, [
    '--expose-gc',
    fileURLToPath(new URL('instance.ts', import.meta.url)),
    product,
    bootstrap,
    name,
  ])

async function startNats(): Promise<Server> {
  if (natsSkip !== false) throw new Error(natsSkip)
  const bootstrap = `127.0.0.1:${await freePort()}`
  const directory = mkdtempSync(join(tmpdir(), 'nats-'))
  const config = join(directory, 'nats.conf')
  writeFileSync(
    config,
    `listen: "${bootstrap}"\njetstream { store_dir: "${directory}", sync_interval: always }\n`,
  )
  const server = spawnServer([natsServer, '--config', config])
  if ((await nextLine({ ...server, stdout: server.stderr }, /Server is ready/, 30_000)) === null)
    throw new Error('nats-server ended before it was ready')
  return {
    bootstrap,
    pids: [server.child.pid ?? -1],
    async close() {
      await stop(server.child)
      rmSync(directory, { recursive: true })
    },
  }
}

/** @param inFlight of all instances together */
function updates(instanceCount: number, keys: number, inFlight: number, turnSeconds = 2.5): Measure {
  return async (options) => {
    const ms = 1000 * (options.seconds ?? (options.quick ? 0.3 : turnSeconds))
    const sides: Side[] = []
    try {
      for (const name of options.alone ? ['lograft'] : ['lograft', 'NATS']) {
        const server = await (name === 'NATS' ? startNats() : startLograft(1, options))
        const instances = Array.from({ length: instanceCount }, () => startInstance(name, server, 'counters'))
        sides.push({ name, server, instances, counts: new Map() })
        for (const instance of instances) await instance.request('increment')
      }
      return await inTurns(sides, { rounds, ...options }, (side) => increment(side, keys, inFlight, ms))
    } finally {
      for (const { server, instances } of sides) {
        await Promise.all(instances.map(({ child }) => stop(child)))
        await server.close()
      }
    }
  }
}

async function increment(
  { server, instances, counts }: Side,
  keys: number,
  inFlight: number,
  ms: number,
): Promise<Sample> {
  const pids = [...server.pids, ...instances.map(({ child }) => child.pid ?? -1)]
  const [start, cpuBefore] = [performance.now(), cpuSecondsOf(pids)]
  const lines = await Promise.all(
    instances.map((instance, i) =>
      instance.request('increment', keys, Math.floor((inFlight + i) / instances.length), ms),
    ),
  )
  const [seconds, cpuSeconds] = [(performance.now() - start) / 1000, cpuSecondsOf(pids) - cpuBefore]
  const reports = lines.map((line) => JSON.parse(line) as Report)
  for (const [key, added] of reports.flatMap((report) => report.keys)) {
    const { updates = 0, highest = 0 } = counts.get(key) ?? {}
    counts.set(key, { updates: updates + added.updates, highest: Math.max(highest, added.highest) })
  }
  for (const [key, { updates, highest }] of counts)
    if (updates !== highest) throw new Error(`${key} is ${highest} after ${updates} increments`)
  const done = reports.map((report) => sum(report.keys.map(([, { updates }]) => updates)))
  return {
    'updates/s': sum(done) / seconds,
    'CPU µs/update': (cpuSeconds * 1e6) / sum(done),
    'longest update, ms': Math.max(...reports.map(({ longestMs }) => longestMs)),
    ...(done.length > 1 && { "slowest instance's share, %": (100 * Math.min(...done)) / sum(done) }),
  }
}

function starts(keys: number): Measure {
  return async (options) => {
    const server = await startLograft(1, options)
    try {
      return await inTurns([{ name: 'lograft' }], { rounds, warmsUp: false, ...options }, () =>
        startTwice(server, options.quick ? keys / 100 : keys),
      )
    } finally {
      await server.close()
    }
  }
}

async function startTwice(server: Server, keys: number): Promise<Sample> {
  const topic = randomUUID()
  await using client = new Client({ bootstrap: server.bootstrap })
  const configs = { 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '0' }
  await client.admin().createTopics([{ name: topic, configs }])
  const producer = client.producer()
  for (let first = 0; first < keys; first += 500)
    await producer.sendAll(
      Array.from({ length: 500 }, (_, i) => ({ topic, key: `key-${first + i}`, value: '{"change":1}' })),
    )
  const load = async (): Promise<Load> => {
    const instance = startInstance('lograft', server, topic)
    try {
      return JSON.parse(await instance.request('load', keys))
    } finally {
      await stop(instance.child)
    }
  }
  const [fromEvents, fromSnapshot] = [await load(), await load()]
  return {
    'start from events, ms': fromEvents.startMs,
    'start from a snapshot, ms': fromSnapshot.startMs,
    'heap, MB': fromSnapshot.megabytes,
    'longest stall during a snapshot, ms': fromEvents.stallMs,
  }
}

export const tables: Benchmark<Scenario & { readonly measure: Measure }> = {
  summary: "tables compared with NATS JetStream's key-value store, and a start with a million keys",
  flags: ['alone', 'node-flag', 'rounds', 'seconds'],
  scenarios: [
    {
      name: 'serial',
      title: 'one instance, one update at a time',
      // V8 compiles after a number of calls, so at this low rate short turns would measure its warm-up.
      measure: updates(1, 10_000, 1, 8),
      targets: [{ kind: 'aim', metric: 'updates/s', ratio: 0.8, peer: 'NATS' }],
    },
    { name: 'one-hot', title: 'one instance, one key', measure: updates(1, 1, 64) },
    { name: 'one-spread', title: 'one instance, 10,000 keys', measure: updates(1, 10_000, 64) },
    { name: 'three-hot', title: 'three instances, one key', measure: updates(3, 1, 64) },
    { name: 'three-spread', title: 'three instances, 10,000 keys', measure: updates(3, 10_000, 64) },
    { name: 'eight-spread', title: 'eight instances, 10,000 keys', measure: updates(8, 10_000, 64) },
    { name: 'start-small', title: '250,000 keys', measure: starts(250_000) },
    { name: 'start-large', title: 'a million keys', measure: starts(1_000_000) },
  ],
  run: oneByOne(({ measure }, options) => measure(options)),
}
