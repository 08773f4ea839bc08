/** Connects the network between brokers with the replicas and the other parts of this broker. */
import { Faulted } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { Settings } from '../../config/settings.ts'
import type { World } from '../../io/world.ts'
import type { DialOutcome } from '../../peers/dial-outcome.ts'
import type { Registrations } from '../../peers/known-peers.ts'
import type { LocalLevels } from '../../peers/local-peer.ts'
import type { PeerInbox } from '../../peers/peer-inbox.ts'
import { PeerNetwork } from '../../peers/peer-network.ts'
import { peerSettingsOf } from '../../peers/settings.ts'
import type { Outbox } from '../../replica/outbox.ts'
import type { ReplicaHost } from '../../replica/replica-host.ts'
import type { DataDirectory } from '../storage/data-directory.ts'
import type { Address, PeerPort } from './cluster-peers.ts'
import { Founding } from './founding.ts'

/** Delivers to the replicas what peers send, and remembers the disks of the peers. */
function peerInbox(
  host: ReplicaHost,
  dataDirectory: DataDirectory,
  founding: Pick<Founding, 'mayVote'>,
  onEvent: (event: BrokerEvent) => void,
): PeerInbox {
  const rememberDisk = async (id: number, diskId: string): Promise<void> => {
    try {
      await dataDirectory.rememberDisk(id, diskId)
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
      onEvent({
        level: 'error',
        event: 'identity.unwritten',
        message:
          `the disk id of broker ${id} could not be saved, so the next start accepts that broker with any disk; ` +
          `check the disk of this one: ${error.message}`,
        peer: id,
      })
    }
  }
  return {
    receive: (from, sent) => {
      const { message } = sent
      // Drop votes while this controller may not found a cluster. The replica's name need not be checked, because a
      // broker that has not joined has only the metadata log.
      const isVote = message.type === 'voteRequest' || message.type === 'voteReply'
      return (isVote && !founding.mayVote) || host.receive(from, sent)
    },
    receiveBrokerHeartbeat: (from, heartbeat) => host.receiveBrokerHeartbeat(from, heartbeat),
    connectionLost: (id) => host.connectionLost(id),
    connectionRefused: (id) => host.connectionRefused(id),
    identify: (id, diskId) => void rememberDisk(id, diskId),
  }
}

/** Returns an outbox that looks up the network on each send, because the replica host is created before it. */
export function peerOutbox(network: () => PeerNetwork | null): Outbox {
  return {
    send: (to, messages) => network()?.send(to, messages),
    sendBrokerHeartbeat: (to, heartbeat) => network()?.sendBrokerHeartbeat(to, heartbeat),
  }
}

interface PeerWiring {
  readonly world: World
  readonly settings: Settings
  readonly peer: PeerPort
  readonly dataDirectory: DataDirectory
  readonly host: ReplicaHost
  readonly features: LocalLevels
  readonly image: Registrations
  readonly onEvent: (event: BrokerEvent) => void
  /** Callbacks into parts of the broker that are created after the network. */
  readonly hasController: () => boolean
  readonly onConnected: (id: number) => void
  readonly onDialed: (id: number, outcome: DialOutcome) => void
  readonly onUnknownSender: (id: number) => void
  readonly onRefusedByCaller: (address: Address) => void
}

/** Returns null for a single broker. */
export function createPeerNetwork(wiring: PeerWiring): PeerNetwork | null {
  const { world, settings, peer, dataDirectory, host, features, image, onEvent } = wiring
  const { hasController, onConnected, onDialed, onUnknownSender, onRefusedByCaller } = wiring
  const { voters, seeds } = dataDirectory.identity
  if (peer.port === null && voters.length === 0 && seeds.length === 0) return null
  const expectedClusterId = settings.get('lograft.cluster.id')
  const founding = new Founding({
    clock: world.clock,
    dataDirectory,
    expectsCluster: expectedClusterId !== '',
    onEvent,
  })
  return new PeerNetwork({
    world: { ...world, net: peer.net },
    directory: dataDirectory,
    levels: features,
    image,
    expectedClusterId,
    secret: peer.secret,
    settings: peerSettingsOf(settings),
    inbox: peerInbox(host, dataDirectory, founding, onEvent),
    neighbors: () => host.neighbors(),
    hasController,
    onEvent,
    onConnected,
    onUnknownSender,
    onDialed: (id, outcome) => {
      founding.dialed(id, outcome)
      onDialed(id, outcome)
    },
    onRefusedByCaller: (id, address) => {
      founding.refusedByCaller(id)
      if (address !== null) onRefusedByCaller(address)
    },
  })
}
