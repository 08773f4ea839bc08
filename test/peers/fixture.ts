/** The part of a broker that talks to others: its network, and a replica host where a test needs one. */
import { type DirectoryIdentity, newIdentity } from '../../src/broker/storage/identity.ts'
import { Settings } from '../../src/config/settings.ts'
import type { Clock, Net } from '../../src/io/world.ts'
import { FilePool } from '../../src/log/files/file-pool.ts'
import type { LogSettings } from '../../src/log/log.ts'
import { openLog } from '../../src/log/segmented-log.ts'
import type { Peer } from '../../src/peers/known-peers.ts'
import type { PeerEvent } from '../../src/peers/peer-event.ts'
import type { PeerInbox } from '../../src/peers/peer-inbox.ts'
import { PeerNetwork } from '../../src/peers/peer-network.ts'
import { type PeerSettings, peerSettingsOf } from '../../src/peers/settings.ts'
import { stamp } from '../../src/records/batch.ts'
import type { BrokerHeartbeat, PeerMessage } from '../../src/replica/outbox.ts'
import type { QuorumMember } from '../../src/replica/quorum-member.ts'
import { type HostSettings, ReplicaHost } from '../../src/replica/replica-host.ts'
import { SeededRandom } from '../../src/testkit/world/seeded-random.ts'
import { SimDisk } from '../../src/testkit/world/sim-disk.ts'
import { SimNet } from '../../src/testkit/world/sim-net.ts'
import type { PathShape } from '../../src/testkit/world/sim-path.ts'
import { VirtualClock } from '../../src/testkit/world/virtual-clock.ts'
import { smallSettings } from '../log/fixture.ts'
import { batchOf } from '../replica/fixture.ts'
import { PoisonedBuffers } from '../support/poisoned-buffers.ts'

export const clusterId = 'c1'
export const diskIdOf = (id: number) => `00000000-0000-4000-8000-00000000000${id}`
export const topic = '6f2a1c1e-52a7-4a0e-9d5b-1f2c3d4e5f60'
export const replica = `${topic}-0`

/** The address of a message between two founders. */
export const founders = { fromIncarnation: 0, toIncarnation: 0 }

export function heartbeat(highWatermark: number): PeerMessage {
  return {
    replica,
    ...founders,
    message: { type: 'heartbeatRequest', epoch: 1, sentMs: 0, highWatermark, session: 0 },
  }
}

/** About 50 kB. */
export const batch = batchOf('v'.repeat(50_000))
stamp(batch, 0, { baseOffset: 0, leaderEpoch: 1 })

export function append(from: number, batches = [batch]): PeerMessage {
  const fields = { epoch: 1, from, fromEpoch: 1, attempt: 0, highWatermark: 0 }
  const epochRanges = [{ epoch: 1, until: from + 1 }]
  return {
    replica,
    ...founders,
    message: { type: 'appendRequest', ...fields, epochRanges, entries: { controlEntries: [], batches } },
  }
}

/** The number that each received message was made with. */
export function numbersOf({ received }: Node): number[] {
  return received.map(({ message }) => {
    if (message.type === 'appendRequest') return message.from
    return 'highWatermark' in message ? message.highWatermark : -1
  })
}

export const peerSettings: PeerSettings = {
  ...peerSettingsOf(new Settings()),
  connectTimeoutMs: 400,
  idleTimeoutMs: 400,
  backoffMs: 10,
  backoffMaxMs: 100,
}

export interface NodeOptions {
  readonly id: number
  readonly clock: Clock
  readonly net: Net
  readonly address?: string
  readonly diskId?: string
  readonly standing?: Partial<Pick<DirectoryIdentity, 'diskEpoch' | 'recoveries' | 'recoveryId'>>
  readonly clusterId?: string
  readonly secret?: string
  readonly maxLevel?: number
  readonly settings?: Partial<PeerSettings>
  readonly inbox?: PeerInbox
  readonly neighbors?: () => ReadonlySet<number>
  readonly hasController?: () => boolean
}

/** The network of one broker. */
export class Node {
  readonly id: number
  readonly network: PeerNetwork
  readonly events: PeerEvent[] = []
  /** The peers that the inbox was told of, in order. */
  readonly lost: number[] = []
  readonly refused: number[] = []
  readonly brokerHeartbeats: { from: number; heartbeat: BrokerHeartbeat }[] = []
  readonly received: { from: number; replica: string; message: PeerMessage['message'] }[] = []
  readonly address: string
  readonly diskId: string
  port = 0

