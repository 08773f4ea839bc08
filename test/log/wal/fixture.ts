/** Several logs that share a write-ahead log, each with a model of what it has promised. */
import { Faulted } from '../../../src/base/errors.ts'
import type { BrokerEvent } from '../../../src/base/event.ts'
import { nextTurn } from '../../../src/io/waiting.ts'
import { parentOf } from '../../../src/log/files/names.ts'
import type { Log } from '../../../src/log/log.ts'
import { type OpenLogOptions, openLog } from '../../../src/log/segmented-log.ts'
import { WalFiles } from '../../../src/log/wal/wal-files.ts'
import { WriteAheadLog } from '../../../src/log/wal/write-ahead-log.ts'
import type { DiskFault, DiskOperation, SimDiskOptions } from '../../../src/testkit/world/sim-disk.ts'
import { PoisonedBuffers } from '../../support/poisoned-buffers.ts'
import { append, type BatchShape, Bench, startEpoch } from '../fixture.ts'
import { LogModel } from '../model.ts'

export class Partition {
  readonly name: string
  model = new LogModel()
  log!: Log

  constructor(name: string) {
    this.name = name
  }

  get directory(): string {
    return `/data/partitions/${this.name}`
  }

  epoch(): void {
    const epoch = this.model.largestEpoch + 1
    startEpoch(this.log, epoch)
    this.model.appendControlEntry({ kind: 'epochStart', leaderId: 1 }, epoch)
  }

  controlEntry(): void {
    const controlEntry = { kind: 'logStart', offset: this.model.end } as const
    this.log.appendControlEntry(controlEntry, this.log.lastEpoch)
    this.model.appendControlEntry(controlEntry, this.log.lastEpoch)
  }

  append(shape: BatchShape = {}): void {
    const { end, branches, largestEpoch } = this.model
    const producer = { producerId: 7, producerEpoch: largestEpoch, baseSequence: end }
    const timestamp = 1000 + end + 31 * branches.length
    this.model.append(
      append(this.log, { count: 2, size: 30, key: Buffer.from('k'), timestamp, ...producer, ...shape }),
    )
  }

  /** Removes the last `count` entries of the log. An entry is a batch, or a Raft entry without records. */
  truncate(count: number): void {
    const position = this.model.truncationPositions().at(-1 - count) ?? 0
    this.model.truncate(position)
    this.log.truncate(position)
  }

  async advanceLogStart(offset: number): Promise<void> {
    this.model.committed = this.model.durable
    this.model.requestedStart = offset
    await this.log.advanceLogStart(offset)
    if (this.log.writeStall === null) this.model.start = offset
  }

  /** Makes everything durable as a replica does: with a sync only when the log asks for one. */
  async commit(): Promise<void> {
    const { log, model } = this
    log.stage()
    while (log.durablePosition < log.endPosition) {
      if (log.fault !== null) throw log.fault
      if (log.needsSync) await log.sync()
      else await new Promise<void>((resolve) => Object.assign(log, { onWritten: resolve }))
      model.durable = log.durablePosition
      if (log.writeStall !== null) throw log.writeStall
    }
  }
}

export interface StoreOptions extends Pick<SimDiskOptions, 'device'> {
  readonly seed?: number
  readonly partitions?: number
  readonly isReplicated?: boolean
  readonly fileBytes?: number
  readonly ringBytes?: number
  readonly segmentBytesMax?: number
  readonly recoveryPointBytes?: number
  readonly threadPoolWriteBytesMin?: number
}

export class Store {
  readonly bench: Bench
  readonly partitions: Partition[]
  readonly events: BrokerEvent[] = []
  /** Everything but reads. */
  operations: DiskOperation[] = []
  fault: (operation: DiskOperation) => DiskFault | undefined = () => undefined
  walReads = 0
  isEnabled = true
  openOptions: Pick<OpenLogOptions, 'allowsHoles' | 'tailKeeper' | 'purpose' | 'onEvent'> = {}
  readonly #fileBytes: number
  readonly #ringBytes: number
  readonly #salvaged = new Set<Partition>()
  #walFiles!: WalFiles
  #wal!: WriteAheadLog

  constructor(options: StoreOptions = {}) {
    const {
      partitions = 2,
      fileBytes = 1 << 20,
      segmentBytesMax = 1 << 20,
      recoveryPointBytes = Infinity,
    } = options
    this.#fileBytes = fileBytes
    this.#ringBytes = options.ringBytes ?? 32_768
    this.partitions = Array.from({ length: partitions }, (_, index) => new Partition(`t-${index}`))
    this.bench = new Bench({
      ...options,
      settings: { segmentBytesMax, recoveryPointBytes, syncsEveryWrite: true },
      onOperation: (operation) => {
        if (operation.kind === 'read' && operation.path.endsWith('.wal')) this.walReads++
        if (operation.kind === 'read') return undefined
        this.operations.push(operation)
        return this.fault(operation)
      },
    })
    this.bench.mount.mkdir('/data/partitions')
    this.bench.disk.syncAll()
    this.operations = []
  }

