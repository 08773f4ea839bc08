/** Finds the topics and histories that can be restored or discarded, by the copies of their manifests. */
import { Refused } from '../base/errors.ts'
import type { ObjectStore } from '../io/object-store.ts'
import { uploadedEnd } from '../log/state/manifest.ts'
import { restoreSourceConfig } from '../protocol/apis/restore-partitions.ts'
import { longestHistory } from '../protocol/remote-history.ts'
import { isOfHistory, listHistories, readCopies, type StoredHistory } from './histories.ts'
import {
  clusterIdsIn,
  copiesPrefix,
  listCopies,
  type ManifestCopy,
  type PartitionName,
  partitionsMax,
} from './manifest-copy.ts'

/** The cluster that lists or restores. */
export interface RestoringCluster {
  readonly clusterId: string
  /** 'absent': a recovery has lost the topic or that it was tiered, or its deletion has kept the objects. */
  stateOf(topicId: string): 'present' | 'beingDeleted' | 'absent'
  /** The id of the history that a partition of a present topic continues; null if that is unknown. */
  currentHistory(partition: PartitionName): Promise<number | null>
}

export interface UploadedExtent {
  readonly startOffset: number
  readonly endOffset: number
  readonly sizeBytes: number
  /** Why its manifest cannot be used. */
  readonly damage: string | null
}

export interface ListedHistory extends UploadedExtent {
  readonly id: number
  /** -1 if it is unknown. */
  readonly writtenAtMs: number
}

export interface OfferedHistory extends ListedHistory {
  /** null if it is damaged. */
  readonly copy: ManifestCopy | null
}

/** Its extent is that of the longest history. */
export interface ListedPartition extends UploadedExtent {
  readonly histories: readonly ListedHistory[]
}

export interface RemoteTopic {
  /** null when no manifest is intact. */
  readonly name: string | null
  readonly clusterId: string
  readonly topicId: string
  /** The configs for a restored topic. */
  readonly configs: readonly { readonly name: string; readonly value: string }[]
  readonly partitions: readonly ListedPartition[]
}

export interface RemoteTopicsPage {
  readonly topics: readonly RemoteTopic[]
  /** The cursor for the next page; null after the last. */
  readonly next: string | null
}

/** A page ends with the topic that reaches this many partitions. */
const pagePartitions = 500
const concurrentReads = 16
const uuidPattern = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/

const nothingUploaded: ListedPartition = {
  startOffset: 0,
  endOffset: 0,
  sizeBytes: 0,
  damage: null,
  histories: [],
}

export class RemoteTopics {
  readonly #store: Pick<ObjectStore, 'get' | 'list' | 'remove'>

  constructor(store: Pick<ObjectStore, 'get' | 'list' | 'remove'>) {
    this.#store = store
  }

