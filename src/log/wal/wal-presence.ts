/**
 * Notices that `wal/` was removed or emptied after a crash. While the write-ahead log may hold records, the data
 * folder has the file `wal-in-use`, and `wal/` has its counterpart.
 */
import { Faulted } from '../../base/errors.ts'
import type { Disk } from '../../io/world.ts'

export class WalPresence {
  readonly #disk: Disk
  readonly #dataDir: string
  readonly #outer: string
  readonly #inner: string
  #isMarked = false

  constructor(disk: Disk, dataDir: string) {
    this.#disk = disk
    this.#dataDir = dataDir
    this.#outer = `${dataDir}/wal-in-use`
    this.#inner = `${dataDir}/wal/in-use`
  }

  /** @throws Faulted 'bytes' when the write-ahead log is missing */
  check(): void {
    if (this.#disk.stat(this.#outer) === null || this.#disk.stat(this.#inner) !== null) return
    throw new Faulted(
      'bytes',
      `the write-ahead log ${this.#dataDir}/wal is missing or was emptied after a crash, so acknowledged records may ` +
        'be missing: put it back, or see "A corrupt write-ahead log" in docs/recovery.md',
    )
  }

  /** Creates `wal/`, durably. @throws Faulted */
  async mark(): Promise<void> {
    if (this.#isMarked) return
    const disk = this.#disk
    disk.mkdir(`${this.#dataDir}/wal`)
    disk.open(this.#inner, 'create').close()
    await disk.syncFolder(`${this.#dataDir}/wal`)
    await disk.syncFolder(this.#dataDir)
    disk.open(this.#outer, 'create').close()
    await disk.syncFolder(this.#dataDir)
    this.#isMarked = true
  }

  /** No log needs the write-ahead log any more. @throws Faulted */
  async clear(): Promise<void> {
    const disk = this.#disk
    if (disk.stat(this.#inner) === null) return
    disk.remove(this.#outer)
    await disk.syncFolder(this.#dataDir)
    disk.remove(this.#inner)
  }
}
