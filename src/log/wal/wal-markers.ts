/**
 * Detects the loss of files of the write-ahead log. Each file that may hold acknowledged records has an empty
 * marker of the same name in `wal-in-use/`, which is outside `wal/` so that it survives the removal of that directory.
 */
import { Faulted } from '../../base/errors.ts'
import type { Disk } from '../../io/world.ts'
import { parseWalFileName } from '../files/names.ts'

export class WalMarkers {
  readonly #disk: Disk
  readonly #dataDir: string
  readonly #directory: string

  constructor(disk: Disk, dataDir: string) {
    this.#disk = disk
    this.#dataDir = dataDir
    this.#directory = `${dataDir}/wal-in-use`
  }

  /** The names of the files that have a marker. @throws Faulted */
  list(): string[] {
    if (this.#disk.stat(this.#directory) === null) return []
    return this.#disk.list(this.#directory).filter((name) => parseWalFileName(name) !== null)
  }

  /**
   * Only a marker that existed both before and after the files were loaded counts, because a broker may be running.
   * @param marked what `list` has returned before
   * @throws Faulted 'bytes' unless each marker has its file, with at least one intact frame
   */
  check(marked: readonly string[], loaded: readonly { name: string; holders: ReadonlySet<string> }[]): void {
    for (const name of this.list().filter((one) => marked.includes(one))) {
      const file = loaded.find((one) => one.name === name)
      if (file !== undefined && file.holders.size > 0) continue
      throw new Faulted(
        'bytes',
        `the write-ahead log ${this.#dataDir}/wal/${name} is ${file === undefined ? 'missing' : 'empty or corrupt'} ` +
          'after a crash, so acknowledged records may be missing: restore the file, or see ' +
          '"A corrupt write-ahead log" in docs/recovery.md',
      )
    }
  }

  /** Creates `wal-in-use/`, which is durable once the caller has synced the data directory. @throws Faulted */
  createDirectory(): void {
    this.#disk.mkdir(this.#directory)
  }

  /** Creates a file's marker. The file's name and its first frame must already be durable. @throws Faulted */
  async add(name: string): Promise<void> {
    this.#disk.open(`${this.#directory}/${name}`, 'create').close()
    await this.#disk.syncFolder(this.#directory)
  }

  /**
   * Removes a file's marker. Await it before removing or reusing the file, or a start reports a loss. @throws Faulted
   */
  async remove(name: string): Promise<void> {
    if (this.#disk.stat(this.#directory) === null) return
    this.#disk.remove(`${this.#directory}/${name}`)
    await this.#disk.syncFolder(this.#directory)
  }
}
