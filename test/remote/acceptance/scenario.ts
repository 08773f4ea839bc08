/**
 * Three broker processes on small disks hold a topic that is many times larger. Leaders are killed and the S3 server is
 * down for a while, and then Java and librdkafka must read exactly what was acknowledged.
 */
import { deepStrictEqual, ok } from 'node:assert'
import { execFileSync } from 'node:child_process'
import { createHash, randomBytes } from 'node:crypto'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { Client } from '../../../client/client.ts'
import { root } from '../../runner/tiers.ts'
import type { BrokerOptions } from '../../support/broker-process.ts'
import { kafkaJars } from '../../support/java.ts'
import { type Owner, ProcessCluster } from '../../support/process-cluster.ts'
import type { S3Server } from '../../support/s3-servers.ts'
import { until } from '../../support/until.ts'
import { python, run } from '../../wire/clients.ts'

export interface ScenarioOptions {
  readonly topicBytes: number
  readonly diskBytes: number
  /** How many leaders are killed while the topic is written. One more is killed while it is read. */
  readonly kills: number
  startStore(owner: Owner): Promise<S3Server>
  report(line: string): void
}

/** The number of records and their SHA-256, by partition. */
type Digests = Record<string, [number, string]>

const topic = 'archive'
const partitions = 3
const recordBytes = 10_000
const recordsPerSend = 300
const patienceMs = 600_000

/** Needs a mount namespace of its own, which removes the disks when the process ends. */
class SmallDiskCluster extends ProcessCluster {
  mountDisks(bytes: number): void {
    for (const id of [1, 2, 3]) {
      mkdirSync(this.#diskOf(id))
      execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${bytes}`, 'lograft-small', this.#diskOf(id)])
    }
  }

  protected override placeOf(id: number): BrokerOptions {
    return { ...super.placeOf(id), dataDir: join(this.#diskOf(id), 'data') }
  }

  override async close(): Promise<void> {
    await super.close({ keepData: true })
    for (const id of [1, 2, 3]) execFileSync('umount', [this.#diskOf(id)])
    await super.close()
  }

  countOf(event: string): number {
    return this.nodes.reduce((sum, node) => sum + node.countOf(event), 0)
  }

  #diskOf(id: number): string {
    return join(this.directory, `disk-${id}`)
  }
}

/** Writes numbered records of random bytes, and keeps their digests. */
class Writer {
  bytes = 0
  readonly #producer: ReturnType<Client['producer']>
  readonly #pool = randomBytes(4 * 1024 * 1024)
  readonly #hashes = Array.from({ length: partitions }, () => createHash('sha256'))

  constructor(client: Client) {
    this.#producer = client.producer({ deliveryTimeoutMs: patienceMs })
  }

  async writeWhile(continues: () => boolean): Promise<void> {
    while (continues()) {
      const records = Array.from({ length: recordsPerSend }, (_, at) => {
        const sequence = this.bytes / recordBytes + at
        const from = (sequence * 7919) % (this.#pool.length - recordBytes)
        const value = this.#pool.subarray(from, from + recordBytes)
        this.#hashes[at % partitions]?.update(`${sequence}\t`).update(value).update('\n')
        return { topic, partition: at % partitions, key: `${sequence}`, value }
      })
      await this.#producer.sendAll(records)
      this.bytes += recordsPerSend * recordBytes
    }
  }

  digests(): Digests {
    const count = this.bytes / recordBytes / partitions
    return Object.fromEntries(this.#hashes.map((hash, index) => [index, [count, hash.digest('hex')]]))
  }
}

/** @throws when a promise of the product is broken */
export async function runScenario(owner: Owner, options: ScenarioOptions): Promise<void> {
  const { topicBytes, diskBytes, kills, report } = options
  execFileSync('ip', ['link', 'set', 'lo', 'up'])
  const store = await options.startStore(owner)
  const cluster = new SmallDiskCluster({
    count: 3,
    env: store.env,
    readyWithinMs: patienceMs,
    settings: {
      'remote.log.storage.system.enable': true,
      'lograft.remote.delete.delay.ms': 0,
      'remote.log.manager.task.interval.ms': 500,
      'lograft.remote.url': `s3://${store.bucket}/tier`,
      'lograft.remote.endpoint': store.endpoint,
    },
  })
  cluster.mountDisks(diskBytes)
  await cluster.launch(owner)
  const client = new Client({
    bootstrap: cluster.bootstrap,
    logger: { debug() {}, info() {}, warn() {}, error() {} },
  })
  owner.teardown(() => client.close({ timeoutMs: 0 }))
  const admin = client.admin({ timeoutMs: patienceMs })
  const segmentBytes = `${Math.floor(diskBytes / 20)}`
  const configs = {
    'remote.storage.enable': 'true',
    'segment.bytes': segmentBytes,
    'local.retention.bytes': segmentBytes,
  }
  await admin.createTopics([{ name: topic, partitions, replicationFactor: 3, configs }])
  const writer = new Writer(client)
  const note = (what: string) => report(`${Math.round(writer.bytes / 1e6)} MB written: ${what}`)
  const described = async () => (await admin.describeTopics([topic]))[0]?.partitions ?? []

