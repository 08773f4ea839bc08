import type { File } from '../../io/world.ts'

const pageBytes = 4096

/** The file as it was at one moment: its size, and the pages that have been overwritten since. */
interface Snapshot {
  size: number
  readonly pages: Map<number, Buffer>
}

/**
 * An undo log of the writes to one file that no sync has covered. Appends cost no memory, and a page that is
 * overwritten often is kept once.
 */
export class UnsyncedWrites {
  /** The oldest first. A sync in progress covers the writes of those that existed when it began. */
  #snapshots: Snapshot[] = []
  /** The snapshot that takes new writes; null after a sync has begun. */
  #current: Snapshot | null = null

  get isEmpty(): boolean {
    return this.#snapshots.length === 0
  }

  beforeWrite(file: File, position: number, bytes: number): void {
    if (this.#current === null) {
      this.#current = { size: file.size(), pages: new Map() }
      this.#snapshots.push(this.#current)
    }
    const { size, pages } = this.#current
    if (position >= size) return
    for (let at = position - (position % pageBytes); at < Math.min(size, position + bytes); at += pageBytes) {
      if (pages.has(at)) continue
      const page = Buffer.allocUnsafeSlow(Math.min(pageBytes, size - at))
      pages.set(at, page.subarray(0, file.read(page, at)))
    }
  }

  /** A truncation counts as durable at once, which a file system may do. */
  truncated(size: number): void {
    for (const snapshot of this.#snapshots) snapshot.size = Math.min(snapshot.size, size)
  }

  /** Returns the function to call when the sync has succeeded. */
  beforeSync(): () => void {
    const covered = new Set(this.#snapshots)
    this.#current = null
    return () => {
      this.#snapshots = this.#snapshots.filter((snapshot) => !covered.has(snapshot))
    }
  }

  undo(file: File): void {
    for (const { size, pages } of this.#snapshots.splice(0).reverse()) {
      for (const [at, page] of pages) if (at < size) file.write([page.subarray(0, size - at)], at)
      file.truncate(size)
    }
    this.#current = null
  }
}