  get first(): Partition {
    return this.partitions[0] as Partition
  }

  get metrics() {
    return this.#wal.metrics
  }

  get walPaths(): string[] {
    const { mount } = this.bench
    return mount.stat('/data/wal') === null
      ? []
      : mount
          .list('/data/wal')
          .filter((name) => name.endsWith('.wal'))
          .map((name) => `/data/wal/${name}`)
  }

  async start(opened = this.partitions): Promise<void> {
    const { mount: disk, files, clock, random, space } = this.bench
    this.#walFiles = await WalFiles.open({ disk, files, dataDir: '/data' })
    this.#wal = new WriteAheadLog({
      ...{ random, space },
      clock: {
        monotonic: () => clock.monotonic(),
        setTimer: (delayMs, callback) => clock.setTimer(delayMs, callback),
        soon: setImmediate,
      },
      disk,
      buffers: new PoisonedBuffers(),
      ringBytes: this.#ringBytes,
      files: this.#walFiles,
      fileBytes: this.#fileBytes,
      recordBytesMax: 1000,
      isEnabled: () => this.isEnabled,
      onEvent: (event) => this.events.push(event),
    })
    for (const partition of opened) {
      await this.open(partition).catch(async (error: unknown) => {
        // A power loss may have interrupted an earlier salvage.
        if (this.bench.refusesGarbage(error)) this.#salvaged.add(partition)
        if (!this.#salvaged.has(partition)) throw error
        await this.bench.salvage({ directory: partition.directory, walFiles: this.#walFiles })
        await this.open(partition)
      })
    }
  }

  async open(partition: Partition): Promise<void> {
    const { mount: disk, files, clock, settings, space, isReplicated } = this.bench
    partition.log = await openLog({
      ...{ files, settings, isReplicated, ...(space && { space }) },
      onEvent: (event) => this.events.push(event),
      ...this.openOptions,
      world: { disk, clock },
      directory: partition.directory,
      walFiles: this.#walFiles,
      wal: this.#wal,
    })
    await disk.syncFolder(parentOf(partition.directory))
  }

  /** Starts, and writes the first batch of each log, which needs a sync of its own. */
  async prepare(): Promise<void> {
    await this.start()
    for (const partition of this.partitions) partition.epoch()
    await this.rounds(1)
  }

  /** In each round every log gets a batch. */
  async rounds(count: number, partitions = this.partitions): Promise<void> {
    for (let round = 0; round < count; round++) {
      for (const partition of partitions) partition.append()
      const ends = await Promise.allSettled(partitions.map((partition) => partition.commit()))
      for (const end of ends) if (end.status === 'rejected') throw end.reason
    }
  }

  /** Lets a checkpoint finish. */
  async settle(): Promise<void> {
    await this.#wal.idle()
    await nextTurn({ soon: setImmediate })
  }

  /** Does what the checkpointer does on an idle broker. */
  async rest(): Promise<void> {
    for (const { log } of this.partitions) await log.shortenRecovery(true)
    await this.#wal.idle()
    for (let pass = 0; pass < 2; pass++) await this.#wal.checkpointIfIdle()
  }

  /** Deletes a log as the broker does, and creates another with its name. */
  async recreate(partition: Partition): Promise<void> {
    const { mount } = this.bench
    await partition.log.discard()
    // Until the deletion is durable, either log may be found.
    const branches = [partition.model.units]
    partition.model = Object.assign(new LogModel(), { branches })
    mount.rename(partition.directory, `/data/deleted-${this.operations.length}`)
    await mount.syncFolder('/data/partitions')
    partition.model.branches = []
    await this.open(partition)
  }

  async stop(): Promise<void> {
    for (const { log } of this.partitions) await log.close()
    await this.#wal.close()
  }

  /** Loses power, starts again, and returns what the logs have lost or made up. */
  problemsAfterPowerLoss(): Promise<string[]> {
    this.bench.losePower()
    return this.#problemsAfterStart()
  }

  problemsAfterKill(): Promise<string[]> {
    this.bench.kill()
    return this.#problemsAfterStart()
  }

  async #problemsAfterStart(): Promise<string[]> {
    await this.start()
    const problems: string[] = []
    for (const partition of this.partitions) {
      const { name, model, log } = partition
      const problem = await (this.#salvaged.has(partition) ? model.lostInSalvage(log) : model.adopt(log))
      if (problem !== null) problems.push(`${name}: ${problem}`)
    }
    return problems
  }
}

export function unlessFaulted(error: unknown): void {
  if (!(error instanceof Faulted)) throw error
}
