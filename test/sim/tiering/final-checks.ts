/** What must hold of the tiered topics when the cluster has settled. */
import { isDeepStrictEqual } from 'node:util'
import { partitionName } from '../../../client/base/partition.ts'
import { errorName } from '../../../src/base/error-codes.ts'
import { StoreFaulted } from '../../../src/io/object-store.ts'
import { headOf, type Manifest, type ManifestState, uploadedEnd } from '../../../src/log/state/manifest.ts'
import { parseObjectKey } from '../../../src/log/state/object-key.ts'
import { ListOffsets } from '../../../src/protocol/apis/list-offsets.ts'
import { historyOfObject } from '../../../src/remote/histories.ts'
import { parseCopy, readCopy } from '../../../src/remote/manifest-copy.ts'
import { readIndexEnd } from '../../../src/remote/object-format.ts'
import type { QuorumMember } from '../../../src/replica/quorum-member.ts'
import { ClusterClient } from '../cluster-client.ts'
import { type Context, pick } from '../context.ts'
import { type ReplicaView, viewReplicas } from '../replica-views.ts'
import type { StateChecker } from '../state-checker.ts'
import { type Placement, placements } from '../workloads/probes.ts'
import { rangesOf, readerOf } from './stored-objects.ts'

export class FinalChecks {
  readonly #context: Context
  readonly #checker: StateChecker

  constructor(context: Context, checker: StateChecker) {
    this.#context = context
    this.#checker = checker
  }

