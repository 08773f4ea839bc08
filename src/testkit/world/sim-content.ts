/**
 * The bytes of one simulated file: what a process sees, what a loss of power would leave, and the changes in
 * between.
 *
 *     durable ---- pending writes and truncations, in order ----> current
 *
 * A sync applies the first pending changes to the durable bytes. A loss of power keeps any part of them: all,
 * none, a prefix whose last write is torn, or single pages. A page by which the file was about to grow may
 * then hold zeros or garbage.
 */
import { unpooledCopy } from '../../base/buffer-pool.ts'
import type { SeededRandom } from './seeded-random.ts'

const pageSize = 4096
export const sectorSize = 512

type Pending = { kind: 'write'; position: number; bytes: Buffer } | { kind: 'truncate'; size: number }

/** Receives the bytes of a file after a write to [from, to). */
export type WriteListener = (file: Buffer, from: number, to: number) => void

/** A buffer that grows. */
class Bytes {
  #buffer = Buffer.alloc(0)
  size = 0
  readonly #onWrite: WriteListener | undefined

  constructor(onWrite?: WriteListener) {
    this.#onWrite = onWrite
  }

  get view(): Buffer {
    return this.#buffer.subarray(0, this.size)
  }

  write(bytes: Buffer, position: number): void {
    const end = position + bytes.length
    this.#reserve(end)
    if (position > this.size) this.#buffer.fill(0, this.size, position)
    bytes.copy(this.#buffer, position)
    this.size = Math.max(this.size, end)
    this.#onWrite?.(this.view, position, end)
  }

  truncate(size: number): void {
    this.#reserve(size)
    if (size > this.size) this.#buffer.fill(0, this.size, size)
    this.size = size
  }

  read(into: Buffer, position: number): number {
    return position >= this.size
      ? 0
      : this.#buffer.copy(into, 0, position, Math.min(this.size, position + into.length))
  }

  copy(): Bytes {
    const copy = new Bytes()
    copy.write(this.view, 0)
    return copy
  }

  #reserve(size: number): void {
    if (size <= this.#buffer.length) return
    const larger = Buffer.allocUnsafeSlow(Math.max(size, 2 * this.#buffer.length, 256))
    this.view.copy(larger)
    this.#buffer = larger
  }
}

export class SimContent {
  #current = new Bytes()
  readonly #durable: Bytes
  #pending: Pending[] = []
  /** When false, no pending changes are kept, which saves half of the memory and the copies. */
  readonly #canLosePower: boolean
  modifiedMs = 0

  constructor(canLosePower: boolean, onDurable?: WriteListener) {
    this.#durable = new Bytes(onDurable)
    this.#canLosePower = canLosePower
  }

  get size(): number {
    return this.#current.size
  }

  /** The bytes that a process sees; not a copy. */
  get bytes(): Buffer {
    return this.#current.view
  }

  read(into: Buffer, position: number): number {
    return this.#current.read(into, position)
  }

  write(bytes: Buffer, position: number): void {
    this.#current.write(bytes, position)
    if (this.#canLosePower) this.#pending.push({ kind: 'write', position, bytes: unpooledCopy(bytes) })
  }

  truncate(size: number): void {
    this.#current.truncate(size)
    if (this.#canLosePower) this.#pending.push({ kind: 'truncate', size })
  }

  /** How many changes a sync that begins now makes durable: the argument for `makeDurable`. */
  get pendingCount(): number {
    return this.#pending.length
  }

  /** Makes the first `count` pending changes durable. */
  makeDurable(count: number): void {
    for (const change of this.#pending.splice(0, count)) apply(this.#durable, change)
  }

  /**
   * Forgets the pending changes after a failed sync. The kernel marks the pages clean all the same, so the next sync
   * succeeds without writing them.
   */
  dropPending(): void {
    this.#pending = []
  }

  /** The power fails: a random part of the pending changes reaches the disk. Returns whether it has left garbage. */
  losePower(random: SeededRandom): boolean {
    let isGarbled = false
    if (this.#pending.length > 0) {
      const kind = random.below(4)
      if (kind === 0) this.#keepPrefix(random, this.#pending.length)
      else if (kind === 1) this.#keepPrefix(random, random.below(this.#pending.length + 1))
      else if (kind === 2) isGarbled = this.#keepPages(random)
      this.#pending = []
    }
    this.#current = this.#durable.copy()
    return isGarbled
  }

  /** Changes durable bytes without the knowledge of any process, as a failing disk does. */
  damage(change: (bytes: Buffer) => Buffer): void {
    const changed = change(Buffer.from(this.#current.view))
    this.#pending = []
    this.#durable.truncate(0)
    this.#durable.write(changed, 0)
    this.#current = this.#durable.copy()
  }

  #keepPrefix(random: SeededRandom, count: number): void {
    this.makeDurable(count)
    const [torn] = this.#pending
    if (torn?.kind !== 'write') return
    const sectors = random.below(Math.ceil(torn.bytes.length / sectorSize) + 1)
    // Sectors are aligned to the file, not to the write, so that the first one may be a short piece.
    const size = Math.max(0, sectors * sectorSize - (torn.position % sectorSize))
    if (size > 0) this.#durable.write(torn.bytes.subarray(0, size), torn.position)
  }

  #keepPages(random: SeededRandom): boolean {
    let isGarbled = false
    for (const change of this.#pending) {
      if (change.kind === 'truncate') {
        if (random.chance(0.5)) this.#durable.truncate(change.size)
        continue
      }
      let at = 0
      while (at < change.bytes.length) {
        const position = change.position + at
        const size = Math.min(pageSize - (position % pageSize), change.bytes.length - at)
        if (this.#keepPage(random, change.bytes.subarray(at, at + size), position)) isGarbled = true
        at += size
      }
    }
    return isGarbled
  }

  #keepPage(random: SeededRandom, bytes: Buffer, position: number): boolean {
    const fate = random.below(6)
    if (fate < 3) this.#durable.write(bytes, position)
    const grown = position + bytes.length - Math.max(position, this.#durable.size)
    if (fate < 4 || grown <= 0) return false
    // The new size reached the disk and the data did not: the page holds zeros, or what its blocks held
    // before.
    const filling = fate === 4 ? Buffer.alloc(grown) : random.bytes(grown)
    this.#durable.write(filling, position + bytes.length - grown)
    return fate === 5
  }
}

function apply(bytes: Bytes, change: Pending): void {
  if (change.kind === 'write') bytes.write(change.bytes, change.position)
  else bytes.truncate(change.size)
}
