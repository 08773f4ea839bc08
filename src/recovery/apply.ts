/** Carries out a recovery plan in one data folder. Every step may be repeated after a crash. */

import { clusterLogName } from '../broker/controller/cluster-log.ts'
import { ChangeBatch } from '../executor/change-batch.ts'
import type { Log } from '../log/log.ts'
import { epochAfterRecovery } from '../log/recovery/forced-epochs.ts'
import { type ClusterChange, clusterChanges } from '../machines/cluster/changes.ts'
import { lostDiskId } from '../machines/cluster/placement.ts'
import { nextProducerIdRange } from '../machines/cluster/producer-id-ranges.ts'
import type { ClusterState } from '../machines/cluster/state.ts'
import { stamp } from '../records/batch.ts'
import { emptyBatch } from '../records/empty-batch.ts'
import { flush, forceOnlyVoter } from '../replica/force-voters.ts'
import type { ForcedPartition, RecoveryPlan } from './recovery-plan.ts'
import type { StoppedBroker } from './stopped-broker.ts'

/** More than a cluster can have allocated since its backup: a reused id would make new records look like duplicates. */
export const skippedProducerIds = 1_000_000_000
const batchBytesMax = 262_144

/** @throws Faulted */
export async function applyRecovery(broker: StoppedBroker, plan: RecoveryPlan): Promise<void> {
  const { nodeId, folder, world } = broker
  const placed = plan.partitions.filter(({ replicas }) => replicas.includes(nodeId))
  // The other copies may have a tail that differs from the source's, and that they take for committed.
  const outdated = placed.filter(({ source }) => source !== nodeId).map(({ name }) => name)
  await folder.inventory.replaceDisk(plan.controller === nodeId ? outdated : [clusterLogName, ...outdated])
  for (const partition of placed) if (partition.source === nodeId) await forcePartition(broker, partition)
  if (plan.controller === nodeId) await forceClusterLog(broker, plan)
  await world.disk.syncFolder(`${folder.path}/partitions`)
  const seeds = plan.metadata.brokers.flatMap(({ id, host, port }) =>
    host === null ? [] : [{ id, host, port }],
  )
  await folder.storeIdentity({ recoveries: plan.recoveries, recoveryId: plan.recoveryId, seeds })
}

async function forcePartition(
  broker: StoppedBroker,
  { name, loss, nextOffset }: ForcedPartition,
): Promise<void> {
  const { folder, world } = broker
  if (loss === 'all') {
    if (folder.hasFiles(name)) await folder.setAside(name, world.clock.now())
    await folder.forgetPromises(name)
  }
  await force(broker, name, (log) => {
    if (log.end < nextOffset) log.append(emptyBatch(log.end, nextOffset, log.lastEpoch))
  })
}

async function forceClusterLog(broker: StoppedBroker, plan: RecoveryPlan): Promise<void> {
  const changes = changesOf(await broker.clusterState(), plan)
  await force(broker, clusterLogName, (log) => {
    for (let at = 0; at < changes.length; ) {
      const batch = new ChangeBatch<ClusterChange, never>()
      for (
        let change = changes[at];
        change !== undefined && batch.bytes < batchBytesMax;
        change = changes[++at]
      )
        batch.add({ change, ...clusterChanges.encode(change) }, broker.world.clock.now())
      const bytes = batch.build() as Buffer
      stamp(bytes, 0, { baseOffset: log.end, leaderEpoch: log.lastEpoch })
      log.append(bytes)
    }
  })
}

async function force(broker: StoppedBroker, name: string, append: (log: Log) => void): Promise<void> {
  await broker.withLog(name, async (log) => {
    await forceLog(broker, log)
    append(log)
    await flush(log)
  })
}

/** Makes the broker the only voter of a log, in an epoch that no other broker has used. @throws Faulted */
export async function forceLog(broker: StoppedBroker, log: Log): Promise<void> {
  // A partial copy knows of later epochs than its log has.
  const knownEpoch = Math.max(log.lastEpoch, broker.ballotOf(log.folder)?.epoch ?? 0)
  const epoch = epochAfterRecovery(knownEpoch, broker.world.clock.now())
  await forceOnlyVoter(log, { ...broker.folder.identity, epoch })
}

function changesOf(
  state: ClusterState,
  { survivors, lostBrokers, partitions }: RecoveryPlan,
): ClusterChange[] {
  const changes: ClusterChange[] = [{ type: 'producerIdsAllocated', next: nextProducerIdRange(state) }]
  // The lost part of the log may have given a survivor its present disk.
  for (const { nodeId, diskId, diskEpoch } of survivors) {
    const known = state.brokers.get(nodeId)
    if (known !== undefined) changes.push({ type: 'brokerRegistered', ...known, diskId, diskEpoch })
  }
  for (const nodeId of lostBrokers) {
    const known = state.brokers.get(nodeId)
    if (known !== undefined) changes.push({ type: 'brokerRegistered', ...known, diskId: lostDiskId })
  }
  let id = state.nextReassignmentId
  for (const { topicId, index, replicas: to } of partitions.filter(({ isMoved }) => isMoved)) {
    const from = state.topics.byId(topicId)?.placements[index] ?? []
    changes.push({ type: 'reassignmentStarted', topicId, index, id: id++, from, to })
    changes.push({ type: 'reassignmentFinished', topicId, index })
  }
  return changes
}
