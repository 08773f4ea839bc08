/**
 * The file `scrub` in the data directory, from which the scrubber continues after a restart. It is only a hint, so it is
 * not synced and its faults are ignored: without it, a new pass begins.
 *
 *     uint32 crc32c of the rest, uint8 version, `ScrubProgress` as JSON
 */
import { Faulted } from '../../base/errors.ts'
import type { Disk } from '../../io/world.ts'
import { overwriteFile, readHintFile } from '../../log/files/whole-file.ts'
import { decodeChecked, withChecksum } from '../../log/state/producer-snapshots.ts'

/** Offsets of a log, which is named by its directory. */
export interface ScrubRange {
  readonly log: string
  readonly offset: number
  readonly endOffset: number
}

export interface ScrubProgress {
  /** What is left of the log that the pass has reached; null between passes. */
  readonly remaining: ScrubRange | null
  /** See `Scrubber.ageMs`. */
  readonly ageMs: number
}

const version = 1
const headerBytes = 5

export class ScrubFile {
  readonly #files: { readonly disk: Disk; readonly files: Disk }
  readonly #path: string

  constructor(disk: Disk, dataDir: string) {
    this.#files = { disk, files: disk }
    this.#path = `${dataDir}/scrub`
  }

  load(): ScrubProgress | null {
    return ignoringFaults(() => {
      const bytes = readHintFile(this.#files, this.#path)
      return decodeChecked(
        bytes,
        version,
        () => JSON.parse(bytes.toString('utf8', headerBytes)) as ScrubProgress,
      )
    })
  }

  /** Overwrites the file in place, which also works on a full disk. */
  store(progress: ScrubProgress): void {
    const isStored = ignoringFaults(() => {
      const size = this.#files.disk.stat(this.#path)?.size ?? 0
      const text = JSON.stringify(progress).padEnd(size - headerBytes)
      overwriteFile(this.#files, this.#path, withChecksum([Buffer.of(version), Buffer.from(text)]))
      return true
    })
    // The file may lie on a bad sector, which the next one avoids.
    if (isStored === null) this.remove()
  }

  remove(): void {
    const { disk } = this.#files
    ignoringFaults(() => disk.stat(this.#path) !== null && disk.remove(this.#path))
  }
}

function ignoringFaults<Value>(action: () => Value): Value | null {
  try {
    return action()
  } catch (error) {
    if (error instanceof Faulted) return null
    throw error
  }
}