  async function killLeader(index: number): Promise<number> {
    let leader = -1
    const isComplete = async (): Promise<boolean> => {
      const all = await described()
      leader = all[index % partitions]?.leader ?? -1
      return leader > 0 && all.every(({ inSync }) => inSync.length === 3)
    }
    await until('all replicas are in sync', isComplete, patienceMs)
    note(`killing broker ${leader}, the leader of partition ${index % partitions}`)
    await cluster.kill(leader)
    return leader
  }

  /** Lasts until the disks are so full that records are rejected. */
  async function outage(): Promise<void> {
    note('killing the store')
    await store.kill()
    const lowBefore = cluster.countOf('disk.low')
    const isFull = () => cluster.countOf('disk.low') > lowBefore
    const recovery = until('a disk is full', isFull, patienceMs).then(async () => {
      note('a disk is full; starting the store')
      await store.start()
    })
    await Promise.all([recovery, writer.writeWhile(() => !isFull())])
  }

  // A killed broker misses a whole stage, which is more than the others keep on their disks.
  const stageBytes = topicBytes / (2 * kills + 2)
  const writeStage = (): Promise<void> => {
    const end = writer.bytes + stageBytes
    return writer.writeWhile(() => writer.bytes < end)
  }
  for (let kill = 0; kill < kills; kill++) {
    const writing = writeStage()
    const half = writer.bytes + stageBytes / 2
    await Promise.race([writing, until('half a stage is written', () => writer.bytes >= half, patienceMs)])
    const [leader] = await Promise.all([killLeader(kill), writing])
    await writeStage()
    await cluster.start(leader)
    if (kill === Math.floor(kills / 2)) await outage()
  }
  await writer.writeWhile(() => writer.bytes < topicBytes)

  const written = writer.digests()
  const leader = await killLeader(0)
  const java = [
    '-Xmx512M',
    '-XX:+UseSerialGC',
    '-cp',
    kafkaJars.classPath,
    join(root, 'test/wire/java/Digest.java'),
  ]
  const [byJava] = await Promise.all([
    run('java', [...java, cluster.bootstrap, topic, `${partitions}`], { timeoutMs: patienceMs }),
    cluster.start(leader),
  ])
  deepStrictEqual(JSON.parse(String(byJava.stdout).trim().split('\n').at(-1) ?? ''), written)
  note('Java has read the same')
  const args = { library: 'confluent_kafka', bootstrap: cluster.bootstrap, topic, partitions }
  const [byLibrdkafka] = await Promise.all([
    python<Digests>('digest', args, { timeoutMs: patienceMs }),
    killLeader(1),
  ])
  deepStrictEqual(byLibrdkafka, written)
  note('librdkafka has read the same')
  for (const node of cluster.nodes) {
    ok(!node.hasDied, `broker ${node.id} has died:\n${node.tail()}`)
    const problems = new Set(node.events.filter(({ level }) => level >= 40).map(({ event }) => event))
    report(`warnings and errors of broker ${node.id}: ${[...problems].join(', ')}`)
    ok(
      !JSON.stringify([node.events, node.text]).includes(store.env.AWS_SECRET_ACCESS_KEY ?? ''),
      'no secret is logged',
    )
  }
}
