/** Carries out a recovery plan in one data directory. Every step may be repeated after a crash. */

import { brokerOf, incarnationOf, memberOf, memberOn } from '../../base/member.ts'
import { clusterLogName, hasMachine } from '../../broker/partitions/internal-topics.ts'
import { directoryOf, keyOf, parseDirectory } from '../../broker/partitions/partition-table.ts'
import { lostHoldsBatch } from '../../broker/snapshots/lost-holds.ts'
import { keptCopiesIn, keptPath } from '../../broker/storage/kept-copies.ts'
import { startInventory } from '../../broker/upgrade/old-directories.ts'
import { ChangeBatch } from '../../executor/change-batch.ts'
import type { Log } from '../../log/log.ts'
import { salvageLog } from '../../log/recovery/salvage.ts'
import { type ClusterChange, clusterChanges } from '../../machines/cluster/changes.ts'
import { baseLevel } from '../../machines/cluster/features.ts'
import { lostDiskId } from '../../machines/cluster/placement.ts'
import { nextProducerIdRange } from '../../machines/cluster/producer-id-ranges.ts'
import { type ClusterState, historyOf, placementOf, type Topic } from '../../machines/cluster/state.ts'
import { isSnapshotsTopic, snapshotsTopicOf } from '../../protocol/snapshot-format.ts'
import { epochAfterRecovery } from '../../raft/epochs.ts'
import { stamp } from '../../records/batch.ts'
import { emptyBatch } from '../../records/empty-batch.ts'
import { disownObjects, type ForcedVoters, flush, forceVoters } from '../../replica/force-voters.ts'
import { forkChanges, forkIdentity, withoutAddresses } from './fork.ts'
import type { ForcedPartition, RecoveryPlan } from './recovery-plan.ts'
import type { StoppedBroker } from './stopped-broker.ts'

/**
 * The number of producer ids to skip. It is more than a cluster can have allocated since its backup, because a reused
 * id would make new records look like duplicates.
 */
export const skippedProducerIds = 1_000_000_000
const batchBytesMax = 262_144

/** @throws Faulted */
export async function applyRecovery(broker: StoppedBroker, plan: RecoveryPlan): Promise<void> {
  const { nodeId, directory, world } = broker
  const placed = plan.partitions.flatMap((partition) => {
    const member = memberOn(partition.members, nodeId)
    return member === undefined
      ? []
      : [{ ...partition, member, name: directoryOf(partition.name, incarnationOf(member)) }]
  })
  await startInventory(directory)
  await directory.setFeatureLevel(Math.max(directory.identity.featureLevel, baseLevel))
  // Set orphans aside: with the new revisions, the next start would mistake them for released replicas and delete them.
  const isOrphan = (name: string): boolean =>
    plan.orphans.some((one) => one.nodeId === nodeId && one.name === name)
  for (const name of directory.replicaNames().filter(isOrphan)) await broker.restoreTail(name)
  await directory.moveOrphansAside((name) => !isOrphan(name), world.clock.now())
  // Give up the copies that are not the source: their tails may differ from its tail, and they consider them committed.
  const outdated = placed.filter(({ source }) => source !== nodeId).map(({ name }) => name)
  if (plan.controller !== nodeId) outdated.push(clusterLogName)
  await directory.standings.change(outdated, { type: 'diskReplaced' })
  await keepDamagedCopies(broker, plan)
  for (const partition of placed)
    if (partition.source === nodeId) await forcePartition(broker, partition, plan)
  if (plan.controller === nodeId) await forceClusterLog(broker, plan)
  await world.disk.syncFolder(`${directory.path}/partitions`)
  const seeds = plan.metadata.brokers.flatMap(({ id, host, port }) =>
    host === null ? [] : [{ id, host, port }],
  )
  const { recoveries, recoveryId } = plan
  await directory.storeIdentity({
    pendingRollback: undefined,
    recoveries,
    recoveryId,
    seeds,
    incarnation: incarnationAfter(plan, nodeId),
    ...(plan.fork && forkIdentity(plan.fork, nodeId, plan.controller)),
  })
}