  constructor(options: NodeOptions) {
    const { id, clock, net, secret, maxLevel = 9 } = options
    this.id = id
    this.address = options.address ?? `n${id}`
    this.diskId = options.diskId ?? diskIdOf(id)
    this.network = new PeerNetwork({
      world: { clock, net, random: new SeededRandom(id), buffers: new PoisonedBuffers() },
      directory: {
        identity: {
          ...newIdentity(id, this.diskId, []),
          clusterId: options.clusterId ?? clusterId,
          ...options.standing,
        },
      },
      levels: { level: maxLevel, maxLevel, isRaised: true },
      secret: secret === undefined ? null : { key: Buffer.from(secret) },
      settings: { ...peerSettings, ...options.settings },
      inbox: options.inbox ?? {
        receive: (from, { replica, message }) => {
          this.received.push({ from, replica, message })
          return replica.startsWith(topic)
        },
        receiveBrokerHeartbeat: (from, heartbeat) => this.brokerHeartbeats.push({ from, heartbeat }),
        connectionLost: (peer) => this.lost.push(peer),
        identify: () => {},
        connectionRefused: (peer) => this.refused.push(peer),
      },
      neighbors: options.neighbors ?? (() => new Set([1, 2, 3])),
      hasController: options.hasController ?? (() => true),
      onEvent: (event) => this.events.push(event),
    })
  }

  async listen(port = 0): Promise<void> {
    ;({ port: this.port } = await this.network.listen({ host: this.address, port }))
  }

  /** What other brokers are told about this one. */
  get peer(): Peer {
    return { id: this.id, host: this.address, port: this.port, diskId: this.diskId }
  }

  messagesOf(name: PeerEvent['event']): string[] {
    return this.events.filter(({ event }) => event === name).map(({ message }) => message)
  }
}

export function connectAll(nodes: readonly Node[]): void {
  for (const { network } of nodes) network.setPeers(nodes.map(({ peer }) => peer))
}

/** Brokers on one virtual clock and a simulated network. */
export class SimulatedPeers {
  readonly clock = new VirtualClock()
  readonly net: SimNet

  constructor(seed = 1, shape: Partial<PathShape> = {}) {
    this.net = new SimNet({ clock: this.clock, random: new SeededRandom(seed), shape })
  }

  async node(options: Partial<NodeOptions> & { id: number }): Promise<Node> {
    const net = this.net.at(options.address ?? `n${options.id}`)
    const node = new Node({ clock: this.clock, net, ...options })
    await node.listen()
    return node
  }

  async pair(options: Partial<NodeOptions> = {}): Promise<[Node, Node]> {
    const pair: [Node, Node] = [
      await this.node({ ...options, id: 1 }),
      await this.node({ ...options, id: 2 }),
    ]
    connectAll(pair)
    await this.clock.advance(50)
    return pair
  }

  async close(...nodes: Node[]): Promise<void> {
    const closed = Promise.all(nodes.map(({ network }) => network.close()))
    await this.clock.advance(1000)
    await closed
  }
}

const logSettings: LogSettings = { ...smallSettings, segmentBytesMax: 64 << 20, indexIntervalBytes: 4096 }

/** A broker that hosts replicas. */
export class HostedNode extends Node {
  readonly host: ReplicaHost
  readonly #clock: Clock
  readonly #disk: ReturnType<SimDisk['mount']>
  readonly #files: FilePool

  constructor(options: NodeOptions, hostSettings: Partial<HostSettings> = {}) {
    super({
      ...options,
      inbox: {
        receive: (from, message) => this.host.receive(from, message),
        receiveBrokerHeartbeat: (from, heartbeat) => this.host.receiveBrokerHeartbeat(from, heartbeat),
        connectionLost: (peer) => {
          this.lost.push(peer)
          this.host.connectionLost(peer)
        },
        identify: () => {},
        connectionRefused: (peer) => this.host.connectionRefused(peer),
      },
    })
    this.#clock = options.clock
    this.#disk = new SimDisk({ clock: options.clock }).mount()
    this.#disk.mkdir('/data')
    this.#files = new FilePool({ disk: this.#disk, openMax: 256 })
    this.host = new ReplicaHost({
      world: { clock: options.clock, disk: this.#disk, random: new SeededRandom(options.id) },
      nodeId: options.id,
      outbox: this.network,
      settings: { tickMs: 10, electionTimeoutMs: 300, heartbeatMs: 30, syncsInFlightMax: 4, ...hostSettings },
      onEvent: () => {},
    })
  }

  async open(name: string, voters: readonly number[], uncommittedBytesMax = 64 << 20): Promise<QuorumMember> {
    const directory = `/data/${name}`
    const world = { disk: this.#disk, clock: this.#clock }
    const log = await openLog({ world, directory, settings: logSettings, files: this.#files })
    const settings = { flushMessages: 1, flushMs: Number.POSITIVE_INFINITY, uncommittedBytesMax }
    return await this.host.open({ name, directory, log, voters, settings })
  }
}
