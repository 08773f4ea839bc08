/**
 * The work of a partition's leader on the remote tier, during one epoch. It does one thing at a time, and decides each
 * from the committed manifest, so a failure at any point leaves nothing to undo:
 *
 *     put the object ──► commit its control entry ──► copy the manifest ──► commit a local start ──► remove the garbage
 */
import { assert } from '../../base/assert.ts'
import { Faulted } from '../../base/errors.ts'
import { StoreFaulted } from '../../io/object-store.ts'
import type { SegmentSummary } from '../../log/log.ts'
import {
  isAheadOfManifest,
  localStartOf,
  type ManifestChange,
  type ManifestState,
  type RemoteRange,
  uploadedEnd,
} from '../../log/state/manifest.ts'
import { objectKey, partitionPrefix } from '../../log/state/object-key.ts'
import { objectId } from '../histories.ts'
import { type BuiltObject, buildIndexObject } from '../object-format.ts'
import { depthOf, epochsBetween, nextLocalStart, runToIndex, segmentToUpload } from './decisions.ts'
import { maybeEndTiering } from './end-tiering.ts'
import { Leadership } from './leadership.ts'
import { ObjectSweep } from './object-sweep.ts'
import { OwnHistory } from './own-history.ts'
import { readObject } from './read-object.ts'
import { SnapshotUploader } from './snapshot-uploader.ts'
import { entriesOf, findGap } from './stored-ranges.ts'
import type { TieredPartition, UploadContext } from './tiered-partition.ts'

/** A partition uploads this many objects before it copies its manifest and lets the others take their turn. */
const uploadsPerTurn = 8

export class PartitionUploader {
  readonly partition: TieredPartition
  readonly history: OwnHistory
  readonly #context: UploadContext
  readonly #leadership: Leadership
  readonly #prefix: string
  readonly #sweep: ObjectSweep
  readonly #snapshots: SnapshotUploader
  /** The active segment is uploaded at most once in an interval, or a busy partition would make tiny objects. */
  #activeDueMs = -Infinity

