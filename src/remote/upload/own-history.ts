/**
 * A leader's history in the store. It keeps the copy of the manifest current, begins a new history when a different log
 * uses the same one, and decides which objects the leader may delete.
 *
 * A log and a clone of it cannot tell which is the original, so both follow the same rules. Each leadership claims its
 * history with a copy of a new revision, and waits before it deletes anything. Whoever finds a copy that its own log
 * cannot have written, or misses its own, continues in a new history. Neither deletes what both may name.
 */
import { assert } from '../../base/assert.ts'
import { crc32c } from '../../base/crc32c.ts'
import { Faulted, Refused } from '../../base/errors.ts'
import { isTiered } from '../../config/tiered-configs.ts'
import { StoreFaulted } from '../../io/object-store.ts'
import { headOf, type ManifestState, uploadedEnd } from '../../log/state/manifest.ts'
import { type ParsedObjectKey, partitionPrefix } from '../../log/state/object-key.ts'
import { historyOfObject, isOfHistory, readCopies, type StoredHistory } from '../histories.ts'
import { copiesPrefix, copyKey, encodeCopy, type ManifestCopy, type PartitionName } from '../manifest-copy.ts'
import { DeleteWait, Expiries } from './expiries.ts'
import { otherHistoryEvent } from './history-events.ts'
import type { Leadership } from './leadership.ts'
import { isStored } from './stored-ranges.ts'
import type { UploadContext } from './tiered-partition.ts'

/** The copy of the manifest that this leadership has last written. */
interface Claim {
  /** null if it has removed the copy instead, because tiering is off. */
  readonly key: string | null
  /** What the copy was made from. All parts are immutable, so they are compared by identity. */
  readonly source: readonly unknown[]
}

/** A listing is recent enough for a write for this long. A deletion always needs a new one. */
const listingFreshMs = 100

export class OwnHistory {
  /** The beginning of the keys of the partition's copies. */
  readonly prefix: string
  readonly #context: UploadContext
  readonly #leadership: Leadership
  readonly #name: PartitionName
  readonly #onDiscarded: () => void
  readonly #expiries: Expiries
  /** The wait of the objects that the manifest has dropped from its end, and the last copy that has named them. */
  readonly #dropped: DeleteWait
  #droppedAfter: ManifestCopy | null = null
  /** Tells this leadership's copies from those of a cloned log in the same epoch. */
  readonly #writerId: string
  /** The manifest at the beginning of the leadership. */
  readonly #inherited: ManifestState
  /** The copies in the store that this log has written, and all others. */
  #own: readonly StoredHistory[] = []
  #others: readonly StoredHistory[] = []
  #needsListing: boolean
  #listedMs = -Infinity
  #claim: Claim | null = null
  /** The sequence number of the last attempt, which may still arrive if it has failed. */
  #sequence = 0
  /** By this time, any other running log that shares the objects has shown itself. */
  #noticeEndMs = -Infinity
  /** Since when the store has rejected the copy; Infinity if it has accepted the last one. */
  #rejectedSinceMs = Infinity
  /** Wakes `defendDuring`. */
  #wake = (): void => {}

  /** @param onDiscarded called when a different history has gone, so that its objects may be garbage now */
  constructor(context: UploadContext, leadership: Leadership, onDiscarded: () => void) {
    const { clusterId, world } = context
    const { topic, index } = leadership.partition
    this.prefix = copiesPrefix(clusterId, topic.id, index)
    this.#context = context
    this.#leadership = leadership
    this.#name = { clusterId, topicId: topic.id, index }
    this.#onDiscarded = onDiscarded
    this.#expiries = new Expiries(world.clock, context.deleteDelayMs)
    this.#dropped = new DeleteWait(world.clock, context.deleteDelayMs)
    this.#writerId = world.random.bytes(8).toString('hex')
    this.#inherited = leadership.partition.replica.log.manifest
    this.#needsListing = this.#inherited.revision > 0
  }

