/**
 * Opens the metadata log and runs the controller's machine on it. Only this log says which topics there
 * are, so it is opened before all partitions.
 */

import { Faulted, UpgradeRequired } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import { memberOf } from '../../base/member.ts'
import type { Settings } from '../../config/settings.ts'
import { type TopicSettings, topicSettings } from '../../config/topic-settings.ts'
import { Executor } from '../../executor/executor.ts'
import type { Clock } from '../../io/world.ts'
import type { ClusterChange } from '../../machines/cluster/changes.ts'
import { cluster } from '../../machines/cluster/cluster.ts'
import type { ClusterCommand, ClusterReplies } from '../../machines/cluster/commands.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import { Diverged } from '../../replica/diverged.ts'
import type { Replica } from '../../replica/replica.ts'
import type { ClusterPeers } from '../cluster/cluster-peers.ts'
import { executorSettings } from '../partitions/component-settings.ts'
import { clusterLogName } from '../partitions/internal-topics.ts'
import type { LocalReplicas } from '../replicas/local-replicas.ts'
import type { DataDirectory } from '../storage/data-directory.ts'
import { DataFolderRefused } from '../storage/identity.ts'
import type { ImageFollower } from './image-follower.ts'

export type ClusterExecutor = Executor<ClusterState, ClusterCommand, ClusterChange, never, ClusterReplies>

export interface ClusterLogOptions {
  readonly nodeId: number
  readonly clock: Clock
  readonly settings: Settings
  readonly dataDirectory: DataDirectory
  readonly replicas: LocalReplicas
  readonly image: Readonly<ClusterState>
  readonly follower: ImageFollower
  readonly onEvent: (event: BrokerEvent) => void
}

export interface ClusterLog {
  readonly replica: Replica
  readonly executor: ClusterExecutor
}

/** The settings of the metadata log, whatever the topic defaults are: every write is synced, and retention is off. */
const configs = new Map([
  ['flush.messages', '1'],
  ['segment.bytes', '1048576'],
  ['retention.ms', '-1'],
  ['min.insync.replicas', '1'],
])

const title = 'the metadata log'

/** The metadata log has damaged or missing files. A patch from a peer may cure that. */
export class ClusterLogDamaged extends DataFolderRefused {}

export const clusterLogSettings = (settings: Settings): TopicSettings => topicSettings(settings, configs)

/**
 * Resolves when the log is open. If this broker is the only voter it leads by then; else it follows until an
 * election.
 * @throws DataFolderRefused when the log is missing or damaged; Faulted when the disk fails
 */
export async function openClusterLog(options: ClusterLogOptions): Promise<ClusterLog> {
  try {
    return await open(options)
  } catch (error) {
    if (error instanceof UpgradeRequired) {
      throw new DataFolderRefused(`the metadata log cannot be read: ${error.operation}`)
    }
    if (!(error instanceof Faulted) || error.source !== 'bytes') throw error
    throw new ClusterLogDamaged(
      `the metadata log cannot be read, so the list of topics is unknown: ${error.operation}. ` +
        `Nothing was removed; ${remedyFor(options.dataDirectory)}`,
    )
  }
}

/** Resolves when the log has diverged. The image was built from it, so the broker has to be opened again. */
export function whenDiverged({ replica }: ClusterLog): Promise<void> {
  return new Promise((resolve) => replica.onChange(({ fault }) => fault instanceof Diverged && resolve()))
}

/** Closes the log. One that has diverged is set aside, and the next start copies the leader's. @throws Faulted */
export async function closeClusterLog(
  { replica }: ClusterLog,
  replicas: LocalReplicas,
  peers: Pick<ClusterPeers, 'storeAddresses'>,
): Promise<void> {
  await replicas.close(title, replica)
  const { name, member, fault } = replica
  if (!(fault instanceof Diverged)) return
  // The log may be this broker's only record of the present controllers.
  await peers.storeAddresses()
  await replicas.setAsideDiverged({ name, title, member }, fault)
}

function remedyFor(dataDirectory: DataDirectory): string {
  const path = dataDirectory.partitionDirectory(clusterLogName)
  const advice = dataDirectory.acceptedLosses.advice(clusterLogName)
  if (!isOnlyController(dataDirectory))
    return (
      'if the other brokers are running and have a controller, ' +
      'move the whole data directory away and start with an empty one: the other brokers restore all partitions ' +
      `of which they have a replica. ${advice}`
    )
  const remedy =
    `put the original files of ${path} back, restore the whole data directory from a backup, or move it away and ` +
    'start with a new one'
  if (dataDirectory.acceptedLosses.of(clusterLogName) !== undefined) return remedy
  return `${remedy}. A lost journal, vote or barrier can be accepted, and so can damage to the last writes before a power loss, but no lost segment or image. ${advice}`
}

