/**
 * Patches a metadata log whose damage keeps the broker from starting. The broker connects to its peers for nothing else,
 * and serves their patches meanwhile, because they may be in the same state.
 */
import { Faulted } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { Settings } from '../../config/settings.ts'
import type { TopicSettings } from '../../config/topic-settings.ts'
import { TaskScope } from '../../io/task-scope.ts'
import type { World } from '../../io/world.ts'
import { segmentPath } from '../../log/files/names.ts'
import type { Log, PatchSource } from '../../log/log.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import type { Peer } from '../../peers/known-peers.ts'
import type { PeerNetwork } from '../../peers/peer-network.ts'
import type { PeerPort } from '../cluster/cluster-peers.ts'
import { PeerCalls } from '../cluster/peer-calls.ts'
import { clusterLogName, clusterPartition, clusterTopicId } from '../partitions/internal-topics.ts'
import { copyMetadataImage, serveMetadataImage } from '../repair/metadata-image.ts'
import { PatchExchange } from '../repair/patch-exchange.ts'
import { damageOf } from '../repair/replica-repair.ts'
import type { DataDirectory } from '../storage/data-directory.ts'
import type { Voter } from '../storage/identity.ts'
import type { LocalReplicas } from './local-replicas.ts'

export interface MetadataPatchOptions {
  readonly world: World
  readonly settings: Settings
  readonly dataDirectory: DataDirectory
  /** The broker's network, which does not listen yet. The caller closes it. */
  readonly network: PeerNetwork
  readonly peer: PeerPort
  /** The founders, at the addresses with which this broker was started. */
  readonly voters: readonly Voter[]
  /** The metadata before the damage, as far as the start has read it. */
  readonly image: Readonly<ClusterState>
  readonly replicas: Pick<LocalReplicas, 'openWithHoles'>
  readonly logSettings: TopicSettings
  readonly onEvent: (event: BrokerEvent) => void
}

/** How long the broker waits for a peer that has the batches. Brokers that are started together overlap by then. */
const patienceMs = 30_000
const retryMs = 250

/** Resolves with whether the log was damaged and is whole now, so that another attempt to start is worthwhile. */
export async function patchMetadataLog(options: MetadataPatchOptions): Promise<boolean> {
  const { dataDirectory, replicas, logSettings } = options
  const peers = knownPeers(options)
  try {
    if (peers.length === 0 || !dataDirectory.hasFiles(clusterLogName)) return false
    const log = await replicas.openWithHoles({
      name: clusterLogName,
      member: dataDirectory.identity.nodeId,
      settings: logSettings,
      purpose: 'metadata',
    })
    try {
      return await patchFrom(peers, log, options)
    } finally {
      await log.close()
    }
  } catch (error) {
    // The caller reports the damage that has prevented the start.
    if (error instanceof Faulted) return false
    throw error
  }
}

async function patchFrom(peers: readonly Peer[], log: Log, options: MetadataPatchOptions): Promise<boolean> {
  const { world, onEvent } = options
  for (const { baseOffset } of log.segmentSummaries)
    log.repair.suspect({ path: segmentPath(log.directory, baseOffset), position: 0 })
  // No election can truncate a log that has no replica, so all of it counts as committed.
  let { bytes } = await log.repair.patch([], log.end)
  const isWhole = (): boolean => !log.needsRepair && !lacksImage(log)
  if (isWhole()) return bytes > 0
  const damage = log.needsRepair ? damageOf(log).description : `${log.directory} has no intact image`
  const message = `${damage}, so this broker asks the others for that metadata, for up to ${patienceMs / 1000} s. Check the disk`
  onEvent({ level: 'error', event: 'cluster.log.damaged', message })
  const { sources, calls } = await connect(peers, log, options)
  const endMs = world.clock.monotonic() + patienceMs
  await new TaskScope(world.clock).retry(retryMs, async () => {
    bytes += (await log.repair.patch(sources, log.end)).bytes
    for (const { id } of peers) if (lacksImage(log)) bytes += await copyMetadataImage(calls, id, log)
    return isWhole() || world.clock.monotonic() >= endMs
  })
  return bytes > 0 && isWhole()
}

/** Whether the deleted start of the log is in no intact image. */
const lacksImage = ({ images, start }: Log): boolean => (images.newest()?.offset ?? 0) < start

interface Connection {
  readonly sources: readonly PatchSource[]
  readonly calls: PeerCalls
}

/** @throws Faulted if the port is taken; Refused INVALID_CONFIG */
async function connect(peers: readonly Peer[], log: Log, options: MetadataPatchOptions): Promise<Connection> {
  const { world, settings, dataDirectory, network, peer, voters, image } = options
  const { nodeId } = dataDirectory.identity
  const calls = new PeerCalls({ nodeId, network, leaders: { leaderOf: () => undefined } })
  serveMetadataImage(calls, log.images)
  const exchange = new PatchExchange({
    nodeId,
    disk: world.disk,
    dataDir: dataDirectory.path,
    settings,
    image,
    calls,
    replicaOf: ({ topicId }) =>
      topicId === clusterTopicId
        ? { log, maintenance: log, isInDoubt: false, isNonElectable: false }
        : undefined,
  })
  network.refuseOtherCalls('it is repairing its metadata log')
  const own = [...voters, ...dataDirectory.identity.voters].find(({ id }) => id === nodeId)
  const port = peer.port ?? own?.port ?? peer.defaultPort
  await peer.secure(port)
  await network.listen({ host: peer.host, port }, own ?? null)
  network.setPeers(peers)
  const partition = { topicId: clusterTopicId, index: clusterPartition }
  const sources = peers.map(
    ({ id }): PatchSource =>
      async (request) =>
        (await exchange.fetch(id, { ...partition, ...request })).patch,
  )
  return { sources, calls }
}

/** Returns the other brokers, without their disk ids: the unreadable metadata may have replaced those. */
function knownPeers({ dataDirectory, voters, image }: MetadataPatchOptions): Peer[] {
  const { identity } = dataDirectory
  const registered = [...image.brokers.values()].flatMap(({ id, peerHost, peerPort }) =>
    peerHost === null ? [] : [{ id, host: peerHost, port: peerPort }],
  )
  // Of several addresses of one broker, the last is the newest.
  const all = [...identity.seeds, ...identity.voters, ...registered, ...voters]
  const byId = new Map(all.map(({ id, host, port }) => [id, { id, host, port, diskId: null }]))
  return [...byId.values()].filter(({ id }) => id >= 0 && id !== identity.nodeId)
}
