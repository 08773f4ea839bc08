/**
 * Uploads the snapshots of a partition with cleanup.policy=snapshot, and removes those that they replace. The manifest
 * names them, so each belongs to the history from whose records it was built.
 */
import { assert } from '../../base/assert.ts'
import type { ErrorName } from '../../base/error-codes.ts'
import { Refused } from '../../base/errors.ts'
import { StoreFaulted } from '../../io/object-store.ts'
import { catalogLabel, type RemoteSnapshot } from '../../log/state/manifest.ts'
import { historyOfObject, objectId } from '../histories.ts'
import { parseSnapshotKey, snapshotKey, snapshotParts, snapshotsPrefix } from '../snapshot-objects.ts'
import type { Leadership } from './leadership.ts'
import type { ObjectSweep } from './object-sweep.ts'
import type { OwnHistory } from './own-history.ts'
import type { SavedSnapshot, UploadContext } from './tiered-partition.ts'

/** Other refusals mean that a leader is changing, or that a newer snapshot has replaced the one being read. */
const damageCodes: readonly ErrorName[] = ['INVALID_RECORD', 'CORRUPT_MESSAGE', 'KAFKA_STORAGE_ERROR']

type SweepSchedule = Pick<ObjectSweep, 'completed' | 'expectGarbage'>

export class SnapshotUploader {
  readonly #context: UploadContext
  readonly #leadership: Leadership
  readonly #history: OwnHistory
  readonly #prefix: string
  readonly #schedule: SweepSchedule
  /** The schedule's count and the snapshots in use at the last complete sweep; null if an upload has begun since. */
  #sweptFor: string | null = null

  /** @param prefix from `partitionPrefix` */
  constructor(
    context: UploadContext,
    leadership: Leadership,
    history: OwnHistory,
    prefix: string,
    schedule: SweepSchedule,
  ) {
    this.#schedule = schedule
    this.#context = context
    this.#leadership = leadership
    this.#history = history
    this.#prefix = snapshotsPrefix(prefix)
  }

