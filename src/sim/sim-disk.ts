/**
 * A disk in memory: for brokers that keep nothing, and for tests of crashes. A process uses it through
 * `mount`. When the process is killed its mount becomes invalid, so that what it still does has no effect.
 *
 * There are two kinds of crashes. `kill` ends the processes, and the page cache survives. `losePower` loses a
 * random part of all that was not synced, file by file and name by name: a created, renamed or removed name
 * is durable only after `syncFolder`.
 *
 * `onOperation` injects faults. It sees every operation before it happens, and may return an error code, cut
 * a write short as a full disk does, fail a sync, or cut the power at this point.
 */
import { assert } from '../base/assert.ts'
import type { Clock, Disk } from '../io/world.ts'
import type { SeededRandom } from './seeded-random.ts'
import { SimContent } from './sim-content.ts'
import { partsOf, SimFolder, type SimNode } from './sim-folder.ts'
import { failure, SimMount } from './sim-mount.ts'
import { WindowsRules } from './windows-rules.ts'

export interface DiskOperation {
  readonly kind:
    | 'create'
    | 'mkdir'
    | 'rename'
    | 'remove'
    | 'removeFolder'
    | 'syncFolder'
    | 'write'
    | 'truncate'
    | 'sync'
    | 'read'
  readonly path: string
  /** The length of a write. */
  readonly bytes: number
  /** By how much a write makes its file longer: what is written in place needs no room on a full disk. */
  readonly growth?: number
}

/**
 * `code` is the error, such as ENOSPC or EIO; `written` is how many bytes of a write still reach the file.
 */
export type DiskFault = { readonly code: string; readonly written?: number } | 'powerOff'

export interface SimDiskOptions {
  readonly clock?: Pick<Clock, 'now'>
  /** Whether `losePower` will be called, which costs a copy of every write. */
  readonly canLosePower?: boolean
  readonly capacityBytes?: number
  /** Called before every change and every read; what it returns happens instead of the operation. */
  readonly onOperation?: (operation: DiskOperation) => DiskFault | undefined
  /**
   * Resolves when the device has finished a sync, a read, or the next part of a write; immediately by
   * default.
   */
  readonly device?: (operation: DiskOperation) => Promise<void>
  /**
   * How many bytes of a write are in the file while the device is still working on it; half of them by
   * default.
   */
  readonly partialBytes?: (bytes: number) => number
}

/** A folder is made only where a block is free for it, as on ext4. It is not counted afterwards. */
const folderBytes = 4096

export class SimDisk {
  readonly #options: SimDiskOptions
  readonly #root: SimFolder
  /** The paths that running processes have locked. */
  readonly locks = new Set<string>()
  /** How many files and folders a process can have open. Beyond it the error is EMFILE. */
  openFilesMax = Infinity
  /** Whether the next mounts refuse what Windows refuses. */
  isWindows = false
  /** Of the process that uses the disk at present. */
  openFiles = 0
  /** Increases with every crash: mounts and files of an earlier incarnation are invalid. */
  #incarnation = 0
  #isPoweredOff = false
  /** The size of what other programs keep on the disk. */
  #foreignBytes = 0

  constructor(options: SimDiskOptions = {}) {
    this.#options = options
    this.#root = this.newFolder()
  }

  /** Returns the disk as one process sees it, until the next crash. */
  mount(): Disk {
    const mount = new SimMount(this, this.#incarnation)
    return this.isWindows ? new WindowsRules(mount) : mount
  }

  /**
   * Ends all processes. What they wrote stays in the page cache, and the disk can be mounted again at once.
   */
  kill(): void {
    this.#incarnation++
    this.#isPoweredOff = false
    this.openFiles = 0
    this.locks.clear()
  }

  /** Cuts the power and restores it. */
  losePower(random: SeededRandom): void {
    assert(this.#options.canLosePower === true, 'the disk was made to lose power')
    this.kill()
    this.#root.losePower(random)
  }

  /** Other programs fill the disk until so many bytes are free; null: they remove their files. */
  fill(leftBytes: number | null): void {
    this.#foreignBytes = 0
    if (leftBytes !== null) this.#foreignBytes = this.freeBytes() - leftBytes
  }

  /** Makes everything durable, as write-back does after a while. */
  syncAll(): void {
    this.#root.syncAll()
  }

  /** Changes a file without the knowledge of any process, as a failing disk does. */
  damage(path: string, change: (bytes: Buffer) => Buffer): void {
    this.#content(path).damage(change)
  }

  /** Returns the bytes of a file as processes see them. */
  bytesOf(path: string): Buffer {
    return Buffer.from(this.#content(path).bytes)
  }

  // -- for SimMount
  // ---------------------------------------------------------------------------------------------

  find(path: string): SimNode | null {
    let node: SimNode = this.#root
    for (const name of partsOf(path)) {
      const next: SimNode | undefined = node instanceof SimFolder ? node.get(name) : undefined
      if (next === undefined) return null
      node = next
    }
    return node
  }

  newFolder(): SimFolder {
    return new SimFolder(this.#options.canLosePower === true)
  }

  newContent(): SimContent {
    const content = new SimContent(this.#options.canLosePower === true)
    this.touch(content)
    return content
  }

  touch(content: SimContent): void {
    content.modifiedMs = this.#options.clock?.now() ?? 0
  }

  isAlive(incarnation: number): boolean {
    return incarnation === this.#incarnation && !this.#isPoweredOff
  }

  /** Returns the fault that replaces an operation, or null. */
  faultOf(operation: DiskOperation): { code: string; written: number } | null {
    const fault = this.#options.onOperation?.(operation)
    if (fault === undefined) return this.#fullFault(operation)
    if (fault !== 'powerOff') return { code: fault.code, written: fault.written ?? 0 }
    this.#isPoweredOff = true
    return { code: 'EIO', written: 0 }
  }

  /** Resolves when the device has finished, and never when the process has ended by then. */
  async device(operation: DiskOperation, incarnation: number): Promise<void> {
    await this.#options.device?.(operation)
    if (!this.isAlive(incarnation)) await new Promise<never>(() => {})
  }

  partialBytes(bytes: number): number {
    return this.#options.partialBytes?.(bytes) ?? bytes >> 1
  }

  freeBytes(): number {
    return this.totalBytes() - this.#root.bytes() - this.#foreignBytes
  }

  totalBytes(): number {
    return this.#options.capacityBytes ?? Number.MAX_SAFE_INTEGER
  }

  #fullFault(operation: DiskOperation): { code: string; written: number } | null {
    const { kind, growth = 0 } = operation
    const isBounded = this.#options.capacityBytes !== undefined || this.#foreignBytes !== 0
    if (!isBounded || (kind !== 'write' && kind !== 'mkdir')) return null
    const free = this.freeBytes()
    const needed = kind === 'mkdir' ? folderBytes : growth
    const written = operation.bytes - growth + Math.max(0, free)
    return needed <= free || needed === 0 ? null : { code: 'ENOSPC', written }
  }

  #content(path: string): SimContent {
    const found = this.find(path)
    if (!(found instanceof SimContent)) throw failure(`open ${path}`, 'ENOENT')
    return found
  }
}
