/** Logs on a simulated disk, and batches to put into them. */

import type { BufferPool } from '../../src/base/buffer-pool.ts'
import type { Disk } from '../../src/io/world.ts'
import type { LogEvent } from '../../src/log/events.ts'
import { FilePool } from '../../src/log/files/file-pool.ts'
import type { ControlEntry, Log, LogSettings } from '../../src/log/log.ts'
import { PageCache } from '../../src/log/read/page-cache.ts'
import type { TailKeeper } from '../../src/log/recovery/doubtful-tail.ts'
import { type Loss, type SalvageOptions, salvageLog } from '../../src/log/recovery/salvage.ts'
import { type LogMemory, openLog } from '../../src/log/segmented-log.ts'
import type { SharedSpace } from '../../src/log/shared-space.ts'
import * as batch from '../../src/records/batch.ts'
import { BatchBuilder, type BatchOptions, readRecords } from '../../src/records/records.ts'
import { SeededRandom } from '../../src/testkit/world/seeded-random.ts'
import { SimDisk, type SimDiskOptions } from '../../src/testkit/world/sim-disk.ts'
import { VirtualClock } from '../../src/testkit/world/virtual-clock.ts'
import { isAboutGarbage } from '../support/garbage.ts'

export const directory = '/data/topic-0'

/** Limits that a test reaches after a few batches. */
export const smallSettings: LogSettings = {
  segmentBytesMax: 1500,
  segmentMs: Number.POSITIVE_INFINITY,
  preallocatedBytesMax: 4096,
  recoveryPointBytes: 400,
  indexIntervalBytes: 150,
  indexBytesMax: 1 << 20,
  expandedBytesMax: 1 << 20,
  producerExpirationMs: 86_400_000,
  producersMax: 1000,
}

export class Bench {
  readonly clock = new VirtualClock()
  /** The simulated device. `mount` is the view that the current process has of it. */
  readonly disk: SimDisk
  mount: Disk
  readonly random: SeededRandom
  readonly events: LogEvent[] = []
  files: FilePool
  readonly #openMax: number
  /** The size of the page cache. It is small, so that some reads are asynchronous. */
  readonly warmBytes: number
  settings: LogSettings
  memory: Omit<LogMemory, 'pageCache'> | undefined
  buffers: BufferPool | undefined
  space: SharedSpace | undefined
  allowsHoles = false
  readonly isReplicated: boolean
  readonly #garbledFiles = new Set<string>()