/**
 * Gives the reason `loss` to the damaged copies of each partition that may lose records. Such a copy may be the last
 * that has them, so it must not expire.
 */
async function keepDamagedCopies(broker: StoppedBroker, plan: RecoveryPlan): Promise<void> {
  const { nodeId, directory, world } = broker
  const lossy = new Map(plan.partitions.filter(({ loss }) => loss !== 'none').map((one) => [one.name, one]))
  const lossyPartitionOf = (name: string): ForcedPartition | undefined => {
    const { topicId = '', index = 0 } = parseDirectory(name) ?? {}
    return lossy.get(keyOf(topicId, index))
  }
  const copies = keptCopiesIn(world.disk, directory.path).filter(
    ({ name, reason }) => reason === 'damaged' && lossyPartitionOf(name) !== undefined,
  )
  for (const copy of copies)
    world.disk.rename(copy.path, keptPath(directory.path, { ...copy, reason: 'loss' }), 'control')
  if (world.disk.stat(`${directory.path}/damaged`) !== null)
    await world.disk.syncFolder(`${directory.path}/damaged`)
  const replicas = plan.survivors.find((one) => one.nodeId === nodeId)?.replicas ?? {}
  for (const [name, replica] of Object.entries(replicas)) {
    const isReplaced = (lossyPartitionOf(name)?.source ?? nodeId) !== nodeId
    if (!isReplaced || (replica !== null && replica.hasHoles !== true) || !directory.hasFiles(name)) continue
    await broker.restoreTail(name)
    await directory.setAside(name, world.clock.now(), 'loss')
  }
}

/** The incarnation of a survivor's replica of the metadata log. All but the controller's start over. */
function incarnationAfter({ survivors, metadata, controller }: RecoveryPlan, nodeId: number): number {
  const own = survivors.find((one) => one.nodeId === nodeId)?.incarnation ?? 0
  const registered = metadata.brokers.find(({ id }) => id === nodeId)?.incarnation ?? 0
  return nodeId === controller ? own : Math.max(own, registered) + 1
}

async function forcePartition(
  broker: StoppedBroker,
  partition: ForcedPartition & { readonly member: number },
  plan: RecoveryPlan,
): Promise<void> {
  const { name, member, loss, nextOffset, hasHoles } = partition
  const { directory, world } = broker
  if (loss === 'all') {
    await broker.restoreTail(name)
    if (directory.hasFiles(name)) await directory.setAside(name, world.clock.now(), 'loss')
    await directory.standings.change(name, { type: 'forgotten' })
  }
  if (hasHoles === true) {
    const { files, walFiles } = broker
    const log = {
      ...world,
      files,
      walFiles,
      directory: directory.partitionDirectory(name),
      onEvent: () => {},
    }
    const { topic } = partition
    const hasSnapshots =
      isSnapshotsTopic(topic) || plan.metadata.topics.some((one) => one.name === snapshotsTopicOf(topic))
    await salvageLog(
      { ...log, member, hasSnapshots, hasMachine: hasMachine(topic), endOffsetMin: 0 },
      () => {},
    )
  }
  await force(broker, name, { member, revision: plan.revision }, (log) => {
    if (log.end < nextOffset) log.append(emptyBatch(log.end, nextOffset, log.lastEpoch))
    if (!losesHolds(plan, partition)) return
    const catalog = lostHoldsBatch()
    stamp(catalog, 0, { baseOffset: log.end, leaderEpoch: log.lastEpoch })
    log.append(catalog)
  })
}

/** Whether a partition of snapshots starts empty, and no object store has the holds that it stored. */
function losesHolds({ metadata }: RecoveryPlan, { topic, loss }: ForcedPartition): boolean {
  return (
    loss === 'all' &&
    metadata.topics.some(({ name, isTiered }) => !isTiered && snapshotsTopicOf(name) === topic)
  )
}

