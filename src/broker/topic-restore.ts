/**
 * The broker's side of `lograft topic restore` (docs/internals/client-and-tools.md#recovery-and-backups). While a topic has the config
 * `lograft.restore.source`, nothing but `restorePartition` changes its partitions.
 */
import { Faulted, Refused } from '../base/errors.ts'
import { isTiered } from '../config/tiered-configs.ts'
import { StoreFaulted } from '../io/object-store.ts'
import { uploadedEnd } from '../log/state/manifest.ts'
import { peerCalls } from '../protocol/peer/call-kinds.ts'
import { longestHistory } from '../protocol/remote-history.ts'
import { buildEndTransactionMarker } from '../records/end-transaction-marker.ts'
import type { ManifestCopy, PartitionName } from '../remote/manifest-copy.ts'
import type { RemoteTopicsPage, RestoringCluster, UploadedExtent } from '../remote/remote-topics.ts'
import { whenCommitted } from '../replica/replica.ts'
import { restoreManifest, skipOffsets } from '../replica/restore-manifest.ts'
import type { Broker } from './broker.ts'
import type { Partition } from './partitions/partition.ts'
import { remoteBytesOf } from './retention/tiers.ts'

/** @throws Refused */
export function listRemoteTopics(
  broker: Broker,
  name: string | null,
  cursor: string | null,
): Promise<RemoteTopicsPage> {
  return fromStore(broker, ({ topics }) => topics.list(restoringCluster(broker, 'list'), name, cursor))
}

/**
 * Makes a partition continue the one with its index in `source`, unless it does already.
 * @param historyId undefined for the longest history
 * @param mayRead whether the caller may read a topic with this name
 * @throws Refused
 */
export async function restorePartition(
  broker: Broker,
  partition: Partition,
  source: string,
  historyId: number | undefined,
  mayRead: (topic: string) => boolean,
): Promise<Omit<UploadedExtent, 'damage'>> {
  const { replica, index } = partition
  const isRestored = (): boolean => uploadedEnd(replica.log.manifest) > 0
  checkRestoring(partition, source)
  const [clusterId = '', topicId = ''] = source.split('/')
  const copy = isRestored() ? null : await chosenCopy(broker, { clusterId, topicId, index }, historyId)
  if (copy !== null && !mayRead(copy.topicName))
    throw new Refused(
      'TOPIC_AUTHORIZATION_FAILED',
      'authorization failed: a restore needs Read on the old name of the topic',
    )
  if (
    clusterId !== broker.clusterId &&
    copy?.manifest.entries.some(({ key }) => key.startsWith(`${broker.clusterId}/`))
  )
    throw new Refused(
      'INVALID_REQUEST',
      'the source refers to objects of this cluster, which deletes them with their own topic. Delete the new topic, and restore into a different cluster',
    )
  // The snapshots come first, because a repeated call no longer reads the copy once the manifest is installed.
  const snapshotOffset = await broker.tieredSnapshots.restore(
    partition,
    copy?.manifest ?? replica.log.manifest,
  )
  checkRestoring(partition, source)
  if (copy !== null && !isRestored() && uploadedEnd(copy.manifest) > 0)
    await restoreManifest(replica, copy.manifest)
  await completeLog(broker, partition, source, snapshotOffset)
  return {
    startOffset: partition.start,
    endOffset: replica.highWatermark,
    sizeBytes: remoteBytesOf(partition),
  }
}

/**
 * Skips the offsets that only a snapshot contains, so that no new record lies below it, and appends the markers that
 * were not uploaded. An earlier attempt may have done a part of it. @throws Refused
 */
async function completeLog(
  broker: Broker,
  partition: Partition,
  source: string,
  snapshotOffset: number,
): Promise<void> {
  const { replica, topic } = partition
  const { log } = replica
  const markers = await fromStore(broker, (tier) => tier.unendedTransactions(log.manifest, topic.id))
  checkRestoring(partition, source)
  skipOffsets(replica, snapshotOffset)
  for (const marker of markers.filter(({ producerId }) => log.producers.lastOffset(producerId) < 0))
    replica.propose(buildEndTransactionMarker(marker, Math.round(broker.world.clock.now())))
  if (replica.replicatedEnd < log.end)
    await whenCommitted(replica, { endOffset: log.end, epoch: replica.epoch })
}

/** Returns null for a partition that offers no history, and so starts empty. @throws Refused */
async function chosenCopy(
  broker: Broker,
  source: PartitionName,
  historyId: number | undefined,
): Promise<ManifestCopy | null> {
  const offered = await fromStore(broker, ({ topics }) =>
    topics.historiesOf(restoringCluster(broker, 'restore'), source),
  )
  const chosen =
    historyId === undefined ? longestHistory(offered) : offered.find(({ id }) => id === historyId)
  if (chosen === undefined && historyId !== undefined)
    throw new Refused(
      'INVALID_REQUEST',
      `the object store does not offer history ${historyId}: delete the new topic, and list the histories again`,
    )
  if (chosen?.damage) throw new Refused('INVALID_RECORD', chosen.damage)
  return chosen?.copy ?? null
}

export function restoringCluster(
  { clusterId, image, calls }: Broker,
  purpose: 'list' | 'restore',
): RestoringCluster {
  return {
    clusterId,
    stateOf(topicId) {
      const topic = image.topics.byId(topicId)
      const wasTiered = image.formerlyTiered.has(topicId)
      if (topic === undefined) return wasTiered ? 'beingDeleted' : 'absent'
      return wasTiered || isTiered(topic.configs) ? 'present' : 'absent'
    },
    async currentHistory({ topicId, index }) {
      try {
        return (await calls.callLeader({ topicId, index }, peerCalls.currentHistory, { topicId, index })).id
      } catch (error) {
        // A restore waits for the leader, but one partition without a leader must not fail the whole list.
        if (error instanceof Refused && purpose === 'list') return null
        throw error
      }
    },
  }
}

function checkRestoring({ replica, settings, topic, isClosed }: Partition, source: string): void {
  if (settings.restoreSource !== source)
    throw new Refused('INVALID_REQUEST', `topic '${topic.name}' is not being restored from this source`)
  if (isClosed || !replica.isReady) throw new Refused('NOT_LEADER_OR_FOLLOWER')
}

/** Converts faults to refusals, of which only that for an unavailable store is retriable. */
export async function fromStore<Result>(
  { remoteTier, nodeId }: Pick<Broker, 'remoteTier' | 'nodeId'>,
  read: (tier: NonNullable<Broker['remoteTier']>) => Promise<Result>,
): Promise<Result> {
  if (remoteTier === null) {
    throw new Refused(
      'INVALID_CONFIG',
      `broker ${nodeId} has no object store: set remote.log.storage.system.enable and lograft.remote.url`,
    )
  }
  try {
    return await read(remoteTier)
  } catch (error) {
    if (!(error instanceof Faulted)) throw error
    const failure = error instanceof StoreFaulted ? error.failure : 'damaged'
    throw new Refused(failureCodes[failure], error.message)
  }
}

const failureCodes = {
  unavailable: 'KAFKA_STORAGE_ERROR',
  missing: 'KAFKA_STORAGE_ERROR',
  refused: 'INVALID_CONFIG',
  damaged: 'INVALID_RECORD',
} as const
