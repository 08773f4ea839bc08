/** Brings a data directory in line with the disk that its cluster has assigned to it. */
import type { BrokerEvent } from '../../base/event.ts'
import type { ReplicaId } from '../../machines/cluster/state.ts'
import type { peerCalls } from '../../protocol/peer/call-kinds.ts'
import { clusterLogName } from '../partitions/internal-topics.ts'
import { directoryOf, keyOf, parseDirectory } from '../partitions/partition-table.ts'
import type { DataDirectory } from '../storage/data-directory.ts'
import type { DirectoryIdentity } from '../storage/identity.ts'
import type { ExchangedDisk } from './admission-desk.ts'

type Decision = ReturnType<typeof peerCalls.completeRollback.decodeResponse>

const namedMax = 20

const nameOf = ({ topicId, index, incarnation }: ReplicaId): string =>
  directoryOf(keyOf(topicId, index), incarnation)

/** The replicas that were created in this directory, and have not been given up. @throws Faulted */
export function heldReplicas(directory: DataDirectory): ReplicaId[] {
  return directory
    .replicaNames()
    .filter((name) => directory.standings.of(name).kind !== 'outdated')
    .flatMap((name) => parseDirectory(name) ?? [])
}

/**
 * Stores the identity last, so that a broker that crashes before that is refused and admitted again. Resolves with the
 * events to report.
 * @throws Faulted
 */
export async function adoptDisk(
  dataDirectory: DataDirectory,
  cluster: Partial<DirectoryIdentity>,
  { lostReplicas, rolledBack, ...disk }: ExchangedDisk,
): Promise<BrokerEvent[]> {
  const isFormerDisk = disk.diskId === dataDirectory.identity.diskId
  await dataDirectory.standings.change(clusterLogName, { type: 'diskReplaced' })
  const events = await markReplicas(dataDirectory, { isFormerDisk, lostReplicas, rolledBack })
  await dataDirectory.storeIdentity({ ...cluster, ...disk, isRevocable: true, pendingRollback: undefined })
  return events
}

/** Like `adoptDisk`, for a controller that keeps its metadata log. After a crash it asks again. @throws Faulted */
export async function adoptRollback(
  dataDirectory: DataDirectory,
  decision: Decision,
): Promise<BrokerEvent[]> {
  const events = await markReplicas(dataDirectory, decision)
  await dataDirectory.storeIdentity({ pendingRollback: undefined })
  return events
}

async function markReplicas(
  dataDirectory: DataDirectory,
  { isFormerDisk, lostReplicas, rolledBack }: Decision,
): Promise<BrokerEvent[]> {
  const { path, standings } = dataDirectory
  const lost = lostReplicas.map(nameOf)
  await standings.change(lost, { type: 'diskReplaced' })
  const returned = new Set(isFormerDisk ? heldReplicas(dataDirectory).map(nameOf) : [])
  const others = standings.returned().filter((name) => !returned.has(name))
  await standings.change([...returned], { type: 'diskReturned' })
  await standings.change(others, { type: 'verified' })
  await rollBack(dataDirectory, rolledBack)
  const state = isFormerDisk
    ? `${path} is back after this broker has run on a different disk, and its replicas continue. Those that were created or restored on that disk`
    : `${path} is empty or an older copy; if its volume is not mounted, stop this broker and mount it. Its replicas`
  const message =
    `${state} (${lost.length}) are copied from the other brokers, and each votes again when it has caught up; any old ` +
    'files are moved to damaged/. A partition without another replica stays offline (see "A lost disk" in docs/recovery.md)'
  const replaced: BrokerEvent = { level: 'warn', event: 'disk.replaced', message }
  if (rolledBack.length === 0) return [replaced]
  const names = rolledBack.slice(0, namedMax).map(nameOf).join(', ')
  const more = rolledBack.length > namedMax ? ` and ${rolledBack.length - namedMax} more` : ''
  return [replaced, rollbackAccepted(path, `the replicas of ${names}${more}`)]
}

/** Lets replicas vote with what the directory has of them, which may be the files of a predecessor. @throws Faulted */
async function rollBack(directory: DataDirectory, replicas: readonly ReplicaId[]): Promise<void> {
  const stored = heldReplicas(directory).filter((replica) => directory.hasPartition(nameOf(replica)))
  const byPartition = new Map(stored.map((replica) => [keyOf(replica.topicId, replica.index), replica]))
  for (const replica of replicas) {
    const predecessor = byPartition.get(keyOf(replica.topicId, replica.index))
    if (predecessor === undefined || predecessor.incarnation >= replica.incarnation) continue
    if (!directory.hasPartition(nameOf(replica)))
      await directory.handOver(nameOf(predecessor), nameOf(replica))
  }
}

export function rollbackAccepted(path: string, members: string): BrokerEvent {
  const message =
    `${path} is outdated, but it is used, because too few of ${members} are up to date for a majority. What none ` +
    'of the remaining ones has is lost, and its offsets are used again (see "An older copy" in docs/recovery.md)'
  return { level: 'error', event: 'disk.rollback.accepted', message }
}
