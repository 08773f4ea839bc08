/**
 * Removes the objects of a partition that its manifest does not name: expired ones, replaced index objects, and uploads
 * that failed or came from a deposed leader. It compares a listing with the manifest, so nothing has to be remembered
 * about them, and an upload that arrives long after its timeout is found too.
 */
import { assert } from '../../base/assert.ts'
import type { StoredObject } from '../../io/object-store.ts'
import { headOf, type ManifestState, type RemoteRange } from '../../log/state/manifest.ts'
import { type ParsedObjectKey, parseObjectKey } from '../../log/state/object-key.ts'
import { readIndex, readIndexEnd } from '../object-format.ts'
import type { OwnHistory } from './own-history.ts'
import { nullIfLost } from './stored-ranges.ts'
import type { UploadContext } from './tiered-partition.ts'

type SweepContext = Pick<UploadContext, 'store' | 'world' | 'intervalMs' | 'totals'>
type Owner = Pick<OwnHistory, 'deletable' | 'keptFrom' | 'keepsDropped' | 'owns' | 'verify'>
type ListedObject = StoredObject & ParsedObjectKey

/** What one step keeps: the objects of the manifest, and the expired ones from an offset on. */
interface Kept {
  readonly manifest: ManifestState
  readonly from: number
}

/** The delays between sweeps of the whole prefix grow by this factor, up to a day. */
const delayFactor = 4
const delayMsMin = 1000
const delayMsMax = 86_400_000

export class ObjectSweep {
  readonly #context: SweepContext
  readonly #prefix: string
  readonly #owner: Owner
  /** The offset below which the expired objects were last removed. */
  #sweptTo = 0
  #wasKeepingDropped = false
  /** The sweep of the whole prefix that is under way, and the last key that it has seen. */
  #cursor: { after: string | undefined } | null = null
  #dueMs = -Infinity
  #delayMs: number
  /** How many sweeps of the whole prefix have ended. The parts of snapshots are swept after each. */
  completed = 0

  constructor(context: SweepContext, prefix: string, owner: Owner) {
    this.#context = context
    this.#prefix = prefix
    this.#owner = owner
    this.#delayMs = Math.max(delayMsMin, context.intervalMs)
  }

  /** There may be garbage, now or later, as after a failed upload. Sweeps follow soon, and then ever more rarely. */
  expectGarbage(): void {
    const { world, intervalMs } = this.#context
    this.#delayMs = Math.max(delayMsMin, intervalMs)
    this.#dueMs = Math.min(this.#dueMs, world.clock.monotonic() + this.#delayMs)
  }

  /**
   * Removes what has expired, and sweeps one more page of the whole prefix. Returns whether there are more pages.
   * @param manifest committed. No upload of this leader is in progress or has followed it
   * @throws Faulted, Refused
   */
  async step(manifest: ManifestState): Promise<boolean> {
    const { deletable, keptFrom, keepsDropped } = this.#owner
    if (this.#wasKeepingDropped && !keepsDropped) this.expectGarbage()
    this.#wasKeepingDropped = keepsDropped
    if (deletable === 'nothing') return false
    const kept = { manifest, from: keptFrom }
    if (kept.from !== this.#sweptTo) {
      let after: string | undefined
      do after = await this.#sweepPage(kept, after, kept.from)
      while (after !== undefined)
      this.#sweptTo = kept.from
    }
    if (this.#cursor === null && this.#context.world.clock.monotonic() >= this.#dueMs) {
      this.#cursor = { after: undefined }
      this.#dueMs = Infinity
    }
    if (this.#cursor === null || deletable === 'expired') return false
    this.#cursor.after = await this.#sweepPage(kept, this.#cursor.after, Infinity)
    if (this.#cursor.after !== undefined) return true
    this.#cursor = null
    this.completed++
    this.#dueMs = Math.min(this.#dueMs, this.#context.world.clock.monotonic() + this.#delayMs)
    this.#delayMs = Math.min(delayMsMax, this.#delayMs * delayFactor)
    return false
  }

  /** Sweeps the objects after a key that begin below `bound`. Returns the key to continue after, if any. */
  async #sweepPage(kept: Kept, after: string | undefined, bound: number): Promise<string | undefined> {
    const { objects, isTruncated } = await this.#context.store.list(this.#prefix, after)
    const named = new NamedObjects(this.#context, kept.manifest)
    const garbage: ListedObject[] = []
    let hasMore = isTruncated
    for (const stored of objects) {
      const name = parseObjectKey(stored.key)
      if (name === null) continue
      if (name.baseOffset >= bound) {
        hasMore = false
        break
      }
      const object = { ...stored, ...name }
      if (!this.#owner.owns(object) || (await named.has(object.key, object.baseOffset))) continue
      if (!(await this.#isStillKept(object, kept))) garbage.push(object)
    }
    if (garbage.length > 0) await this.#remove(garbage, kept)
    return hasMore ? objects.at(-1)?.key : undefined
  }

  /** Whether a backup may need an object that the manifest does not name. An index lives as long as what it lists. */
  async #isStillKept(object: ListedObject, { manifest, from }: Kept): Promise<boolean> {
    const { kind, baseOffset } = object
    if (this.#owner.keepsDropped && baseOffset >= headOf(manifest)) return true
    if (kind === 'records') return from <= baseOffset && baseOffset < headOf(manifest)
    if (baseOffset > headOf(manifest)) return false
    return baseOffset >= from || ((await nullIfLost(readIndexEnd(this.#context.store, object))) ?? 0) > from
  }

  /** Any history that had uploaded one of the listed objects has a copy by now, so the owner looks again first. */
  async #remove(garbage: readonly ListedObject[], { manifest }: Kept): Promise<void> {
    const { store, totals } = this.#context
    const owner = this.#owner
    await owner.verify()
    if (owner.deletable === 'nothing' || !garbage.every((object) => owner.owns(object)))
      return this.expectGarbage()
    const keys = garbage.map(({ key }) => key)
    const isInUse = manifest.entries.some(({ key }) => keys.includes(key))
    assert(!isInUse, 'an object that the manifest names is never removed')
    await store.remove(keys)
    totals.removedObjects += garbage.length
  }
}

/** Looks objects up in a manifest, in the order of their offsets. It holds one index object for each depth. */
class NamedObjects {
  readonly #context: SweepContext
  readonly #manifest: ManifestState
  /** The index objects on the way to the last object. `ranges` is null for one that is missing or damaged. */
  readonly #path: { readonly key: string; readonly ranges: readonly RemoteRange[] | null }[] = []

  constructor(context: SweepContext, manifest: ManifestState) {
    this.#context = context
    this.#manifest = manifest
  }

  /** An object that an unreadable index may list counts as named. @throws StoreFaulted */
  async has(key: string, baseOffset: number): Promise<boolean> {
    let ranges: readonly RemoteRange[] | null = this.#manifest.entries
    for (let depth = 0; ranges !== null; depth++) {
      const range: RemoteRange | undefined = ranges.findLast((one) => one.baseOffset <= baseOffset)
      if (range?.key === key) return true
      if (range?.kind !== 'index' || range.endOffset <= baseOffset) return false
      let index = this.#path[depth]
      if (index?.key !== range.key)
        index = { key: range.key, ranges: await nullIfLost(readIndex(this.#context.store, range)) }
      this.#path[depth] = index
      ranges = index.ranges
    }
    return true
  }
}