async function open(options: ClusterLogOptions): Promise<ClusterLog> {
  const { clock, dataDirectory, settings, nodeId, replicas, follower, onEvent } = options
  const { voters, seeds, incarnation } = dataDirectory.identity
  if (dataDirectory.standings.of(clusterLogName).kind === 'outdated') {
    if (dataDirectory.hasFiles(clusterLogName))
      await dataDirectory.setAside(clusterLogName, clock.now(), 'damaged')
    // Incarnation 0 means that an earlier release admitted the new disk, so the replica restarts as a stand-in.
    await dataDirectory.standings.change(clusterLogName, {
      type: incarnation === 0 ? 'emptied' : 'forgotten',
    })
  }
  checkPresence(dataDirectory)
  const founders = voters.length + seeds.length === 0 ? [nodeId] : voters.map(({ id }) => id)
  const replica = await replicas.open({
    name: clusterLogName,
    title,
    member: memberOf(nodeId, incarnation),
    isRestarted: dataDirectory.identity.clusterId !== '' && voters.length + seeds.length > 0,
    founders,
    members: founders,
    isFounder: true,
    isOnlyReplica: isOnlyController(dataDirectory),
    // A broker that has founded its cluster alone stores a vote once other controllers have joined.
    isReplicated:
      !isOnlyController(dataDirectory) || dataDirectory.standings.requiredFiles(clusterLogName).has('vote'),
    settings: clusterLogSettings(settings),
    hasMachine: true,
    announcesEachCommit: true,
    purpose: 'metadata',
  })
  replica.onChange(reportFault(options))
  if (!isOnlyController(dataDirectory) || replica.voters.length > 1) replica.onChange(reportLeader(options))
  const executor = await Executor.open({
    machine: cluster,
    replica,
    clock,
    settings: executorSettings(settings),
    notLeader: 'NOT_CONTROLLER',
    outcomeOpen: 'REQUEST_TIMED_OUT',
    follower,
    onEvent,
  })
  executor.repairFromMemory(({ description }) => {
    const message = `the metadata log is damaged, so this broker stores the metadata again from its memory: ${description}. Check the disk`
    onEvent({ level: 'error', event: 'cluster.log.damaged', message })
  })
  if (!replica.isSingleVoter) return { replica, executor }
  await replica.whenReady().catch((error: unknown) => {
    throw replica.fault ?? error
  })
  return { replica, executor }
}

/**
 * Refuses a data directory that belongs to a cluster and lacks the metadata log. The cluster would otherwise start
 * empty, and the partitions in the directory would belong to no topic.
 */
function checkPresence(dataDirectory: DataDirectory): void {
  const { clusterId } = dataDirectory.identity
  if (clusterId === '' || dataDirectory.hasFiles(clusterLogName)) return
  // A missing log is fine on a broker that has just been admitted and has not stored anything yet.
  if (
    !isOnlyController(dataDirectory) &&
    dataDirectory.standings.isComplete &&
    !dataDirectory.standings.of(clusterLogName).required.includes('barrier')
  )
    return
  const mayRefetch = !isOnlyController(dataDirectory)
  if (mayRefetch && dataDirectory.acceptedLosses.of(clusterLogName) !== undefined) return
  throw new DataFolderRefused(
    `the data directory ${dataDirectory.path} belongs to cluster ${clusterId}, and the metadata log is missing: ` +
      `restore ${dataDirectory.partitionDirectory(clusterLogName)}, or move the whole directory away and start with a new one` +
      (mayRefetch ? `. ${dataDirectory.acceptedLosses.advice(clusterLogName)}` : ''),
  )
}

export function isOnlyController({ identity }: DataDirectory): boolean {
  return identity.seeds.length === 0 && identity.voters.every(({ id }) => id === identity.nodeId)
}

/** Reports each leader of the cluster, because topics and brokers cannot change without one. */
function reportLeader({ nodeId, onEvent }: ClusterLogOptions): (replica: Replica) => void {
  let reportedEpoch = -1
  return ({ leaderId, epoch, isReady }) => {
    if (leaderId < 0 || epoch === reportedEpoch || (leaderId === nodeId && !isReady)) return
    reportedEpoch = epoch
    const leader = leaderId === nodeId ? 'this broker' : `broker ${leaderId}`
    onEvent({
      level: 'info',
      event: 'cluster.leader',
      message: `${leader} leads the cluster, epoch ${epoch}`,
    })
  }
}

function reportFault({ dataDirectory, onEvent }: ClusterLogOptions): (replica: Replica) => void {
  let isReported = false
  return ({ fault }) => {
    if (fault === null || fault instanceof Diverged || isReported) return
    isReported = true
    onEvent({
      level: 'error',
      event: 'cluster.offline',
      message: `the metadata log has failed, so this broker cannot continue: ${fault.message}`,
      folder: dataDirectory.partitionDirectory(clusterLogName),
    })
  }
}
