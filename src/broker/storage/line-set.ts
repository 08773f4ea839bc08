/**
 * A durable set of short lines, in a file of fixed-size slots:
 *
 *     slot (64 bytes): the line, padded with spaces to 55 bytes; its CRC-32C in 8 hex digits; a line feed
 *
 * A slot with a wrong checksum is free. A torn write can therefore affect only a line that was being added or
 * deleted, deleting needs no disk space, and the file needs no compaction. All changes that arrive during a sync
 * share the next one (group commit).
 */
import { assert } from '../../base/assert.ts'
import { crc32c } from '../../base/crc32c.ts'
import { GroupCommit } from '../../io/group-commit.ts'
import type { Disk } from '../../io/world.ts'
import type { StoredFile } from '../../log/files/stored-file.ts'
import { readCheckedFile, replaceWholeFile } from '../../log/files/whole-file.ts'

const slotBytes = 64
export const lineBytes = 55
const freeSlot = `${' '.repeat(slotBytes - 1)}\n`

export class LineSet implements StoredFile {
  readonly #disk: Disk
  readonly #directory: string
  readonly path: string
  /** The content of each slot; null where it is free. */
  readonly #lines: (string | null)[] = []
  readonly #slotOf = new Map<string, number>()
  readonly #free: number[] = []
  /** The slots that the next write covers. */
  #dirty = { from: Infinity, to: 0 }
  #isNameDurable = false
  /** Whether the next write replaces the file, because a write into a bad sector would fail. */
  #isDamaged = false
  readonly #writes = new GroupCommit(() => this.#writeDirty())

  /** Loads the set from its file; a missing file gives an empty set. @throws Faulted */
  constructor(disk: Disk, directory: string, name: string) {
    this.#disk = disk
    this.#directory = directory
    this.path = `${directory}/${name}`
    const text = readCheckedFile({ disk, files: disk }, this.path, () => {
      this.#isDamaged = true
    }).toString('latin1')
    for (let slot = 0; (slot + 1) * slotBytes <= text.length; slot++) {
      const line = lineIn(text.slice(slot * slotBytes, (slot + 1) * slotBytes))
      const isUsed = line !== null && !this.#slotOf.has(line)
      this.#lines.push(isUsed ? line : null)
      if (isUsed) this.#slotOf.set(line, slot)
      else this.#free.push(slot)
    }
    // Write everything again with the next flush: an earlier process may have ended before its sync, or with a failed
    // one.
    if (this.#lines.length > 0) this.#markDirty(0, this.#lines.length)
  }

  /** Whether the file is known to be damaged. Right after loading, that means that lines may be missing. */
  get isDamaged(): boolean {
    return this.#isDamaged
  }

  has(line: string): boolean {
    return this.#slotOf.has(line)
  }

  values(): string[] {
    return [...this.#slotOf.keys()]
  }

  add(line: string): void {
    assert(line.length <= lineBytes, `a line fits into its slot: ${line}`)
    if (this.has(line)) return
    const slot = this.#free.pop() ?? this.#lines.length
    this.#slotOf.set(line, slot)
    this.#set(slot, line)
  }

  /** Returns whether the line was in the set. */
  delete(line: string): boolean {
    const slot = this.#slotOf.get(line)
    if (slot === undefined) return false
    this.#slotOf.delete(line)
    this.#free.push(slot)
    this.#set(slot, null)
    return true
  }

  /** Resolves when all changes so far are durable. After a failure the next call writes them again. @throws Faulted */
  flush(): Promise<void> {
    return this.#writes.request()
  }

  /** Checks the lines that are written and stay unchanged during the read. A damaged free slot is still free. */
  async isIntact(read: () => Promise<Buffer>): Promise<boolean> {
    const lines = [...this.#lines]
    await this.flush()
    const stored = await read()
    return lines.every(
      (line, slot) =>
        line === null ||
        line !== this.#lines[slot] ||
        stored.toString('latin1', slot * slotBytes, (slot + 1) * slotBytes) === slotFor(line),
    )
  }

  async storeAgain(): Promise<boolean> {
    this.#isDamaged = true
    await this.flush()
    return true
  }

  #set(slot: number, line: string | null): void {
    this.#lines[slot] = line
    this.#markDirty(slot, slot + 1)
  }

  #markDirty(from: number, to: number): void {
    this.#dirty = { from: Math.min(this.#dirty.from, from), to: Math.max(this.#dirty.to, to) }
  }

  async #writeDirty(): Promise<void> {
    if (this.#isDamaged) await this.#replaceFile()
    const { from, to } = this.#dirty
    if (from >= to) return
    this.#dirty = { from: Infinity, to: 0 }
    try {
      await this.#write(Buffer.from(this.#lines.slice(from, to).map(slotFor).join(''), 'latin1'), from)
    } catch (error) {
      this.#markDirty(from, to)
      throw error
    }
  }

  async #replaceFile(): Promise<void> {
    const disk = this.#disk
    await replaceWholeFile({ disk, files: disk }, this.path, [
      Buffer.from(this.#lines.map(slotFor).join(''), 'latin1'),
    ])
    await disk.syncFolder(this.#directory)
    this.#isDamaged = false
  }

  async #write(bytes: Buffer, slot: number): Promise<void> {
    const file = this.#disk.open(this.path, 'create', 'control')
    try {
      file.write([bytes], slot * slotBytes)
      await file.sync()
    } finally {
      file.close()
    }
    if (!this.#isNameDurable) await this.#disk.syncFolder(this.#directory)
    this.#isNameDurable = true
  }
}

function slotFor(line: string | null): string {
  if (line === null) return freeSlot
  const checksum = crc32c(Buffer.from(line, 'latin1')).toString(16).padStart(8, '0')
  return `${line.padEnd(lineBytes)}${checksum}\n`
}

function lineIn(slot: string): string | null {
  const line = slot.slice(0, lineBytes).trimEnd()
  return line !== '' && slotFor(line) === slot ? line : null
}
