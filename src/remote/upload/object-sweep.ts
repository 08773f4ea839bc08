/**
 * Removes the objects of a partition that its manifest does not name: expired ones, replaced index objects, and uploads
 * that failed or came from a deposed leader. It compares a listing with the manifest, so nothing has to be remembered
 * about them, and an upload that arrives long after its timeout is found too.
 */
import { StoreFaulted } from '../../io/object-store.ts'
import type { ManifestState, RemoteRange } from '../../log/state/manifest.ts'
import { parseObjectKey, readIndex } from '../object-format.ts'
import type { UploadContext } from './tiered-partition.ts'

type SweepContext = Pick<UploadContext, 'store' | 'world' | 'intervalMs' | 'totals'>

/** The delays between sweeps of the whole prefix grow by this factor, up to a day. */
const delayFactor = 4
const delayMsMin = 1000
const delayMsMax = 86_400_000

export class ObjectSweep {
  readonly #context: SweepContext
  readonly #prefix: string
  readonly #epoch: number
  /** The manifest's first entry, or its start, when the objects below that were last removed. */
  #head: string | number | null = null
  /** The sweep of the whole prefix that is under way, and the last key that it has seen. */
  #cursor: { after: string | undefined } | null = null
  #dueMs = -Infinity
  #delayMs: number

  constructor(context: SweepContext, prefix: string, epoch: number) {
    this.#context = context
    this.#prefix = prefix
    this.#epoch = epoch
    this.#delayMs = Math.max(delayMsMin, context.intervalMs)
  }

  /** An upload has failed, and may have left an object now or later. Sweeps follow soon, and then ever more rarely. */
  uploadFailed(): void {
    const { world, intervalMs } = this.#context
    this.#delayMs = Math.max(delayMsMin, intervalMs)
    this.#dueMs = Math.min(this.#dueMs, world.clock.monotonic() + this.#delayMs)
  }

  /** Begins a sweep of the whole prefix if one is due. Returns whether it did. */
  maybeBegin(): boolean {
    if (this.#cursor !== null || this.#context.world.clock.monotonic() < this.#dueMs) return false
    this.#cursor = { after: undefined }
    this.#dueMs = Infinity
    return true
  }

  /**
   * Removes what has expired, and sweeps one more page of the whole prefix. Returns whether there are more pages.
   * @param manifest committed and copied to the store. No upload of this leader is in progress or has followed it
   * @throws StoreFaulted
   */
  async step(manifest: ManifestState): Promise<boolean> {
    const [first] = manifest.entries
    const head = first?.key ?? manifest.start
    if (head !== this.#head) {
      let after: string | undefined
      do after = await this.#sweepPage(manifest, after, first?.baseOffset ?? Infinity)
      while (after !== undefined)
      this.#head = head
    }
    if (this.#cursor === null) return false
    this.#cursor.after = await this.#sweepPage(manifest, this.#cursor.after, Infinity)
    if (this.#cursor.after !== undefined) return true
    this.#cursor = null
    this.#dueMs = Math.min(this.#dueMs, this.#context.world.clock.monotonic() + this.#delayMs)
    this.#delayMs = Math.min(delayMsMax, this.#delayMs * delayFactor)
    return false
  }

  /** Sweeps the objects after a key that begin at or below `lastOffset`. Returns the key to continue after, if any. */
  async #sweepPage(
    manifest: ManifestState,
    after: string | undefined,
    lastOffset: number,
  ): Promise<string | undefined> {
    const { store, totals } = this.#context
    const { objects, isTruncated } = await store.list(this.#prefix, after)
    const named = new NamedObjects(this.#context, manifest)
    const garbage: string[] = []
    let hasMore = isTruncated
    for (const { key } of objects) {
      const object = parseObjectKey(key)
      if (object === null) continue
      if (object.baseOffset > lastOffset) {
        hasMore = false
        break
      }
      // A later leader may still commit its own uploads, but none from this epoch or an earlier one.
      if (object.epoch > this.#epoch || object.epoch < manifest.ownedEpoch) continue
      if (!(await named.has(key, object.baseOffset))) garbage.push(key)
    }
    if (garbage.length > 0) await store.remove(garbage)
    totals.removedObjects += garbage.length
    return hasMore ? objects.at(-1)?.key : undefined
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
      if (index?.key !== range.key) index = { key: range.key, ranges: await this.#read(range) }
      this.#path[depth] = index
      ranges = index.ranges
    }
    return true
  }

  async #read(range: RemoteRange): Promise<RemoteRange[] | null> {
    try {
      return await readIndex(this.#context.store, range)
    } catch (error) {
      if (error instanceof StoreFaulted && (error.failure === 'missing' || error.failure === 'damaged'))
        return null
      throw error
    }
  }
}