  /** The partition's replica is the ready leader. */
  constructor(context: UploadContext, partition: TieredPartition) {
    this.partition = partition
    this.#context = context
    this.#leadership = new Leadership(partition)
    this.#prefix = partitionPrefix(context.clusterId, partition.topic.id, partition.index)
    this.history = new OwnHistory(context, this.#leadership, () => this.#sweep.expectGarbage())
    this.#sweep = new ObjectSweep(context, this.#prefix, this.history)
    this.#snapshots = new SnapshotUploader(context, this.#leadership, this.history, this.#prefix, this.#sweep)
  }

  /** Whether the leadership that this uploader belongs to still lasts. */
  get isCurrent(): boolean {
    return this.#leadership.isCurrent
  }

  /** Responds to a change of the copies in the store, without the rest of a turn. @throws Refused, Faulted */
  async claim(): Promise<void> {
    if (await this.#maybeVerify()) await this.history.writeCopy()
  }

  /** Does a bounded share of the work. Returns whether there may be more. @throws Refused, Faulted */
  async turn(): Promise<boolean> {
    await maybeEndTiering(this.#leadership, this.#context)
    if (!(await this.#maybeVerify())) return false
    // A step that the store fails does not hold up the others: a full store still accepts deletions.
    const faults: StoreFaulted[] = []
    const note = (error: unknown): false => {
      if (!(error instanceof StoreFaulted)) throw error
      faults.push(error)
      return false
    }
    await this.#expandFirst().catch(note)
    // The copy comes first as well: it claims the history, and in a full store it needs the free space most.
    await this.history.writeCopy().catch(note)
    // An upload ends with a Raft commit, which full disks can block. In that case, free disk space first by deleting
    // the local copies of segments that are already uploaded.
    if (this.partition.replica.space.lacksMajority) await this.#maybeEvict().catch(note)
    const hasBacklog = this.history.isClaimed && (await this.#uploadSome().catch(note))
    if (this.history.isClaimed) await this.history.writeCopy().catch(note)
    await this.#maybeEvict().catch(note)
    await this.#snapshots.upload().catch(note)
    const hasMorePages = await this.#sweep.step(this.#manifest).catch(note)
    await this.#snapshots.sweep().catch(note)
    if (faults[0] !== undefined) throw faults[0]
    return hasBacklog || hasMorePages
  }

  get #manifest(): ManifestState {
    return this.#leadership.manifest
  }

  /**
   * Compares the log with the store if they may differ, which after a failure shows cheaply whether the store is back.
   * Returns whether the partition has a history. Without snapshots, it needs none until it uploads or deletes records.
   */
  async #maybeVerify(): Promise<boolean> {
    const { revision, start } = this.#manifest
    const { needsListing } = this.history
    if (revision === 0) {
      const isDue =
        needsListing ||
        start > 0 ||
        this.#context.snapshots.areUploaded(this.partition) ||
        this.#nextSegment() !== undefined
      if (!isDue || this.partition.settings.remoteStorage !== 'on') return false
      await this.#context.checkStoreIsUsedBy(this.partition.replica.voters)
    }
    if (revision === 0 || needsListing) await this.history.verify()
    return true
  }

  /** Evicts only records that a copy of the manifest names, and whose objects it has just found in the store. */
  async #maybeEvict(): Promise<void> {
    const { store } = this.#context
    const manifest = this.#manifest
    if (manifest.entries.length === 0) return
    const offset = nextLocalStart(
      this.partition,
      this.partition.replica.log.appendTime(),
      this.history.copiedEnd,
    )
    if (offset === null) return
    assert(offset <= uploadedEnd(manifest), 'only uploaded records leave the disk')
    assert(offset <= this.history.copiedEnd, 'records leave the disk only once the store has their manifest')
    const localStart = localStartOf(manifest)
    const gap = await findGap(store, manifest.entries, localStart, offset)
    if (gap === null) return await this.#leadership.commit({ type: 'localStart', offset })
    const { key, baseOffset } = gap.lost
    const isLocal = Math.max(baseOffset, manifest.start) >= localStart
    if (isLocal) {
      await this.history.verify()
      const epochs = manifest.epochs.filter((one) => one.offset < baseOffset)
      const shortened = { ...this.#manifest, entries: gap.before, epochs }
      await this.#leadership.commit({ type: 'replaced', manifest: shortened })
      this.#sweep.expectGarbage()
    }
    const remedy = isLocal
      ? 'Its records are still on the disk, and are uploaded again'
      : `Put it back, or delete the records below offset ${localStart}`
    throw new StoreFaulted('missing', `the object ${key} is missing or damaged. ${remedy}`)
  }

  #nextSegment(): SegmentSummary | undefined {
    const { clock } = this.#context.world
    this.#leadership.check()
    if (this.partition.settings.remoteStorage !== 'on') return undefined
    const { log } = this.partition.replica
    this.partition.replica.maintenance.maybeRoll()
    return segmentToUpload(this.partition, log.appendTime(), clock.monotonic() >= this.#activeDueMs)
  }

  /** Returns whether the turn has ended before the backlog. */
  async #uploadSome(): Promise<boolean> {
    const { world, intervalMs } = this.#context
    for (let uploads = 0; uploads < uploadsPerTurn; uploads++) {
      const { log, voters } = this.partition.replica
      const segment = this.#nextSegment()
      if (segment === undefined) return false
      const { endOffset } = segment
      if (uploads === 0) await this.#context.checkStoreIsUsedBy(voters)
      await this.history.refresh()
      if (!this.history.isClaimed) return true
      if (!(await this.#upload(segment, endOffset))) return false
      if (!log.closedSegments.includes(segment) && uploadedEnd(log.manifest) >= endOffset)
        this.#activeDueMs = world.clock.monotonic() + intervalMs
      while (await this.#maybeIndex());
    }
    return true
  }

  /** Uploads the next object of a segment, up to `to`. Returns whether it has committed one. */
  async #upload({ lastAppendMs }: SegmentSummary, to: number): Promise<boolean> {
    const { budget, loopBudget, totals, onEvent } = this.#context
    const { partition } = this
    const { log } = partition.replica
    const from = uploadedEnd(this.#manifest)
    if (from >= to || isAheadOfManifest(log)) return false
    const bytesMax = budget.objectBytesMax
    const checkLeads = (): void => this.#leadership.check()
    const bytes = Math.min(bytesMax, log.bytesBetween(from, to))
    const transfer = async () => {
      const source = { partition, from, to, bytesMax, lastAppendMs, loopBudget, checkLeads }
      const object = await readObject(source).catch((error: unknown) => {
        if (error instanceof Faulted && error.source === 'bytes') partition.damaged(error)
        throw error
      })
      if (object === null) return null
      const epochs = epochsBetween(log, from, object.range.endOffset)
      const range = await this.#put(object)
      object.release()
      return { type: 'uploaded', range, epochs } as const
    }
    const change = await this.history.defendDuring(() => budget.run(bytes, transfer))
    if (change === null) return false
    const { range } = change
    await this.#commitObject(change, range)
    totals.uploadedBytes += range.objectBytes
    totals.uploadedObjects++
    const message = `records [${range.baseOffset}, ${range.endOffset}) of ${partition.name} were uploaded to ${range.key}`
    onEvent({ level: 'debug', event: 'remote.uploaded', message, partition: partition.name, key: range.key })
    return true
  }

  /** Replaces a run of entries by an index object. Returns whether there was one. */
  async #maybeIndex(): Promise<boolean> {
    const run = runToIndex(this.#manifest.entries, this.#context.indexEntries)
    if (run?.[0] === undefined) return false
    const range = { ...(await this.#put(buildIndexObject(run))), depth: depthOf(run[0]) + 1 }
    await this.#commitObject({ type: 'indexed', ranges: [range] }, range)
    return true
  }

  /**
   * Replaces a first entry that is an index object by what it lists, so that retention can decide about single objects,
   * and a log start inside it frees those below.
   */
  async #expandFirst(): Promise<void> {
    for (let [first] = this.#manifest.entries; first?.kind === 'index'; [first] = this.#manifest.entries)
      await this.#leadership.commit({ type: 'indexed', ranges: await entriesOf(this.#context.store, first) })
  }

  /** Every attempt has a new key, so that removing what one attempt has left never hits the object of another. */
  async #put({ content, range }: BuiltObject): Promise<RemoteRange> {
    const { store, world } = this.#context
    const key = objectKey(this.#prefix, {
      ...range,
      epoch: this.#leadership.epoch,
      id: objectId(this.#manifest.ownedEpoch, world.random.bytes(8).toString('hex')),
    })
    try {
      await store.put(key, content)
    } catch (error) {
      this.#sweep.expectGarbage()
      throw error
    }
    return { ...range, key }
  }

  /**
   * Adds an uploaded object to the manifest, the replicated list of the log's remote objects. If the object's records
   * have been deleted meanwhile, the commit has no effect, and the object is garbage-collected later.
   */
  async #commitObject(change: ManifestChange, { key }: RemoteRange): Promise<void> {
    try {
      await this.#leadership.commit(change)
    } finally {
      if (!this.partition.replica.log.manifest.entries.some((entry) => entry.key === key))
        this.#sweep.expectGarbage()
    }
  }
}
