/** A table's series of snapshots in each partition: finds it, checks that it belongs to this code, and holds the log. */
import { crc32c } from '../../src/base/crc32c.ts'
import { isSameSeries, type SeriesId, seriesLabel } from '../../src/protocol/snapshot-series.ts'
import { describeStalledHold } from '../../src/protocol/stalled-holds.ts'
import { asKafkaError, type KafkaError } from '../base/errors.ts'
import type { Cluster } from '../connection/cluster.ts'
import { describeExposure, protectionOf } from '../snapshots/log-hold.ts'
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
import { TableFailed } from './table-errors.ts'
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
  /** A denial that stands for all further holds, because each attempt would add one to the broker's audit log. */
  #denial: KafkaError | null = null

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
   * Holds the log. Returns null if the table may save, and otherwise the reason.
   * @param laterVersion the version whose events keep this one from saving, which the brokers tell operators
   * @throws TableFailed if the snapshots of other code would delete events that this table needs
   */
  async hold(listing: SeriesListing, action: 'open' | 'renew', laterVersion = 0): Promise<KafkaError | null> {
    const { partition, own } = listing
    const { every, migrate, keepHistory = false } = this.#model.settings.snapshot ?? {}
    const exact = own !== undefined && isSameSeries(own, this.id) ? own : undefined
    const label = seriesLabel(this.id)
    const isForeign = Boolean(exact?.fingerprint) && !this.hasClaimed(exact)
    // A client without names leaves no fingerprint, so only the header of its snapshot tells which code has saved it.
    const unclaimed = own?.fingerprint === '' || isForeign ? own?.snapshots.at(-1) : undefined
    const header = unclaimed === undefined ? null : await this.headerOf(unclaimed)
    const isAuthor = header?.version === this.id.version && this.objectionTo(header) === null
    if (isForeign && !isAuthor) {
      const conflict = new TableFailed(
        this.#topic.name,
        `the snapshots ${label} belong to code with a different initial state`,
        'give this table its own snapshot.name, or raise snapshot.version',
      )
      if (listing.series.some(({ keepsHistory }) => keepsHistory)) return conflict
      throw conflict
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
    const denial = await this.#alter(partition, action, { ...this.id, ...terms })
    const canMigrate =
      migrate !== undefined && listing.versions.some(({ version }) => version < this.id.version)
    if (denial !== null && action === 'open' && !canMigrate) await this.#checkUnheld(partition, denial)
    return denial
  }

  /** A table without the option `snapshot` needs every event, and holds them under the default name. */
  async holdWithoutSnapshots(partition: number): Promise<void> {
    const { versions } = await this.list(partition)
    const denial = versions.length === 0 ? await this.#alter(partition, 'hold', this.id) : null
    if (denial !== null) await this.#checkUnheld(partition, denial)
  }

  async dispute(partition: number, disputedFrom: number): Promise<void> {
    await this.#alter(partition, 'hold', { ...this.id, disputedFrom })
  }

  /** @throws TableFailed if the table could never start again after the next snapshots of other names */
  async #checkUnheld(partition: number, denial: KafkaError): Promise<void> {
    const { topic, snapshot, allowUnheld } = this.#model.settings
    const source = { topic, partition }
    const protection = await protectionOf(this.#cluster, source, this.id)
    if (protection === 'exposed' && allowUnheld !== true) {
      const { why, advice } = describeExposure(source, this.id, denial)
      throw new TableFailed(topic, why, advice, denial)
    }
    if (protection !== 'held' && snapshot !== undefined)
      this.#topic.warn(`it does not hold the log yet: ${denial.message}`)
  }

  /** Resolves with the denial, or with null. */
  async #alter(
    partition: number,
    action: 'hold' | 'open' | 'renew',
    change: SeriesChange,
  ): Promise<KafkaError | null> {
    const { name: topic, topicId } = this.#topic
    if (this.#denial !== null) return this.#denial
    try {
      await alterSeries(this.#cluster, { topic, topicId, partition }, action, change)
      return null
    } catch (error) {
      if (!isHoldDenied(error)) throw error
      const denial = asKafkaError(error)
      const saves = this.#model.settings.snapshot?.every !== undefined
      if (!saves && denial.code === 'TOPIC_AUTHORIZATION_FAILED') this.#denial = denial
      return denial
    }
  }
}

/** Ignores the order of properties, and the times of Dates, which `new Date()` changes at every start. */
function fingerprintOf(initial: StateText): string {
  const canonical = toCanonicalText(initial === undefined ? undefined : fromText(initial))
  return crc32c(Buffer.from(canonical.replace(/\["Date","-?\w+"\]/g, 'Date'))).toString(16)
}