  /** Whether the copies in the store may differ from those that `verify` has found. */
  get needsListing(): boolean {
    return this.#needsListing
  }

  /** Call it after a failure of the store, which leaves its content uncertain. */
  invalidate(): void {
    this.#needsListing = true
  }

  /** Compares the known copies with the keys that a listing has found. */
  observe(keys: ReadonlySet<string>): void {
    const known = [...this.#own, ...this.#others]
    if (known.length !== keys.size || known.some(({ stored }) => !keys.has(stored.key))) this.invalidate()
    this.#wake()
  }

  /**
   * Awaits an upload, and meanwhile responds to changes of the copies. A slow or throttled upload may take longer than
   * a clone waits before it deletes objects.
   * @returns null if a new history has begun, which does not own the uploaded object
   */
  async defendDuring<Result>(upload: () => Promise<Result>): Promise<Result | null> {
    const { ownedEpoch } = this.#leadership.manifest
    const result = upload()
    const ended = Promise.allSettled([result]).then(() => 'ended')
    const observed = () => new Promise<void>((resolve) => (this.#wake = resolve))
    do {
      if (this.#needsListing) await this.#tryToClaim()
    } while ((await Promise.race([ended, observed()])) !== 'ended')
    const uploaded = await result
    return this.#leadership.manifest.ownedEpoch === ownedEpoch ? uploaded : null
  }

  /** After a failure, the next listing or the rest of the turn tries again. */
  async #tryToClaim(): Promise<void> {
    try {
      await this.verify()
      await this.writeCopy()
    } catch (error) {
      if (!(error instanceof Faulted || error instanceof Refused)) throw error
      this.invalidate()
    }
  }

  /** The offset up to which this history could be restored from the store alone. */
  get copiedEnd(): number {
    const copy = this.#own.at(-1)?.copy
    return copy ? uploadedEnd(copy.manifest) : 0
  }

  /** The highest offset from which all of these series could be restored from the store alone. */
  copiedSnapshotOffset(labels: readonly string[]): number {
    const copied = this.#own.at(-1)?.copy?.manifest.snapshots ?? []
    return Math.min(
      ...labels.map((label) => copied.findLast(({ series = '' }) => series === label)?.offset ?? 0),
    )
  }

  /** The keys of the snapshots in the manifest, and in the copies of all histories. */
  get namedSnapshots(): string[] {
    const copied = [...this.#own, ...this.#others].flatMap(({ copy }) => copy?.manifest ?? [])
    return [this.#leadership.manifest, ...copied].flatMap(({ snapshots = [] }) =>
      snapshots.map(({ key }) => key),
    )
  }

  /**
   * Lists the copies, and begins a new history unless the log has one to itself.
   * @throws StoreFaulted, also for a store that lacks the log's objects; Refused
   */
  async verify(): Promise<void> {
    const before = new Set(this.#others.map(({ id }) => id))
    const found = await readCopies(this.#context.store, this.prefix, [...this.#own, ...this.#others])
    const { revision, ownedEpoch } = this.#leadership.manifest
    const key = this.#claim?.key ?? null
    const isDisplaced = key !== null && !found.some(({ stored }) => stored.key === key)
    const foreign = found.filter((one) => !this.#hasWritten(one))
    if (foreign.length === 0 && isDisplaced) await this.#checkTopicExists()
    if (foreign.length === 0 && (isDisplaced || key === null)) await this.#checkHasObjects(found.at(-1))
    // A recovery begins a history without the store, where a wrong clock may have left a copy with a higher epoch.
    const sortsTooEarly =
      foreign.length === found.length && found.some(({ stored }) => stored.epoch > this.#keyEpoch)
    if (revision === 0 || isDisplaced || sortsTooEarly || foreign.some((one) => isOfHistory(one, ownedEpoch)))
      await this.#begin(found)
    this.#own = found.filter((one) => this.#hasWritten(one))
    this.#others = found.filter((one) => !this.#own.includes(one))
    this.#resumeDropped()
    this.#needsListing = false
    this.#listedMs = this.#context.world.clock.monotonic()
    this.#compareOthers(before)
  }

  /**
   * Continues the delete delay that a previous leader has recorded in its copy of the manifest. A leader that could not
   * record it has left only an empty copy, and the delay then restarts. Where other histories exist, an empty copy is
   * normal and restarts nothing.
   */
  #resumeDropped(): void {
    const copy = this.#own.at(-1)?.copy
    const mayHaveUnrecordedWait = this.#hasEnded && this.#others.length === 0
    if (copy?.writer?.dropped !== undefined) this.#dropped.resume(copy.writer.dropped)
    else if (copy && mayHaveUnrecordedWait && copy.writer?.id !== this.#writerId)
      this.#dropped.resume({ atMs: this.#context.world.clock.now(), waitedMs: 0 })
  }

  /** Calls `verify`, unless that has only just happened. @throws Faulted, Refused */
  async refresh(): Promise<void> {
    const ageMs = this.#context.world.clock.monotonic() - this.#listedMs
    if (this.#needsListing || ageMs >= listingFreshMs) await this.verify()
  }

  /** Whether a copy is from this leadership, or from an earlier state of its log. */
  #hasWritten(found: StoredHistory): boolean {
    if (found.copy?.writer?.id === this.#writerId) return true
    const { ownedEpoch, start } = this.#leadership.manifest
    const { stored } = found
    const isEarlier =
      stored.revision <= this.#inherited.revision && stored.start <= start && stored.epoch <= this.#keyEpoch
    return isEarlier && ownedEpoch === this.#inherited.ownedEpoch && isOfHistory(found, ownedEpoch)
  }

  /** Makes the copies of a new history sort after those that it has found. */
  get #keyEpoch(): number {
    return Math.max(this.#leadership.epoch, this.#leadership.manifest.ownedEpoch)
  }

  /** The controller may have removed the copy for a deletion that this broker has not seen yet. @throws Refused */
  async #checkTopicExists(): Promise<void> {
    await this.#context.catchUp()
    if (!this.#context.hasTopic(this.#name.topicId)) throw new Refused('UNKNOWN_TOPIC_ID')
  }

  /** Keeps the log from being spread over two stores. A copy vouches for the objects that it names. @throws Faulted */
  async #checkHasObjects(newest: StoredHistory | undefined): Promise<void> {
    const { clusterId, topicId, index } = this.#name
    const { entries, localStart } = this.#leadership.manifest
    if (newest?.copy && uploadedEnd(newest.copy.manifest) >= localStart) return
    const uploaded = entries.filter(({ key }) => key.startsWith(partitionPrefix(clusterId, topicId, index)))
    for (const range of new Set([uploaded[0], uploaded.findLast((one) => one.baseOffset < localStart)])) {
      if (range === undefined || (await isStored(this.#context.store, range))) continue
      throw new StoreFaulted(
        'missing',
        `the store lacks objects that were uploaded before, such as ${range.key}. Correct lograft.remote.url, or copy them there. ` +
          'If they are lost, turn remote.storage.enable off, wait for the event remote.disabled, and turn it on again',
      )
    }
  }

  /** Begins a new history. A deposed leader takes its successor's copy for a foreign one, but cannot commit this. */
  async #begin(found: readonly StoredHistory[]): Promise<void> {
    const { manifest, epoch } = this.#leadership
    const highest = found.reduce((id, one) => Math.max(id, one.id, one.stored.epoch), manifest.ownedEpoch)
    // Two logs that find each other at the same moment must not choose the same id again and again.
    const spread = found.length === 0 ? 0 : Math.floor(this.#context.world.random.float() * 8)
    const ownedEpoch = Math.max(epoch, highest + 1) + spread
    await this.#leadership.commit({ type: 'replaced', manifest: { ...manifest, ownedEpoch } })
    this.#claim = null
  }

  /** Reports the histories that have appeared, and prepares to reclaim those that have gone. */
  #compareOthers(before: ReadonlySet<number>): void {
    const { manifest, partition } = this.#leadership
    const { store, onEvent } = this.#context
    const others = new Map(this.#others.map((one) => [one.id, one]))
    // The leader that has begun this history has reported the earlier ones.
    const isEstablished = this.#own.some((one) => isOfHistory(one, manifest.ownedEpoch))
    for (const [id, other] of others) {
      if (before.has(id) || (isEstablished && id < manifest.ownedEpoch)) continue
      onEvent(otherHistoryEvent(store.url, partition, manifest, other))
    }
    if ([...before].every((id) => others.has(id))) return
    this.#giveNotice()
    this.#onDiscarded()
  }

  /** Suspends deletions for the notice period, in which a running clone writes its own copy. */
  #giveNotice(): void {
    const { world, noticeMs } = this.#context
    this.#noticeEndMs = world.clock.monotonic() + noticeMs
  }

  /** Whether tiering was turned off, and the manifest has dropped its objects. */
  get #hasEnded(): boolean {
    const { manifest, partition } = this.#leadership
    return manifest.entries.length === 0 && partition.settings.remoteStorage === 'off'
  }

  /** Whether objects were dropped since the last copy, so that their wait has yet to begin. Tiering may be on again. */
  get #hasJustDropped(): boolean {
    const copy = this.#own.at(-1)?.copy
    if (!copy || copy === this.#droppedAfter || this.#context.deleteDelayMs() === 0) return false
    const wasTiered = copy.manifest.entries.length > 0 || isTiered(new Map(Object.entries(copy.configs)))
    return (
      (this.#hasEnded && wasTiered) || uploadedEnd(copy.manifest) > uploadedEnd(this.#leadership.manifest)
    )
  }

  /** Whether objects that the manifest has dropped from its end are still kept. So are failed uploads, which look the same. */
  get keepsDropped(): boolean {
    return this.#hasJustDropped || this.#dropped.isRunning
  }

  /**
   * An ended history keeps an empty copy for the delay, which it records. It also keeps one beside other histories,
   * because deleting the topic would otherwise delete one of them.
   */
  get #needsCopy(): boolean {
    return !this.#hasEnded || this.keepsDropped || this.#others.length > 0
  }

  get #source(): unknown[] {
    const { entries, start, snapshots } = this.#leadership.manifest
    const { configs, placements } = this.#leadership.partition.topic
    const steps = [this.#expiries.step, this.#dropped.step]
    return [entries, start, snapshots, configs, placements.length, this.#needsCopy, ...steps]
  }

  /** Whether the store has a copy of this history from this leadership. Objects are uploaded only then. */
  get isClaimed(): boolean {
    return typeof this.#claim?.key === 'string'
  }

  get #isCopyCurrent(): boolean {
    return this.#source.every((part, at) => part === this.#claim?.source[at])
  }

  /** Resolves when this history's only copy is current, or is removed if it needs none. @throws Faulted, Refused */
  async writeCopy(): Promise<void> {
    const isCurrent = this.#isCopyCurrent
    if (!isCurrent) await this.refresh()
    const hadClaim = this.#claim !== null
    if (!isCurrent) this.#claim = this.#needsCopy ? await this.#put() : { key: null, source: this.#source }
    this.#rejectedSinceMs = Infinity
    assert(this.#claim !== null, 'a copy of the manifest is removed only when it is replaced or not needed')
    const superseded = this.#own.filter(({ stored }) => stored.key !== this.#claim?.key)
    try {
      if (superseded.length > 0) await this.#context.store.remove(superseded.map(({ stored }) => stored.key))
      this.#own = this.#own.filter((one) => !superseded.includes(one))
    } finally {
      // A clone needs time to respond to the first claim, and to the removal of a copy that it may have written.
      // At revision 1 nothing has been uploaded that a clone could share.
      const isNewClaim = !hadClaim && this.#leadership.manifest.revision > 1
      const isOfOthers = superseded.some(({ copy }) => copy?.writer?.id !== this.#writerId)
      if (isNewClaim || isOfOthers) this.#giveNotice()
    }
  }

  async #put(): Promise<Claim> {
    const { store, world } = this.#context
    const leadership = this.#leadership
    // The manifest lists this log's uploaded objects, and its revision counts the changes to that list. Commit a change
    // without effect, only to raise the revision. A clone of this log still has the old revision, so the clone can tell
    // that it did not write the manifest copy that is uploaded below.
    if (leadership.manifest.revision === this.#inherited.revision)
      await leadership.commit({ type: 'localStart', offset: 0 })
    const { manifest } = leadership
    const { revision, start, ownedEpoch: history } = manifest
    const { name: topicName, placements, configs } = leadership.partition.topic
    const expiries = this.#expiries.advance(headOf(manifest), this.#own.at(-1)?.copy?.writer)
    if (this.#hasJustDropped) {
      this.#droppedAfter = this.#own.at(-1)?.copy ?? null
      this.#dropped.begin()
    }
    const source = this.#source
    const dropped = this.#dropped.isRunning && { dropped: this.#dropped.saved }
    const writer = { history, id: this.#writerId, ...expiries, ...dropped }
    const topic = { topicName, partitions: placements.length, configs: Object.fromEntries(configs) }
    const copy = { ...this.#name, ...topic, manifest, writer }
    const content = encodeCopy(copy)
    const version = { epoch: this.#keyEpoch, revision, start, sequence: ++this.#sequence }
    const key = copyKey(this.#name, version, content)
    this.#rejectedSinceMs = Math.min(this.#rejectedSinceMs, world.clock.monotonic())
    await store.put(key, [content])
    const stored = { ...this.#name, ...version, key, size: content.length, crc: crc32c(content) }
    this.#own = [...this.#own, { id: history, stored, copy, damage: null }]
    return { key, source }
  }

  /** The offset from which expired objects are still kept. */
  get keptFrom(): number {
    return this.#hasEnded && !this.keepsDropped ? Infinity : this.#expiries.keptFrom
  }

  /**
   * What may be deleted now, of the objects that `owns` accepts and the manifest does not name. A full store accepts no
   * copy until something is deleted, so expired objects do not wait for it indefinitely.
   */
  get deletable(): 'nothing' | 'expired' | 'all' {
    const { world, noticeMs } = this.#context
    const nowMs = world.clock.monotonic()
    if (nowMs < this.#noticeEndMs) return 'nothing'
    if (this.#claim !== null && this.#rejectedSinceMs === Infinity) return 'all'
    return nowMs >= this.#rejectedSinceMs + noticeMs ? 'expired' : 'nothing'
  }

  /** Whether only this log can name an object, now and later. Call `verify` after the listing that has found it. */
  owns(object: Pick<ParsedObjectKey, 'id' | 'epoch' | 'baseOffset'>): boolean {
    const { epoch, manifest } = this.#leadership
    const history = historyOfObject(object) ?? Math.min(object.epoch, manifest.ownedEpoch)
    // A history writes its copy before its objects, so the last one that remains inherits all of them.
    if (history !== manifest.ownedEpoch) return this.#others.length === 0
    // A later leader may still commit its own uploads, but none from this epoch or an earlier one.
    if (object.epoch > epoch) return false
    // A later history may have branched from this one, anywhere up to its end.
    return this.#others.every(
      ({ id, copy }) => id < history || (copy !== null && object.baseOffset >= uploadedEnd(copy.manifest)),
    )
  }
}
