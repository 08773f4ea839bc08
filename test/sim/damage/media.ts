/** Damages segment files, and tells from their bytes alone which batches are intact. */
import { FilePool } from '../../../src/log/files/file-pool.ts'
import { cleanedSuffix } from '../../../src/log/files/names.ts'
import { type SegmentFile, segmentFiles } from '../../../src/log/recovery/dump.ts'
import { isDamage } from '../../../src/log/segment/segment.ts'
import { RecoveryPoint } from '../../../src/log/state/recovery-point.ts'
import * as batch from '../../../src/records/batch.ts'
import { checkBatch } from '../../../src/records/scan.ts'
import type { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import type { DiskOperation, SimDisk } from '../../../src/testkit/world/sim-disk.ts'
import type { DamageKind } from './configs.ts'

/** The bytes [from, to) of a file. */
export interface Extent {
  readonly from: number
  readonly to: number
}

export interface StoredBatch extends Extent {
  readonly segment: SegmentFile
  readonly offset: number
  readonly endOffset: number
}

export interface Damage extends Extent {
  readonly kind: DamageKind
}

const pageBytes = 4096
const magicAt = 16
/** The fields that no checksum covers, and the checksum. */
const identityBytes = 21

export const overlap = (a: Extent, b: Extent): boolean => a.from < b.to && b.from < a.to
const identityAt = (bytes: Buffer, at: number): string => bytes.toString('latin1', at, at + identityBytes)
const isZeros = (bytes: Buffer): boolean => bytes.every((byte) => byte === 0)

/** Draws damage that hits a batch. Zeros and bad sectors also hit its neighbors. */
export function damageAt({ from, to, segment }: StoredBatch, kind: DamageKind, random: SeededRandom): Damage {
  const length = kind === 'header' ? (random.chance(0.5) ? identityBytes : batch.batchHeaderSize) : to - from
  const at = from + random.below(length)
  if (kind === 'header' || kind === 'records') return { kind, from: at, to: at + 1 }
  if (kind === 'zeros') return { kind, from: at, to: Math.min(segment.bytes, at + 1 + random.below(600)) }
  const page = at - (at % pageBytes)
  return { kind, from: page, to: Math.min(segment.bytes, page + pageBytes) }
}

/** Returns 0 for a placeholder that a power loss has torn. No plan damages the file in another way. */
function recoveryPointOf(disk: SimDisk, directory: string): number {
  const files = new FilePool({ disk: disk.mount(), openMax: 2 })
  try {
    return new RecoveryPoint({ disk: disk.mount(), files, directory }).durable.offset
  } catch (error) {
    if (isDamage(error)) return 0
    throw error
  } finally {
    files.releaseDirectory(directory)
  }
}

export class Media {
  /** By the content of a file, so that a bad sector follows a rename, and a new file of that name has none. */
  readonly #badSectors = new Map<unknown, Damage[]>()
  /** The headers that damage has changed, although their batches may still match their checksums. */
  readonly #wrongHeaders = new Set<string>()
  /** The same for a changed base offset. Such a header can equal the right one of a neighboring empty batch. */
  readonly #wrongOffsets = new Set<string>()

  damage(disk: SimDisk, segment: SegmentFile, damage: Damage, random: SeededRandom): void {
    const { kind, from, to } = damage
    const batches = this.#intactIn(disk, segment)
    disk.damage(segment.path, (before) => {
      const bytes = Buffer.from(before)
      if (kind === 'header' || kind === 'records')
        bytes.writeUInt8(bytes.readUInt8(from) ^ (1 << random.below(8)), from)
      else bytes.fill(0, from, to)
      for (const { from: at, offset } of batches) {
        if (identityAt(bytes, at) === identityAt(before, at)) continue
        const changed = batch.baseOffset(bytes, at) === offset ? this.#wrongHeaders : this.#wrongOffsets
        changed.add(identityAt(bytes, at))
      }
      return bytes
    })
    if (kind !== 'badSector' && kind !== 'deadSector') return
    const content = disk.find(segment.path)
    this.#badSectors.set(content, [...(this.#badSectors.get(content) ?? []), damage])
  }

  failsWithEio(disk: SimDisk, { kind, path, position = 0, bytes }: DiskOperation): boolean {
    const read = { from: position, to: position + bytes }
    if (kind !== 'read') return false
    // An open file keeps the temporary name under which it was created.
    const current = disk.find(path) === null ? path.replace(cleanedSuffix, '') : path
    return this.#unreadableIn(disk, current).some((sector) => overlap(sector, read))
  }

  intactBatches(disk: SimDisk, directory: string): StoredBatch[] {
    return segmentFiles(disk.mount(), directory).flatMap((segment) => this.#intactIn(disk, segment))
  }

  /** Returns the first place below `directory` that holds neither the next batch nor preallocated zeros, or null. */
  firstDamage(disk: SimDisk, directory: string): string | null {
    for (const segment of segmentFiles(disk.mount(), directory)) {
      let end = { to: 0, endOffset: segment.baseOffset }
      for (const next of this.#intactIn(disk, segment))
        if (next.from === end.to && next.offset === end.endOffset) end = next
      const isComplete = end.endOffset >= (segment.nextBaseOffset ?? 0)
      if (!isComplete || !isZeros(disk.bytesOf(segment.path).subarray(end.to)))
        return `${segment.path} is damaged at byte ${end.to}, offset ${end.endOffset}`
    }
    return null
  }

  /** Whether damage hides where a log ended: the headers after its last intact batch miss its recovery point or the end of its bytes. */
  hidesEnd(disk: SimDisk, directory: string): boolean {
    const segment = segmentFiles(disk.mount(), directory).find((one) => one.nextBaseOffset === undefined)
    if (segment === undefined) return false
    const bytes = disk.bytesOf(segment.path)
    const durable = recoveryPointOf(disk, directory)
    // No checksum covers a base offset, so only a batch that its predecessor confirms is sure to count.
    const last = this.#intactIn(disk, segment).findLast(
      (one, index, all) => one.from === (all[index - 1]?.to ?? 0),
    )
    let { to: at, endOffset } = last ?? { to: 0, endOffset: segment.baseOffset }
    let hasMetRecoveryPoint = endOffset >= durable
    while (at + batch.batchHeaderSize <= bytes.length && !isZeros(bytes.subarray(at))) {
      const size = batch.batchSize(bytes, at)
      if (batch.baseOffset(bytes, at) !== endOffset || size < batch.batchHeaderSize) return true
      endOffset = batch.nextOffset(bytes, at)
      at += size
      hasMetRecoveryPoint ||= endOffset === durable
    }
    return !hasMetRecoveryPoint || at > bytes.length || !isZeros(bytes.subarray(at))
  }

  /** A bad sector holds zeros until it is written again. */
  #unreadableIn(disk: SimDisk, path: string): Damage[] {
    return (this.#badSectors.get(disk.find(path)) ?? []).filter(
      ({ kind, from, to }) => kind === 'deadSector' || isZeros(disk.bytesOf(path).subarray(from, to)),
    )
  }

  #intactIn(disk: SimDisk, segment: SegmentFile): StoredBatch[] {
    const bytes = disk.bytesOf(segment.path)
    const found: StoredBatch[] = []
    for (let from = 0; from + batch.batchHeaderSize <= bytes.length; from++) {
      if (bytes[from + magicAt] !== batch.currentMagic || !checkBatch(bytes, from, bytes.length).ok) continue
      const previous = found.at(-1) ?? { to: 0, endOffset: segment.baseOffset }
      const isNext = from === previous.to && batch.baseOffset(bytes, from) === previous.endOffset
      const identity = identityAt(bytes, from)
      if (this.#wrongHeaders.has(identity) || (this.#wrongOffsets.has(identity) && !isNext)) continue
      const to = from + batch.batchSize(bytes, from)
      found.push({
        segment,
        from,
        to,
        offset: batch.baseOffset(bytes, from),
        endOffset: batch.nextOffset(bytes, from),
      })
      from = to - 1
    }
    const unreadable = this.#unreadableIn(disk, segment.path)
    return found.filter((one) => !unreadable.some((sector) => overlap(sector, one)))
  }
}
