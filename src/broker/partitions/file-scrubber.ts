/** The scrubber's work on files other than segments. It remembers the damaged ones that it could not store again. */
import { Faulted } from '../../base/errors.ts'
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
      const { isIntact, bytes } = await checkStoredFile(this.#disk, file)
      if (!isIntact && !owner.isClosed) {
        if (this.#damaged.size < damagedMax) this.#damaged.set(path, [file, owner])
        if (!(await file.storeAgain())) return bytes
        reportRewritten(this.#onEvent, path)
      }
      this.#damaged.delete(path)
      return bytes
    } catch (error) {
      // The file was deleted meanwhile, or the disk is full or has failed, which others report.
      if (error instanceof Faulted) return 0
      throw error
    }
  }
}