  /**
   * Lists one page of topics, in the order of their cluster and topic ids.
   * @throws StoreFaulted unless the failure is that of a single copy
   */
  async list(own: RestoringCluster, name: string | null, cursor: string | null): Promise<RemoteTopicsPage> {
    const { page, next } = await this.#partitionsAfter(own, cursor)
    const names = name === null ? [] : await inRounds(page, (partitions) => this.#nameOf(own, partitions))
    const wanted = page.filter((_, at) => name === null || names[at] === name)
    const described = await inRounds(wanted.flat(), (stored) => this.#describe(own, stored))
    const topics = wanted
      .map((partitions) => topicOf(described.splice(0, partitions.length)))
      .filter(({ partitions }) => partitions.some(({ histories }) => histories.length > 0))
    return { topics, next }
  }

  /** The histories from which `own` may restore a partition, oldest first. @throws StoreFaulted */
  async historiesOf(own: RestoringCluster, partition: PartitionName): Promise<OfferedHistory[]> {
    const all = await listHistories(this.#store, partition)
    const withheld = withheldCount(own, partition)
    if (withheld === 0) return all.map(toOffered)
    if (withheld >= all.length) return []
    // The cluster's own history is the latest, unless a clone has branched from it.
    const id = await own.currentHistory(partition)
    return (id === null ? all.slice(0, -1) : all.filter((one) => !isOfHistory(one, id))).map(toOffered)
  }

  /** Removes the copies of a history's manifest, the superseded ones too. @throws StoreFaulted */
  async discard({ clusterId, topicId, index }: PartitionName, id: number): Promise<void> {
    const copies = await readCopies(this.#store, copiesPrefix(clusterId, topicId, index))
    await this.#store.remove(copies.flatMap((one) => (one.id === id ? one.stored.key : [])))
  }

  /** Whether a topic has objects, but no history. @throws StoreFaulted */
  async isDiscarded(clusterId: string, topicId: string): Promise<boolean> {
    const has = async (prefix: string): Promise<boolean> =>
      (await this.#store.list(prefix)).objects.length > 0
    return !(await has(copiesPrefix(clusterId, topicId))) && (await has(`${clusterId}/${topicId}/`))
  }

  /** Returns the partitions that may offer a history, by topic. A cursor is 'CLUSTER ID/TOPIC ID'. */
  async #partitionsAfter(own: RestoringCluster, cursor: string | null) {
    if (cursor !== null && !/^[\w.-]+\/[0-9a-f-]{36}$/.test(cursor))
      throw new Refused('INVALID_REQUEST', 'the cursor is not that of an earlier page')
    const [fromCluster = '', fromTopic] = cursor?.split('/') ?? []
    const page: PartitionName[][] = []
    let partitions = 0
    for (const clusterId of (await clusterIdsIn(this.#store)).sort()) {
      if (clusterId < fromCluster) continue
      // '~' sorts after every character of a key, so this skips the copies of the cursor's topic.
      const after = clusterId === fromCluster ? `${copiesPrefix(clusterId, fromTopic)}~` : undefined
      for await (const stored of this.#partitionsOf(own, clusterId, after)) {
        const ofTopic = page.at(-1) ?? []
        const last = ofTopic.at(-1)
        if (last?.clusterId === clusterId && last.topicId === stored.topicId) {
          ofTopic.push(stored)
        } else {
          partitions += ofTopic.length
          if (last !== undefined && partitions >= pagePartitions)
            return { page, next: `${last.clusterId}/${last.topicId}` }
          page.push([stored])
        }
      }
    }
    return { page, next: null }
  }

  /** Yields each partition once, unless the listing alone shows that it has nothing to offer. */
  async *#partitionsOf(
    own: RestoringCluster,
    clusterId: string,
    after: string | undefined,
  ): AsyncGenerator<PartitionName> {
    let previous: PartitionName | undefined
    let earlierCopies = 0
    for await (const stored of listCopies(this.#store, copiesPrefix(clusterId), after)) {
      if (!uuidPattern.test(stored.topicId) || stored.index >= partitionsMax) continue
      earlierCopies =
        previous?.topicId === stored.topicId && previous.index === stored.index ? earlierCopies + 1 : 0
      previous = stored
      if (earlierCopies === withheldCount(own, stored)) yield stored
    }
  }

  async #nameOf(own: RestoringCluster, partitions: readonly PartitionName[]): Promise<string | null> {
    for (const stored of partitions) {
      const { topic } = await this.#describe(own, stored)
      if (topic !== null) return topic.topicName
    }
    return null
  }

  /** Keeps only a summary, because the manifests of a whole page may be large. */
  async #describe(own: RestoringCluster, stored: PartitionName): Promise<DescribedPartition> {
    const offered = await this.historiesOf(own, stored)
    const histories = offered.map(({ copy: _, ...listed }) => listed)
    const latest = offered.findLast(({ copy }) => copy !== null)?.copy ?? null
    const topic = latest && {
      topicName: latest.topicName,
      partitions: latest.partitions,
      configs: latest.configs,
    }
    return { stored, topic, partition: { ...(longestHistory(histories) ?? nothingUploaded), histories } }
  }
}

interface DescribedPartition {
  readonly stored: PartitionName
  readonly topic: Pick<ManifestCopy, 'topicName' | 'partitions' | 'configs'> | null
  readonly partition: ListedPartition
}

/** How many of a partition's histories are not offered to a cluster, because it deletes their objects. */
function withheldCount(own: RestoringCluster, { clusterId, topicId }: PartitionName): number {
  return clusterId === own.clusterId
    ? { present: 1, beingDeleted: Infinity, absent: 0 }[own.stateOf(topicId)]
    : 0
}

function toOffered({ id, stored, copy, damage }: StoredHistory): OfferedHistory {
  // A copy that was moved to this key would have the name of a different topic.
  if (
    copy?.clusterId !== stored.clusterId ||
    copy.topicId !== stored.topicId ||
    copy.index !== stored.index
  ) {
    const cause =
      damage?.description ?? `the object ${stored.key} is damaged: it describes a different partition`
    return { id, startOffset: 0, endOffset: 0, sizeBytes: 0, writtenAtMs: -1, damage: cause, copy: null }
  }
  const { manifest, writer } = copy
  return {
    id,
    startOffset: manifest.start,
    // A snapshot may contain records that were never uploaded.
    endOffset: Math.max(uploadedEnd(manifest), manifest.snapshots?.at(-1)?.offset ?? 0),
    sizeBytes: manifest.entries.reduce((sum, { bytes }) => sum + bytes, 0),
    writtenAtMs: new Date(writer?.atMs ?? -1).getTime() || -1,
    damage: null,
    copy,
  }
}

/** @param copies of one topic; not empty */
function topicOf(copies: readonly DescribedPartition[]): RemoteTopic {
  const { clusterId, topicId } = (copies[0] as DescribedPartition).stored
  // Partitions are only added, so a copy that knows more of them is the more recent.
  const [newest] = copies.flatMap(({ topic }) => topic ?? []).sort((a, b) => b.partitions - a.partitions)
  const byIndex = new Map(copies.map(({ stored, partition }) => [stored.index, partition]))
  const length = copies.reduce(
    (count, { stored }) => Math.max(count, stored.index + 1),
    newest?.partitions ?? 0,
  )
  const configs = Object.entries({ ...newest?.configs, 'remote.storage.enable': 'true' })
    .filter(([name]) => name !== restoreSourceConfig && !name.includes('.replication.throttled.'))
    .map(([name, value]) => ({ name, value }))
  const partitions = Array.from({ length }, (_, index) => byIndex.get(index) ?? nothingUploaded)
  return { name: newest?.topicName ?? null, clusterId, topicId, configs, partitions }
}

async function inRounds<Item, Result>(
  items: readonly Item[],
  act: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = []
  for (let from = 0; from < items.length; from += concurrentReads)
    results.push(...(await Promise.all(items.slice(from, from + concurrentReads).map(act))))
  return results
}