  /** Reports violations. Resolves with what has not happened yet, or null. */
  async run(): Promise<string | null> {
    const client = new ClusterClient(this.#context, 'checker of the tiers')
    try {
      const placed = await placements(client, this.#context.plan.brokers[0] ?? 1)
      if (placed === null) return 'no answer'
      let problem = await this.#checkStore(placed)
      for (const placement of placed) problem ??= await this.#checkPlainTopic(client, placement)
      return problem
    } catch (error) {
      if (error instanceof StoreFaulted) return error.message
      throw error
    } finally {
      client.close()
    }
  }

  /** The store holds every closed segment, the kept snapshots, a current copy of each manifest, and nothing else. */
  async #checkStore(placed: readonly Placement[]): Promise<string | null> {
    const { objects } = this.#checker.manifests
    const unexplained = new Set(objects.keys())
    for (const placement of placed) {
      const leader = this.#leaderOf(placement)
      if (leader === null) return `${partitionName(placement)} has no leader`
      const { manifest, closedSegments } = leader.log
      const closedEnd = closedSegments.at(-1)?.endOffset ?? 0
      if (this.#isUploading(placement) && uploadedEnd(manifest) < closedEnd)
        return `tier-stalled: ${partitionName(placement)} is uploaded up to ${uploadedEnd(manifest)} of ${closedEnd}`
      for (const key of unexplained)
        if (await this.#mayStay(key, placement, manifest)) unexplained.delete(key)
      const copy = await this.#newestCopy(placement, unexplained)
      if (!isDeepStrictEqual(outline(copy?.manifest), outline(manifest)))
        return `tier-copy: the store's copy of the manifest of ${partitionName(placement)} is stale`
      unexplained.delete(copy?.key ?? '')
      for (const { key } of await rangesOf(objects, manifest)) unexplained.delete(key)
      for (const key of unexplained)
        if (manifest.snapshots?.some((snapshot) => key.startsWith(`${snapshot.key}.`)))
          unexplained.delete(key)
    }
    const [key] = unexplained
    // A recovery may forget a topic, and must leave its objects alone.
    if (key === undefined || this.#checker.hasStartedOver) return null
    return `tier-garbage: nothing refers to ${key}`
  }

  /**
   * An index object stays as long as an object in it. And when an operator gives up a log, what it has uploaded stays in
   * the store, from where it can be restored.
   */
  async #mayStay(key: string, { topicId, partition }: Placement, manifest: ManifestState): Promise<boolean> {
    const { objects } = this.#checker.manifests
    const stored = { key, size: objects.get(key)?.length ?? 0 }
    const object = parseObjectKey(key)
    const name = object ?? parseCopy(stored)
    if (name?.topicId !== topicId || name.index !== partition) return false
    const isExpanded = object?.kind === 'index' && object.baseOffset <= headOf(manifest)
    if (isExpanded && (await readIndexEnd(readerOf(objects), stored)) > headOf(manifest)) return true
    const mayBeLost = this.#context.plan.isLifeCycle === true || this.#checker.hasStartedOver
    const history = (object && historyOfObject(object)) ?? name.epoch
    return mayBeLost && (manifest.revision === 0 || history < manifest.ownedEpoch)
  }

  async #newestCopy(
    { topicId, partition }: Placement,
    keys: Iterable<string>,
  ): Promise<{ key: string; manifest: Manifest } | null> {
    const { objects } = this.#checker.manifests
    const stored = [...keys]
      .sort()
      .map((key) => parseCopy({ key, size: objects.get(key)?.length ?? 0 }))
      .findLast((copy) => copy?.topicId === topicId && copy.index === partition)
    return stored ? { key: stored.key, manifest: (await readCopy(readerOf(objects), stored)).manifest } : null
  }

  async #checkPlainTopic(client: ClusterClient, placement: Placement): Promise<string | null> {
    if (!this.#context.plan.topics.some(({ name }) => name === placement.topic)) return null
    const views = await viewReplicas(this.#checker, placement)
    if (typeof views === 'string') return views
    const view = views.find(({ node }) => node === placement.leader)
    if (view === undefined) return `${partitionName(placement)} has no leader`
    this.#checkSize(view)
    return this.#notExpired(view) ?? (await this.#checkLookups(client, view))
  }

  /** All records expire in the end, even if the clocks are wrong or have jumped. */
  #notExpired(view: ReplicaView): string | null {
    const { topics } = this.#context.plan
    const expires = Number(topics.find(({ name }) => name === view.topic)?.configs['retention.ms']) >= 0
    if (!expires || view.start === view.highWatermark) return null
    return `tier-expiry: ${partitionName(view)} still has the offsets from ${view.start} on`
  }

  /** Retention by size leaves at least retention.bytes, in whichever tier they are. */
  #checkSize(view: ReplicaView): void {
    const { plan, recorder } = this.#context
    const configs = plan.topics.find(({ name }) => name === view.topic)?.configs ?? {}
    const hasOtherCause =
      plan.fullMajority !== undefined ||
      'retention.ms' in configs ||
      'flush.messages' in configs ||
      plan.clients.deletesRecords ||
      plan.isLifeCycle === true ||
      plan.faults.some((fault) => fault.kind === 'switchTiering' && fault.to === 'off')
    const keptBytes = Number(configs['retention.bytes'] ?? Infinity)
    if (!hasOtherCause && view.start > 0 && view.bytes < keptBytes)
      recorder.violate(`tier-size: ${partitionName(view)} keeps ${view.bytes} of ${keptBytes} bytes`)
  }

  /** Looks up the timestamps on both sides of the local log's start, and a few others. */
  async #checkLookups(client: ClusterClient, view: ReplicaView): Promise<string | null> {
    const { records, topic, partition } = view
    const random = this.#context.random.fork('lookups')
    const boundary = records.filter(({ offset }) => Math.abs(offset - view.localStart + 0.5) < 1)
    const others = records.length === 0 ? [] : Array.from({ length: 4 }, () => pick(records, random))
    for (const timestamp of [...boundary, ...others].flatMap((one) => [one.timestamp, one.timestamp + 1])) {
      const partitions = [{ partitionIndex: partition, currentLeaderEpoch: -1, timestamp }]
      const request = { replicaId: -1, isolationLevel: 0, topics: [{ name: topic, partitions }] }
      const row = (await client.at(view.node).ask(ListOffsets, request))?.topics[0]?.partitions[0]
      if (row?.errorCode !== 0) return `ListOffsets: ${row ? errorName(row.errorCode) : 'no answer'}`
      const expected = records.find((one) => one.timestamp >= timestamp)?.offset ?? -1
      // Retention may have removed the record meanwhile.
      if (
        row.offset !== expected &&
        this.#leaderOf({ ...view, leader: view.node })?.log.manifest.start === view.start
      )
        this.#context.recorder.violate(
          `tier-lookup: ${partitionName(view)} has timestamp ${timestamp} at ${expected}, and finds it at ${row.offset}`,
        )
    }
    return null
  }

  #leaderOf({ topicId, partition, leader }: Omit<Placement, 'replicas'>): QuorumMember | null {
    const replica = this.#checker.openReplica(`${topicId}-${partition}`, leader)
    return typeof replica !== 'string' && replica.member.isReady ? replica.member : null
  }

  /** A switch that was not confirmed may have left tiering off. */
  #isUploading({ topic }: Placement): boolean {
    const { topics, faults } = this.#context.plan
    const isSwitched = faults.some((fault) => fault.kind === 'switchTiering' && fault.topic === topic)
    return !isSwitched && topics.some(({ name }) => name === topic)
  }
}

/** What a restore takes from a manifest. */
function outline(manifest: Manifest | undefined): unknown {
  return manifest?.entries.length ? [manifest.start, ...manifest.entries.map(({ key }) => key)] : null
}
