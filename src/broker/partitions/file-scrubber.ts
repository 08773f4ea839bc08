/** The scrubber's work on files other than segments. It remembers those that it could not read or store again. */
import { Faulted, OutOfResources } from '../../base/errors.ts'
import { codeOf } from '../../io/directories.ts'
import type { Disk } from '../../io/world.ts'
import type { OnLogEvent } from '../../log/events.ts'
import { checkStoredFile, reportRewritten, type StoredFile } from '../../log/files/stored-file.ts'

/** A partition, the metadata log or the data directory. */
export interface FileOwner {
  readonly isClosed: boolean
}

/** Further damaged files are tried again only by the next pass. */
const damagedMax = 1000

export class FileScrubber {
  readonly #disk: Disk
  readonly #onEvent: OnLogEvent
  readonly #damaged = new Map<string, readonly [StoredFile, FileOwner]>()

  constructor(disk: Disk, onEvent: OnLogEvent) {
    this.#disk = disk
    this.#onEvent = onEvent
  }

  get damaged(): (readonly [StoredFile, FileOwner])[] {
    return [...this.#damaged.values()]
  }

  /** Checks a file, and stores it again if it is damaged. Returns the bytes read. */
  async scrub(file: StoredFile, owner: FileOwner): Promise<number> {
    const { path } = file
    try {
      if (file.isRequired === true && !owner.isClosed && this.#disk.stat(path) === null) {
        this.#remember(file, owner)
        return 0
      }
      const { isIntact, bytes } = await checkStoredFile(this.#disk, file)
      if (!isIntact && !owner.isClosed) {
        this.#remember(file, owner)
        if (!(await file.storeAgain())) return bytes
        reportRewritten(this.#onEvent, path)
      }
      this.#damaged.delete(path)
      return bytes
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
      // A file that was deleted meanwhile is no fault, and others report a full or hung disk.
      if (owner.isClosed) this.#damaged.delete(path)
      else if (!(error instanceof OutOfResources) && codeOf(error) !== 'ENOENT') this.#remember(file, owner)
      return 0
    }
  }

  #remember(file: StoredFile, owner: FileOwner): void {
    if (this.#damaged.size < damagedMax) this.#damaged.set(file.path, [file, owner])
  }
}
