/** Compares `lograft migrate` with MirrorMaker 2. Each copies the same records from Kafka into a new lograft broker. */
import { type ChildProcess, spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from '../client/client.ts'
import { sumOf } from '../src/base/sum.ts'
import { formatProperties } from '../test/support/java.ts'
import type { ProcessCluster } from '../test/support/process-cluster.ts'
import { environment, hasExited, stop } from '../test/support/processes.ts'
import { type Benchmark, type Options, oneByOne, type Sample, type Scenario } from './benchmark.ts'
import { kafkaClassPath, quietLogger, startLograft, startProductionKafka } from './clusters.ts'
import { executable } from './lograft-bench.ts'
import { type Contestant, inTurns } from './turns.ts'
import { cpuSecondsOf, megabytesOf, untilSettled } from './usage.ts'

interface Backlog extends Scenario {
  readonly partitions: number
  readonly compression: 'none' | 'lz4'
  readonly records: number
}

interface Copier extends Contestant {
  /**
   * Returns the command line of the copy tool. The tool must keep running after it has copied all records, because the
   * benchmark then reads the resource usage of the tool's process.
   */
  command(source: string, target: ProcessCluster, backlog: Backlog, options: Options): [string, ...string[]]
}

const topic = 'backlog'
const recordBytes = 500
const records = 2_000_000
/** The default `batch.size` of Kafka's producer. */
const batchBytesMax = 16_384
const pollMs = 100
const patienceMs = 600_000

const lograft: Copier = {
  name: 'lograft',
  command: (source, { bootstrap }, _, { node = process.execPath }) => [
    node,
    ...[executable, 'migrate', '--source', source, '--bootstrap', bootstrap, '--topic', topic, '--follow'],
  ],
}

const mirrorMaker: Copier = {
  name: 'MirrorMaker 2',
  command(source, { bootstrap, directory }, { compression }) {
    const internal = ['checkpoints.topic', 'heartbeats.topic', 'offset-syncs.topic']
    const storage = ['offset.storage', 'status.storage', 'config.storage']
    const file = join(directory, 'mirror-maker.properties')
    const properties = {
      clusters: 'source,target',
      'source.bootstrap.servers': source,
      'target.bootstrap.servers': bootstrap,
      'source->target.enabled': 'true',
      'source->target.topics': topic,
      'target->source.emit.heartbeats.enabled': 'false',
      'replication.policy.class': 'org.apache.kafka.connect.mirror.IdentityReplicationPolicy',
      'replication.factor': 1,
      ...Object.fromEntries([...internal, ...storage].map((name) => [`${name}.replication.factor`, 1])),
      'plugin.discovery': 'service_load',
      'tasks.max': availableParallelism(),
      'target.producer.compression.type': compression,
    }
    writeFileSync(file, formatProperties(properties))
    // Use the same heap size as Kafka's connect-mirror-maker.sh.
    const flags = ['-Xms256M', '-Xmx2G', '-XX:+UseG1GC', '-Dorg.slf4j.simpleLogger.defaultLogLevel=error']
    return ['java', ...flags, '-cp', kafkaClassPath(), 'org.apache.kafka.connect.mirror.MirrorMaker', file]
  },
}

export const migrate: Benchmark<Backlog> = {
  summary: 'the copy of a backlog from Kafka, compared with MirrorMaker 2',
  flags: ['alone', 'node', 'rounds'],
  scenarios: [
    { name: 'few', title: '1 GB in 6 partitions', partitions: 6, compression: 'none', records },
    { name: 'many', title: '1 GB in 1,000 partitions', partitions: 1000, compression: 'none', records },
    { name: 'lz4', title: '1 GB in 6 partitions, lz4', partitions: 6, compression: 'lz4', records },
  ],
  run: oneByOne(async (full, options) => {
    const backlog = options.quick ? { ...full, records: full.records / 20 } : full
    const source = await startProductionKafka(1)
    try {
      await fill(source.bootstrap, backlog)
      await untilSettled(source.pids)
      const copiers = options.alone ? [lograft] : [lograft, mirrorMaker]
      return await inTurns(copiers, { rounds: 3, warmsUp: false, ...options }, (copier) =>
        turn(copier, source.bootstrap, backlog, options),
      )
    } finally {
      await source.close()
    }
  }),
}

/** Creates the topic, and returns a function that counts its records. */
async function createCounted(client: Client, { partitions }: Backlog): Promise<() => Promise<number>> {
  const admin = client.admin({ timeoutMs: patienceMs })
  await admin.createTopics([{ name: topic, partitions, replicationFactor: 1 }])
  const ends = Array.from({ length: partitions }, (_, partition) => ({
    topic,
    partition,
    at: 'end' as const,
  }))
  const count = async () => sumOf(await admin.listOffsets(ends), ({ offset }) => offset)
  await count()
  return count
}

async function fill(bootstrap: string, backlog: Backlog): Promise<void> {
  await using client = new Client({ bootstrap, logger: quietLogger })
  await createCounted(client, backlog)
  const producer = client.producer({ batchBytesMax, compression: backlog.compression })
  // Half of each value is random, so that it compresses to about half.
  const values = Array.from({ length: 997 }, () =>
    Buffer.concat([randomBytes(recordBytes / 2), Buffer.alloc(recordBytes / 2)]),
  )
  const perRound = 50_000
  for (let sent = 0; sent < backlog.records; sent += perRound) {
    const round = Array.from({ length: perRound }, (_, at) => ({
      topic,
      partition: Math.floor((at * backlog.partitions) / perRound),
      value: values[at % values.length] ?? null,
    }))
    await producer.sendAll(round)
  }
}

async function turn(copier: Copier, source: string, backlog: Backlog, options: Options): Promise<Sample> {
  const target = await startLograft(1, options)
  let child: ChildProcess | undefined
  try {
    await using client = new Client({ bootstrap: target.bootstrap, logger: quietLogger })
    const count = await createCounted(client, backlog)
    await untilSettled(target.pids)
    const [program, ...args] = copier.command(source, target, backlog, options)
    const startMs = performance.now()
    child = spawn(program, args, { env: environment(), stdio: ['ignore', 'ignore', 'inherit'] })
    let emptyMs = startMs
    for (let copied = 0; copied < backlog.records; copied = await count()) {
      if (copied === 0) emptyMs = performance.now()
      if (hasExited(child) || performance.now() - startMs > patienceMs)
        throw new Error(`${copier.name} has copied only ${copied} of ${backlog.records} records`)
      await sleep(pollMs)
    }
    const endMs = performance.now()
    const [pids, megabytes] = [[child.pid ?? -1], (backlog.records * recordBytes) / 1e6]
    return {
      'MB/s': (megabytes * 1000) / (endMs - emptyMs),
      'seconds with the start': (endMs - startMs) / 1000,
      'peak MB': megabytesOf(pids, 'VmHWM'),
      'CPU s/GB': (cpuSecondsOf(pids) * 1000) / megabytes,
    }
  } finally {
    if (child !== undefined) await stop(child, 'SIGKILL')
    await target.close()
  }
}
