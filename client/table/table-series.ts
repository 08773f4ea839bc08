/** A table's series of snapshots in each partition: finds it, checks that it belongs to this code, and holds the log. */
import { crc32c } from '../../src/base/crc32c.ts'
import { messageOf } from '../../src/base/errors.ts'
import { isSameSeries, type SeriesId, seriesLabel } from '../../src/protocol/snapshot-series.ts'
import { describeStalledHold } from '../../src/protocol/stalled-holds.ts'
import { asKafkaError } from '../base/errors.ts'
import type { Cluster } from '../connection/cluster.ts'
import {
  alterSeries,
  describeSeries,
  isHoldDenied,
  type PartitionSeries,
  type SeriesChange,
  type StoredSeries,
} from '../snapshots/series.ts'
import { findSnapshottedTopic, type SnapshottedTopic } from '../snapshots/snapshotted-topic.ts'
import { readContent, type StoredSnapshot } from '../snapshots/stored-snapshots.ts'
import { decodeHeader, type SnapshotHeader } from './snapshot-content.ts'
import { fromText, toCanonicalText } from './state-text.ts'
import type { StateText, TableModel } from './table-model.ts'
import type { TableTopic } from './table-topic.ts'

export interface SeriesListing extends PartitionSeries {
  /** Clients that knew no names have stored every version in the indexed series, which stands in for a missing own one. */
  readonly own: StoredSeries | undefined
  /** All series of the table's name, the most recently used last. */
  readonly versions: readonly StoredSeries[]
}

export class TableSeries {
  readonly id: SeriesId
  readonly #cluster: Cluster
  readonly #model: TableModel
  readonly #topic: TableTopic
  readonly #fingerprint: string
  /** By partition: the header that was read last. */
  readonly #headers = new Map<number, { readonly uploadId: string; readonly header: SnapshotHeader | null }>()
  #found: SnapshottedTopic | null = null
  /** False after a denial, because every further attempt would add one to the broker's audit log. */
  #mayHold = true

  constructor(cluster: Cluster, model: TableModel, topic: TableTopic) {
    this.#cluster = cluster
    this.#model = model
    this.#topic = topic
    this.id = { name: model.settings.name, version: model.settings.version }
    this.#fingerprint = fingerprintOf(model.initialText)
  }

  async list(partition: number): Promise<SeriesListing> {
    const { topic, name } = this.#model.settings
    this.#found ??= await findSnapshottedTopic(this.#cluster, { topic, partition })
    if (this.#found.topicId !== this.#topic.topicId) await this.#topic.checkUnchanged()
    const listed = await describeSeries(this.#cluster, this.#found, partition)
    // An abandoned name may keep the events of this table's deleted keys forever.
    for (const hold of listed.stalled)
      if (hold.cause === 'unused' && hold.name !== name)
        this.#model.warnOnce(describeStalledHold(topic, hold), hold.name)
    const versions = listed.series.filter((one) => one.name === name)
    const own =
      versions.find((one) => isSameSeries(one, this.id)) ?? versions.find(({ isIndexed }) => isIndexed)
    return { ...listed, own, versions }
  }

  /** Returns null for a snapshot that no table has saved. */
  async headerOf(snapshot: StoredSnapshot): Promise<SnapshotHeader | null> {
    const { partition, uploadId } = snapshot
    const known = this.#headers.get(partition)
    if (known?.uploadId === uploadId) return known.header
    const header = await decodeHeader(readContent(this.#cluster, snapshot))
    this.#headers.set(partition, { uploadId, header })
    return header
  }

  /** Why this code cannot continue a snapshot; null if this version of the table, or an earlier one, has saved it. */
  objectionTo(header: SnapshotHeader | null): string | null {
    const { version } = this.id
    if (header === null) return 'the stored snapshot was not saved by a table'
    if (header.version > version)
      return `the stored snapshot has version ${header.version}, and this table has only version ${version}`
    const isOther = header.version === version && fingerprintOf(header.initial) !== this.#fingerprint
    return isOther ? 'the stored snapshot has the same version, but a different initial state' : null
  }

  /** Whether code with this initial state was the first to hold the series. */
  hasClaimed(series: StoredSeries | undefined): boolean {
    return series?.fingerprint === this.#fingerprint
  }

  /**
   * Holds the log, and returns whether the table may save. It warns if not.
   * @param laterVersion the version whose events keep this one from saving, which the brokers tell operators
   */
  async hold(listing: SeriesListing, action: 'open' | 'renew', laterVersion = 0): Promise<boolean> {
    const { partition, own } = listing
    const { every, keepHistory = false } = this.#model.settings.snapshot ?? {}
    const exact = own !== undefined && isSameSeries(own, this.id) ? own : undefined
    const label = seriesLabel(this.id)
    const isForeign = Boolean(exact?.fingerprint) && !this.hasClaimed(exact)
    // A client without names leaves no fingerprint, so only the header of its snapshot tells which code has saved it.
    const unclaimed = own?.fingerprint === '' || isForeign ? own?.snapshots.at(-1) : undefined
    const header = unclaimed === undefined ? null : await this.headerOf(unclaimed)
    const isAuthor = header?.version === this.id.version && this.objectionTo(header) === null
    if (isForeign && !isAuthor) {
      this.#topic.warn(
        `the snapshots ${label} belong to code with a different initial state, so this table saves none and does not ` +
          'hold the log: give this table its own snapshot.name, or raise snapshot.version',
      )
      return false
    }
    const keeper = listing.versions.findLast(({ keepsHistory }) => keepsHistory)
    if (keeper !== undefined && !keepHistory && every !== undefined && action === 'open')
      this.#topic.warn(
        `it has snapshot.keepHistory: false, so the history is kept only until ${seriesLabel(keeper)} is retired, as it is some days after a new version`,
      )
    const claims =
      every !== undefined && !isForeign && (isAuthor || unclaimed === undefined || exact === undefined)
    const terms = {
      fingerprint: claims ? this.#fingerprint : '',
      keepsHistory: keepHistory,
      adoptsIndexed: isAuthor,
      laterVersion,
    }
    return await this.#alter(partition, action, { ...this.id, ...terms })
  }

  /** A table without the option `snapshot` needs every event, and holds them under the default name. */
  async holdWithoutSnapshots(partition: number): Promise<void> {
    const { versions } = await this.list(partition)
    if (versions.length === 0) await this.#alter(partition, 'hold', this.id)
  }

  async dispute(partition: number, disputedFrom: number): Promise<void> {
    await this.#alter(partition, 'hold', { ...this.id, disputedFrom })
  }

  async #alter(partition: number, action: 'hold' | 'open' | 'renew', change: SeriesChange): Promise<boolean> {
    const { name: topic, topicId } = this.#topic
    const { snapshot } = this.#model.settings
    if (!this.#mayHold) return false
    try {
      await alterSeries(this.#cluster, { topic, topicId, partition }, action, change)
      return true
    } catch (error) {
      if (!isHoldDenied(error)) throw error
      this.#mayHold =
        snapshot?.every !== undefined || asKafkaError(error).code !== 'TOPIC_AUTHORIZATION_FAILED'
      if (snapshot !== undefined) this.#topic.warn(`it does not hold the log: ${messageOf(error)}`)
      return false
    }
  }
}

/** Ignores the order of properties, and the times of Dates, which `new Date()` changes at every start. */
function fingerprintOf(initial: StateText): string {
  const canonical = toCanonicalText(initial === undefined ? undefined : fromText(initial))
  return crc32c(Buffer.from(canonical.replace(/\["Date","-?\w+"\]/g, 'Date'))).toString(16)
}