  constructor(
    options: SimDiskOptions & {
      seed?: number
      isReplicated?: boolean
      settings?: Partial<LogSettings>
      openMax?: number
      warmBytes?: number
      /** Writes of at least this size run in the thread pool. */
      threadPoolWriteBytesMin?: number
    } = {},
  ) {
    this.isReplicated = options.isReplicated ?? true
    this.disk = new SimDisk({ clock: this.clock, canLosePower: true, ...options })
    this.mount = this.disk.mount()
    this.mount.mkdir(directory)
    this.disk.syncAll()
    this.random = new SeededRandom(options.seed ?? 1)
    const { threadPoolWriteBytesMin = Infinity } = options
    this.settings = { ...smallSettings, threadPoolWriteBytesMin, ...options.settings }
    this.#openMax = options.openMax ?? 32
    this.warmBytes = options.warmBytes ?? 2000
    this.files = new FilePool({ disk: this.mount, openMax: this.#openMax })
  }

  open(): Promise<Log> {
    return openOn(this.mount, this)
  }

  /** Kills the process. Everything it wrote stays. */
  kill(): void {
    this.disk.kill()
    this.#restart()
  }

  losePower(): void {
    for (const path of this.disk.losePower(this.random)) this.#garbledFiles.add(path)
    this.#restart()
  }

  /** Whether an only replica has refused the garbage that a power loss has left. */
  refusesGarbage(error: unknown): boolean {
    return !this.isReplicated && isAboutGarbage(this.#garbledFiles, String(error))
  }

  /** Does what `log repair` does. */
  salvage(changes: Partial<SalvageOptions> = {}): Promise<Loss> {
    const { mount: disk, files, clock } = this
    const log = { disk, files, clock, directory, walFiles: { recordsOf: async () => [] }, onEvent() {} }
    return salvageLog({ ...log, member: 1, endOffsetMin: 0, hasMachine: false, ...changes }, () => {})
  }

  #restart(): void {
    this.mount = this.disk.mount()
    this.files = new FilePool({ disk: this.mount, openMax: this.#openMax })
  }

  /** The content of all files, by name. */
  contents(): Record<string, string> {
    const contents: Record<string, string> = {}
    for (const name of this.mount.list(directory))
      contents[name] = this.disk.bytesOf(`${directory}/${name}`).toString('hex')
    return contents
  }
}

export function openOn(
  disk: Disk,
  bench: Pick<Bench, 'clock' | 'settings' | 'files' | 'events' | 'warmBytes'> &
    Partial<Pick<Bench, 'memory' | 'buffers' | 'space' | 'allowsHoles' | 'isReplicated'>> & {
      pageCache?: PageCache
      tailKeeper?: TailKeeper
    },
  path = directory,
): Promise<Log> {
  return openLog({
    world: { disk, clock: bench.clock, ...(bench.buffers !== undefined && { buffers: bench.buffers }) },
    directory: path,
    settings: bench.settings,
    files: bench.files,
    allowsHoles: bench.allowsHoles,
    isReplicated: bench.isReplicated ?? true,
    tailKeeper: bench.tailKeeper,
    listsSegments: () => true,
    onEvent: (event) => bench.events.push(event),
    memory: {
      ...bench.memory,
      pageCache: bench.pageCache ?? new PageCache(bench.warmBytes),
    },
    ...(bench.space !== undefined && { space: bench.space }),
  })
}

export interface BatchShape extends Partial<BatchOptions> {
  count?: number
  timestamp?: number
  key?: Buffer
  /** The size of each value in bytes. */
  size?: number
}

/** A batch with its offset and epoch. Values are 'v<offset>' with padding, and timestamps ascend by one. */
export function batchAt(offset: number, epoch: number, shape: BatchShape = {}): Buffer {
  const { count = 1, timestamp = 1000 + offset, size = 10, key = null, ...options } = shape
  const builder = new BatchBuilder({ codec: 'none', ...options })
  for (let i = 0; i < count; i++) {
    const value = Buffer.from(`v${offset + i}`.padEnd(size, '.'))
    builder.append({ key, value, timestamp: timestamp + i })
  }
  const bytes = builder.build()
  batch.stamp(bytes, 0, { baseOffset: offset, leaderEpoch: epoch })
  return bytes
}

/** Appends a batch at the end of the log. */
export function append(log: Log, shape: BatchShape = {}): Buffer {
  const bytes = batchAt(log.end, log.lastEpoch, shape)
  log.append(bytes)
  return bytes
}

export function startEpoch(log: Log, epoch = log.lastEpoch + 1): number {
  return log.appendControlEntry({ kind: 'epochStart', leaderId: 1 }, epoch)
}

/** A change of voters, one of whom has a known disk. */
export function votersControlEntry(voters: readonly number[]): ControlEntry {
  return { kind: 'voters', voters, outgoing: [1], revision: 0 }
}

export async function flush(log: Log): Promise<number> {
  log.stage()
  return await log.sync()
}

export interface ReadBack {
  readonly offset: number
  readonly value: string
  readonly timestamp: number
  readonly epoch: number
}

/** Reads all records of a log from `offset` on, `maxBytes` at a time. */
export async function readAll(log: Log, offset = log.start, maxBytes = 700): Promise<ReadBack[]> {
  const records: ReadBack[] = []
  for (let next = offset; next < log.end;) {
    const read = await log.read(next, { boundOffset: log.end, maxBytes, minOne: true })
    if (read.bytes === 0) break
    for (const bytes of read.batches)
      records.push(...recordsOf(bytes).filter((record) => record.offset >= next))
    next = read.nextOffset
  }
  return records
}

export function recordsOf(bytes: Buffer): ReadBack[] {
  const records: ReadBack[] = []
  for (let at = 0; at < bytes.length; at += batch.batchSize(bytes, at)) {
    const epoch = batch.leaderEpoch(bytes, at)
    for (const { offset, timestamp, value } of readRecords(bytes, at, { maxExpandedBytes: 1 << 20 })) {
      records.push({ offset, timestamp, epoch, value: value?.toString().replace(/\.*$/, '') ?? '' })
    }
  }
  return records
}

export function segmentPath(baseOffset: number, suffix = '.log'): string {
  return `${directory}/${String(baseOffset).padStart(20, '0')}${suffix}`
}

/** Scrubs the whole log, and returns the bytes read. @throws Faulted at the first damage */
export async function scrubAll(log: Log): Promise<number> {
  let total = 0
  for (let offset = 0; offset < log.end;) {
    const { nextOffset, bytes, fault } = await log.scrub(offset, 400)
    if (fault !== undefined) throw fault
    offset = nextOffset
    total += bytes
  }
  return total
}
