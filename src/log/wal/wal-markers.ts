/**
 * Detects the loss of files of the write-ahead log. Each file that may hold acknowledged records has an empty
 * marker of the same name in `wal-in-use/`, which is outside `wal/` so that it survives the removal of that directory.
 */
import { Faulted } from '../../base/errors.ts'
import type { Disk } from '../../io/world.ts'
import { parseWalFileName, type WalFile } from './wal-file.ts'

export class WalMarkers {
  readonly #disk: Disk
  readonly #dataDir: string
  readonly #folder: string

  constructor(disk: Disk, dataDir: string) {
    this.#disk = disk
    this.#dataDir = dataDir
    this.#folder = `${dataDir}/wal-in-use`
  }

  /** @throws Faulted 'bytes' unless each marker has its file, with at least one intact frame */
  check(loaded: readonly WalFile[]): void {
    if (this.#disk.stat(this.#folder) === null) return
    for (const name of this.#disk.list(this.#folder)) {
      const file = loaded.find((one) => one.name === name)
      if (parseWalFileName(name) === null || (file !== undefined && file.holders.size > 0)) continue
      throw new Faulted(
        'bytes',
        `the write-ahead log ${this.#dataDir}/wal/${name} is ${file === undefined ? 'missing' : 'empty or corrupt'} ` +
          'after a crash, so acknowledged records may be missing: restore the file, or see ' +
          '"A corrupt write-ahead log" in docs/recovery.md',
      )
    }
  }

  /** Creates `wal-in-use/`, which is durable once the caller has synced the data directory. @throws Faulted */
  createFolder(): void {
    this.#disk.mkdir(this.#folder)
  }

  /** The file's name and its first frame must be durable. @throws Faulted */
  async add({ name }: WalFile): Promise<void> {
    this.#disk.open(`${this.#folder}/${name}`, 'create').close()
    await this.#disk.syncFolder(this.#folder)
  }

  /** Must complete before the file is removed or reused, or the next start would report it as lost. @throws Faulted */
  async remove({ name }: WalFile): Promise<void> {
    if (this.#disk.stat(this.#folder) === null) return
    this.#disk.remove(`${this.#folder}/${name}`)
    await this.#disk.syncFolder(this.#folder)
  }
}
