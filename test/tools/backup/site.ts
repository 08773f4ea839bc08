/** An embedded cluster, and a simulated disk for its backups and for the brokers that are restored from them. */
import type { Test } from 'tap'
import { Client, type ClientOptions } from '../../../client/client.ts'
import { nodeWorld } from '../../../src/io/node-world.ts'
import { type Cluster, type ClusterOptions, startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { type DiskFault, type DiskOperation, SimDisk } from '../../../src/testkit/world/sim-disk.ts'
import { type CreateOptions, createBackup } from '../../../src/tools/backup/create/create.ts'
import { BackupDirectory } from '../../../src/tools/backup/format/backup-directory.ts'
import type { BackupProgress } from '../../../src/tools/backup/progress.ts'
import { type RestoreOptions, restoreBackup } from '../../../src/tools/backup/restore/restore.ts'
import { verifyBackups } from '../../../src/tools/backup/verify.ts'

export const logger = { debug() {}, info() {}, warn() {}, error() {} }
export const backupPath = '/backups'
const settings = {
  'offsets.topic.num.partitions': 2,
  'transaction.state.log.num.partitions': 2,
  'lograft.disk.free.bytes.min': 0,
  'lograft.preallocate.bytes.max': 0,
}

export interface Running {
  readonly cluster: Cluster
  readonly client: Client
}

export async function run(t: Test, options: ClusterOptions = {}): Promise<Running> {
  const cluster = await startCluster({ ...options, settings: { ...settings, ...options.settings } })
  const client = new Client({ ...cluster.clientConfig('lograft'), logger })
  t.teardown(async () => {
    await client.close({ timeoutMs: 0 })
    await cluster.stop()
  })
  return { cluster, client }
}

export class Site {
  private readonly t: Test
  readonly cluster: Cluster
  readonly client: Client
  readonly warnings: string[] = []
  /** Called before each operation of the disk. */
  onOperation: (operation: DiskOperation) => DiskFault | undefined = () => undefined
  readonly disk = new SimDisk({
    canLosePower: true,
    onOperation: (operation) => this.onOperation(operation),
    device: (operation) => this.#device(operation),
  })
  readonly progress: BackupProgress = {
    begin: async () => {},
    advance() {},
    warn: (text) => this.warnings.push(text),
  }
  #afterChunk: (() => Promise<unknown>) | null = null
  #restores = 0

  static async start(t: Test, options: ClusterOptions = {}): Promise<Site> {
    const { cluster, client } = await run(t, options)
    return new Site(t, cluster, client)
  }

  private constructor(t: Test, cluster: Cluster, client: Client) {
    this.t = t
    this.cluster = cluster
    this.client = client
  }

  get world() {
    return { ...nodeWorld(), disk: this.disk.mount() }
  }

  get directory(): BackupDirectory {
    return new BackupDirectory(this.disk.mount(), backupPath)
  }

  get clientOptions(): ClientOptions {
    return { ...this.cluster.clientConfig('lograft'), logger }
  }

  backup(options: Partial<CreateOptions> = {}) {
    const { world, progress, clientOptions: client } = this
    return createBackup({ world, path: backupPath, client, progress, chunkBytes: 1000, ...options })
  }

  /** Runs `work` while the next backup writes its first chunk. */
  duringBackup(work: () => Promise<unknown>): void {
    this.#afterChunk = work
  }

  async problems(backup: number): Promise<readonly string[]> {
    return (await verifyBackups(this.directory, [backup], this.progress)).flatMap(({ problems }) => problems)
  }

  /** The directory of `startCluster`. */
  newDataDir(): string {
    return `/restored-${++this.#restores}`
  }

  restoreInto(dataDir: string, options: Partial<RestoreOptions> = {}) {
    const { world, progress } = this
    return restoreBackup({
      world,
      path: backupPath,
      dataDir: `${dataDir}/node-1`,
      progress,
      nodeId: 1,
      voters: [],
      ...options,
    })
  }

  startFrom(dataDir: string, options: ClusterOptions = {}): Promise<Running> {
    return run(this.t, { ...options, dataDir, world: { ...options.world, disk: this.disk.mount() } })
  }

  async restored(
    options: Partial<RestoreOptions> = {},
    clusterOptions: ClusterOptions = {},
  ): Promise<Running> {
    const dataDir = this.newDataDir()
    await this.restoreInto(dataDir, options)
    return await this.startFrom(dataDir, clusterOptions)
  }

  /** The paths of all files below a directory. */
  files(directory = backupPath): string[] {
    const disk = this.disk.mount()
    return disk.list(directory).flatMap((name) => {
      const path = `${directory}/${name}`
      return disk.stat(path)?.isFolder === true ? this.files(path) : name === 'lock' ? [] : [path]
    })
  }

  async #device({ kind, path }: DiskOperation): Promise<void> {
    const work = this.#afterChunk
    if (work === null || kind !== 'sync' || !path.includes('/objects/')) return
    this.#afterChunk = null
    await work()
  }
}

/** Sends each value in a batch of its own. 'key=' is a tombstone. */
export async function send(
  { client }: Running,
  topic: string,
  records: readonly string[],
  partition = 0,
): Promise<void> {
  const producer = client.producer()
  for (const record of records) {
    const [key = '', value = key] = record.split('=')
    await producer.send({ topic, partition, key, value: value === '' ? null : value })
  }
  await producer.close()
}

/** About 300 bytes each as a batch. */
export const values = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, at) => `${prefix}${at}=${'x'.repeat(200)}`)

/** What a read_committed consumer gets over the wire, as 'partition@offset key=value'. */
export async function consume({ client }: Running, topic: string): Promise<string[]> {
  const found: { partition: number; text: string }[] = []
  const options = {
    topics: [topic],
    from: 'beginning',
    stopAtEnd: true,
    isolation: 'read_committed',
  } as const
  for await (const { partition, offset, key, value } of client.consumer(options))
    found.push({ partition, text: `${partition}@${offset} ${key ?? ''}=${value ?? ''}` })
  return found.sort((a, b) => a.partition - b.partition).map(({ text }) => text)
}

export async function boundsOf({ client }: Running, topic: string, partition = 0): Promise<number[]> {
  const offsetAt = async (at: 'beginning' | 'end') =>
    (await client.admin().listOffsets([{ topic, partition, at }]))[0]?.offset ?? -1
  return [await offsetAt('beginning'), await offsetAt('end')]
}

export const compacted = {
  'cleanup.policy': 'compact',
  'max.compaction.lag.ms': 1000,
  'delete.retention.ms': 0,
}

/** Runs rounds of compaction until tombstones and markers are removed. Each round appends a record. */
export async function compact(site: Running, topic: string): Promise<void> {
  for (let round = 0; round < 3; round++) {
    await send(site, topic, [`round=${round}`])
    await site.cluster.clock.advance('1m')
  }
}