async function forceClusterLog(broker: StoppedBroker, plan: RecoveryPlan): Promise<void> {
  const changes = changesOf(await broker.clusterState(), plan)
  const member = memberOf(broker.nodeId, incarnationAfter(plan, broker.nodeId))
  await force(broker, clusterLogName, { member, revision: 0 }, (log) => {
    for (let at = 0; at < changes.length;) {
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

async function force(
  broker: StoppedBroker,
  name: string,
  voter: Omit<ForcedVoters, 'epoch'>,
  append: (log: Log) => void,
): Promise<void> {
  await broker.withLog(name, async (log) => {
    await forceLog(broker, log, voter)
    append(log)
    await flush(log)
  })
  const { standings } = broker.directory
  if (standings.of(name).kind === 'standIn') await standings.change(name, { type: 'caughtUp' })
}

/** Makes the broker the only voter of a log, in an epoch that no other broker has used. @throws Faulted */
export async function forceLog(
  broker: StoppedBroker,
  log: Log,
  voter: Omit<ForcedVoters, 'epoch'>,
): Promise<void> {
  // A replica that is catching up may know a later epoch than that of its last log entry. Raft's hard state (the
  // persisted epoch and vote) has that later epoch.
  const knownEpoch = Math.max(log.lastEpoch, broker.hardStateOf(log.directory)?.epoch ?? 0)
  const epoch = epochAfterRecovery(knownEpoch, broker.world.clock.now())
  await forceVoters(log, { ...voter, epoch })
  disownObjects(log)
  await flush(log)
}

function changesOf(state: ClusterState, plan: RecoveryPlan): ClusterChange[] {
  const { survivors, lostBrokers, partitions, fork } = plan
  const registrationOf = (id: number) => {
    const known = state.brokers.get(id)
    return known && { ...(fork ? withoutAddresses(known) : known), formerDisks: [], disowned: [] }
  }
  const changes: ClusterChange[] = [
    { type: 'levelFinalized', level: Math.max(state.finalizedLevel, baseLevel) },
    { type: 'producerIdsAllocated', next: nextProducerIdRange(state) },
  ]
  // Register each survivor's current disk again, because the lost part of the metadata log may have recorded it.
  for (const { nodeId, diskId, diskEpoch } of survivors) {
    const known = registrationOf(nodeId)
    if (known !== undefined)
      changes.push({
        type: 'brokerRegistered',
        ...known,
        diskId,
        diskEpoch,
        incarnation: incarnationAfter(plan, nodeId),
      })
  }
  for (const nodeId of lostBrokers) {
    const known = registrationOf(nodeId)
    if (known !== undefined) changes.push({ type: 'brokerRegistered', ...known, diskId: lostDiskId })
  }
  const forced = new Map(partitions.map((partition) => [partition.name, partition]))
  for (const topic of state.topics.all()) {
    for (const index of topic.placements.keys())
      changes.push(placementAfter(plan, topic, index, forced.get(keyOf(topic.id, index))))
  }
  return fork ? [...changes, ...forkChanges(state, fork)] : changes
}

/** Gives a partition its new revision, and records the members that it continues without. */
function placementAfter(
  { lostBrokers, revision }: RecoveryPlan,
  topic: Topic,
  index: number,
  forced: ForcedPartition | undefined,
): ClusterChange {
  const { members, reassignment } =
    forced?.isMoved === true ? { members: forced.members, reassignment: null } : placementOf(topic, index)
  const { givenUp: earlier = [] } = historyOf(topic, index)
  const givenUp =
    forced === undefined
      ? [...new Set([...earlier, ...members.filter((member) => lostBrokers.includes(brokerOf(member)))])]
      : members.filter((member) => brokerOf(member) !== forced.source)
  return {
    type: 'partitionPlaced',
    topicId: topic.id,
    index,
    revision: revision + 1,
    members,
    reassignment,
    givenUp,
  }
}