  /** Uploads the kept snapshots that the store lacks, or brings back those that the brokers have lost. @throws Faulted, Refused */
  async upload(): Promise<void> {
    const { snapshots } = this.#context
    const { partition } = this.#leadership
    if (!snapshots.areUploaded(partition)) return
    try {
      const { bySeries: saved, hasEverSaved, lost } = await snapshots.of(partition)
      if (!hasEverSaved && this.#hasHadSnapshots) {
        await snapshots.restore(partition, this.#leadership.manifest)
        return
      }
      if (lost.length > 0) {
        const { manifest } = this.#leadership
        const holds = manifest.snapshots?.filter(({ series }) => series === catalogLabel) ?? []
        await snapshots.restore(partition, { ...manifest, snapshots: [...holds, ...lost] })
        return
      }
      const kept = [...saved.values()].flat()
      for (const one of kept) if (this.#isDue(one)) await this.#upload(one, kept)
      await this.#dropOthers(kept, saved)
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      if (damageCodes.includes(error.code))
        throw new StoreFaulted('damaged', `its snapshot cannot be copied: ${error.message}`)
    }
  }

  /** A restored log that lacks its first records may come from a store without snapshots. */
  get #hasHadSnapshots(): boolean {
    const {
      snapshots = [],
      entries: [first],
      start,
    } = this.#leadership.manifest
    const isRestored = first !== undefined && !first.key.includes(this.#leadership.partition.topic.id)
    return snapshots.some(({ series }) => series !== catalogLabel) || (isRestored && start > 0)
  }

  /** An operator may have deleted a snapshot and saved an earlier one. It counts unless records after it are gone. */
  #isDue(saved: SavedSnapshot): boolean {
    const { snapshots = [], start } = this.#leadership.manifest
    return (
      !isAmong(this.#uploaded, saved) && saved.offset >= Math.min(start, newestIn(snapshots, labelOf(saved)))
    )
  }

  /** Those that this history has uploaded. It uploads inherited ones again, because their owner may delete them. */
  get #uploaded(): RemoteSnapshot[] {
    const { snapshots = [], ownedEpoch } = this.#leadership.manifest
    return snapshots.filter(({ key }) => {
      const name = parseSnapshotKey(key)
      return name !== null && key.startsWith(this.#prefix) && historyOfObject(name) === ownedEpoch
    })
  }

  async #upload({ content, ...described }: SavedSnapshot, kept: readonly SavedSnapshot[]): Promise<void> {
    const { world, budget, totals } = this.#context
    const leadership = this.#leadership
    await this.#context.checkStoreIsUsedBy(leadership.partition.replica.voters)
    await this.#history.verify()
    if (!this.#history.isClaimed) return
    const id = objectId(leadership.manifest.ownedEpoch, world.random.bytes(8).toString('hex'))
    const key = snapshotKey(this.#prefix, described.offset, { epoch: leadership.epoch, id })
    this.#sweptFor = null
    for await (const part of snapshotParts(key, content())) {
      leadership.check()
      const put = () => budget.run(part.content.length, () => this.#put(part.key, part.content))
      if ((await this.#history.defendDuring(put)) === null) return
      totals.uploadedBytes += part.content.length
      totals.uploadedObjects++
    }
    const isOwn = (one: RemoteSnapshot): boolean => labelOf(one) === labelOf(described)
    const earlier = this.#uploaded.filter(
      (one) => isOwn(one) && one.offset < described.offset && isAmong(kept, one),
    )
    const others = leadership.manifest.snapshots?.filter((one) => !isOwn(one)) ?? []
    await this.#name([...others, ...earlier, { ...described, key }].sort((a, b) => a.offset - b.offset))
  }

  async #put(key: string, content: Buffer): Promise<void> {
    try {
      await this.#context.store.put(key, [content])
    } catch (error) {
      this.#schedule.expectGarbage()
      throw error
    }
  }

  /** Follows a discard, a trim or a retirement, unless a series would be left without a snapshot for deleted records. */
  async #dropOthers(kept: readonly SavedSnapshot[], series: ReadonlyMap<string, unknown>): Promise<void> {
    const { snapshots = [] } = this.#leadership.manifest
    const current = snapshots.filter((one) => isAmong(kept, one))
    const isRetired = (label: string) => series.has(catalogLabel) && !series.has(label)
    const mayDrop = (label: string) =>
      isRetired(label) || newestIn(current, label) >= this.#leadership.manifest.start
    const remaining = () => snapshots.filter((one) => current.includes(one) || !mayDrop(labelOf(one)))
    if (remaining().length === snapshots.length) return
    await this.#history.verify()
    if (this.#history.isClaimed) await this.#name(remaining())
  }

  async #name(snapshots: readonly RemoteSnapshot[]): Promise<void> {
    const leadership = this.#leadership
    await leadership.commit({ type: 'replaced', manifest: { ...leadership.manifest, snapshots } })
    await this.#history.writeCopy()
  }

  /**
   * Removes the parts that no manifest names, if that may have changed. It also follows each sweep of the other objects,
   * because a put may take effect long after its timeout. @throws Faulted, Refused
   */
  async sweep(): Promise<void> {
    const { store, snapshots, totals } = this.#context
    const history = this.#history
    const state = [this.#schedule.completed, ...history.namedSnapshots].join()
    const { partition } = this.#leadership
    const mayDelete = (): boolean =>
      history.deletable !== 'nothing' && !(partition.settings.remoteStorage === 'off' && history.keepsDropped)
    if (state === this.#sweptFor || !mayDelete() || !snapshots.mayExist(partition)) return
    for (let after: string | undefined, hasMore = true; hasMore;) {
      const { objects, isTruncated } = await store.list(this.#prefix, after)
      await history.verify()
      if (!mayDelete()) return
      const garbage = objects.map(({ key }) => key).filter((key) => this.#isGarbage(key))
      const isInUse = this.#uploaded.some(({ key }) =>
        garbage.some((part) => parseSnapshotKey(part)?.key === key),
      )
      assert(!isInUse, 'a snapshot that the manifest names is never removed')
      if (garbage.length > 0) await store.remove(garbage)
      totals.removedObjects += garbage.length
      after = objects.at(-1)?.key
      hasMore = isTruncated
    }
    this.#sweptFor = state
  }

  #isGarbage(key: string): boolean {
    const name = parseSnapshotKey(key)
    if (name === null || this.#history.namedSnapshots.includes(name.key)) return false
    // Other histories share a snapshot by naming it, not by its offset.
    return this.#history.owns({ ...name, baseOffset: Infinity })
  }
}

type SnapshotIdentity = Pick<RemoteSnapshot, 'series' | 'offset' | 'checksum'>

function labelOf({ series = '' }: SnapshotIdentity): string {
  return series
}

function newestIn(snapshots: readonly SnapshotIdentity[], label: string): number {
  return snapshots.findLast((one) => labelOf(one) === label)?.offset ?? 0
}

function isAmong(snapshots: readonly SnapshotIdentity[], wanted: SnapshotIdentity): boolean {
  const { offset, checksum } = wanted
  return snapshots.some(
    (one) => labelOf(one) === labelOf(wanted) && one.offset === offset && one.checksum === checksum,
  )
}
