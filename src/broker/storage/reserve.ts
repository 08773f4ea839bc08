/**
 * The disk reserve: filler files in the directory `reserve`, which keep other programs from taking the last disk space.
 * The space is released to writes that help to free more space (space-plan.ts). Only the sizes of the files matter,
 * so they are never read, and any state is valid after a crash. There are several files because btrfs at its
 * quota can remove a file but cannot truncate it.
 */
import { sizeOf } from '../../base/bytes.ts'
import { Faulted } from '../../base/errors.ts'
import type { Disk, File } from '../../io/world.ts'

export type ReserveFiles = Pick<Disk, 'open' | 'stat' | 'list' | 'mkdir' | 'remove' | 'rename'>

interface Piece {
  readonly number: number
  bytes: number
}

const largePieceBytes = 2_097_152

/**
 * Returns the size of the file at `index`. The first files are small, because `convert` uses up a whole one. The size is
 * capped, because a file system frees the space of a large file only after a delay.
 */
function pieceBytesAt(index: number): number {
  return index < 256 ? 65_536 : largePieceBytes
}

export class Reserve {
  readonly #disk: ReserveFiles
  readonly #directory: string
  /** The filler files that hold the reserved disk space, ordered by number. */
  readonly #pieces: Piece[]
  #bytes: number
  #trimmed = Promise.resolve()

  /** @throws Faulted if the directory `reserve` exists but cannot be read */
  constructor(disk: ReserveFiles, dataDir: string) {
    const directory = `${dataDir}/reserve`
    const names = disk.stat(directory)?.isFolder === true ? disk.list(directory) : []
    this.#disk = disk
    this.#directory = directory
    this.#pieces = names
      .filter((name) => /^(0|[1-9]\d{0,8})$/.test(name))
      .map((name) => ({ number: Number(name), bytes: disk.stat(`${directory}/${name}`)?.size ?? 0 }))
      .sort((one, other) => one.number - other.number)
    this.#bytes = this.#pieces.reduce((sum, { bytes }) => sum + bytes, 0)
  }

  get bytes(): number {
    return this.#bytes
  }

  /** Reserves `bytes` more of disk space. Returns false if a write fails. */
  grow(bytes: number): boolean {
    const end = this.#bytes + bytes
    return succeeds(() => {
      this.#disk.mkdir(this.#directory)
      while (this.#bytes < end) this.#extend(end - this.#bytes)
    })
  }

  /** Releases reserved disk space until at most `bytes` remain. Returns whether any space was released. */
  releaseTo(bytes: number): boolean {
    const before = this.#bytes
    succeeds(() => {
      while (this.#bytes > bytes) this.#shorten(this.#bytes - bytes)
    })
    return this.#bytes < before
  }

  /**
   * Moves the smallest file that can hold `content` to `path`, and overwrites it. Unlike a release, this works where
   * freed blocks do not return to the broker. Returns false if it fails, as on a copy-on-write file system.
   */
  convert(path: string, content: readonly Buffer[]): boolean {
    const size = sizeOf(content)
    const [piece] = this.#pieces.filter(({ bytes }) => bytes >= size).sort((a, b) => a.bytes - b.bytes)
    if (piece === undefined) return false
    return succeeds(() => {
      // The trial uses filler, because content that stayed in the reserve could reappear in a later file after a crash.
      this.#change(piece, (file) => file.write([noise(size, piece.number)], 0))
      this.#disk.rename(`${this.#directory}/${piece.number}`, path)
      this.#pieces.splice(this.#pieces.indexOf(piece), 1)
      this.#bytes -= piece.bytes
      const file = this.#disk.open(path, 'write')
      try {
        file.write(content, 0)
        file.truncate(size)
      } finally {
        file.close()
      }
    })
  }

  /**
   * Reserves up to `bytes` more by appending filler data to the last file. Starts a new file if the last one is full.
   * @throws Faulted if the write fails
   */
  #extend(bytes: number): void {
    const last = this.#pieces.at(-1)
    if (last === undefined || last.bytes >= pieceBytesAt(this.#pieces.length - 1))
      this.#pieces.push({ number: (last?.number ?? -1) + 1, bytes: 0 })
    const piece = this.#pieces.at(-1) as Piece
    const added = noise(Math.min(bytes, pieceBytesAt(this.#pieces.length - 1) - piece.bytes), this.#bytes)
    this.#change(piece, (file) => file.write([added], piece.bytes))
    if (piece.bytes === largePieceBytes) this.#trimmed = this.#trimmed.then(() => this.#trim(piece))
  }

  /**
   * Frees the blocks that XFS has preallocated beyond the end of a large file. The sync comes first, because the
   * truncation would otherwise write the file back while the event loop waits.
   */
  async #trim({ number }: Piece): Promise<void> {
    try {
      const file = this.#disk.open(`${this.#directory}/${number}`, 'write')
      await file
        .sync()
        .then(() => file.truncate(file.size()))
        .finally(() => file.close())
    } catch (error) {
      // The file may have been released meanwhile. Otherwise XFS frees the blocks by itself, within minutes.
      if (!(error instanceof Faulted)) throw error
    }
  }

  /**
   * Frees up to `bytes` by truncating the last filler file. If the truncation fails, the whole file is deleted instead.
   * @throws Faulted if the file cannot be deleted
   */
  #shorten(bytes: number): void {
    const piece = this.#pieces.at(-1) as Piece
    const size = piece.bytes - bytes
    if (size > 0 && succeeds(() => this.#change(piece, (file) => file.truncate(size)))) return
    this.#disk.remove(`${this.#directory}/${piece.number}`)
    this.#pieces.pop()
    this.#bytes -= piece.bytes
  }

  /**
   * Applies `change` to a filler file, and records the file's new size even if the change fails halfway.
   * @throws Faulted if the file cannot be opened or changed
   */
  #change(piece: Piece, change: (file: File) => void): void {
    const file = this.#disk.open(`${this.#directory}/${piece.number}`, 'create')
    try {
      try {
        change(file)
      } finally {
        const bytes = file.size()
        this.#bytes += bytes - piece.bytes
        piece.bytes = bytes
      }
    } finally {
      file.close()
    }
  }
}

/**
 * Runs `action`, and returns false on an I/O error. The error can be dropped, because a broker works without reserved
 * space, and the partitions' logs report a failed disk.
 */
function succeeds(action: () => void): boolean {
  try {
    action()
    return true
  } catch (error) {
    if (error instanceof Faulted) return false
    throw error
  }
}

/** All calls of `noise` share this memory, because about 30 MB of new buffers trigger a full garbage collection. */
let noiseMemory = new Int32Array(0)

/**
 * Returns pseudorandom bytes, which are valid until the next call. A file system could compress or deduplicate zeros,
 * which would reserve no space.
 * @source Marsaglia, "Xorshift RNGs"
 */
function noise(bytes: number, seed: number): Buffer {
  const wordCount = Math.ceil(bytes / 4)
  if (noiseMemory.length < wordCount) noiseMemory = new Int32Array(wordCount)
  const words = noiseMemory.subarray(0, wordCount)
  let state = Math.imul(seed + 1, 0x9e3779b1) || 1
  for (let at = 0; at < words.length; at++) {
    state ^= state << 13
    state ^= state >>> 17
    state ^= state << 5
    words[at] = state
  }
  return Buffer.from(words.buffer, 0, bytes)
}
