/**
 * Connects the HTTP port and the schema registry to the request handlers of any broker: a pipe to this
 * broker's own, and a forwarded connection over the peer port to the others. Advertised addresses are meant for
 * clients and may be unreachable from here, so they only identify a broker.
 */

import type { Transport } from '../../client/client.ts'
import { formatAddress, nodeTransport } from '../../client/internal.ts'
import { Faulted } from '../base/errors.ts'
import type { RequestOrigin } from '../base/request-origin.ts'
import { pipe } from '../io/pipe.ts'
import type { Connection, World } from '../io/world.ts'
import type { ProduceRules } from '../records/produce-rules.ts'

export interface BrokerAddress {
  readonly host: string
  readonly port: number
}

/** What the gateway knows of this broker and its cluster. */
export interface GatewayBroker {
  readonly nodeId: number
  readonly world: Pick<World, 'clock'>
  readonly image: {
    readonly brokers: ReadonlyMap<number, unknown>
    readonly topics: { byName(name: string): unknown }
  }
  /** The advertised address. */
  endpoint(nodeId: number): BrokerAddress | undefined
  /** See `Forwarding` in src/peers; null for a single broker. */
  readonly forwarding: {
    forward(peer: number, origin: RequestOrigin): Promise<Connection>
  } | null
}

export interface KnownTopic {
  readonly name: string
  readonly id: string
  readonly partitionCount: number
}

/** This broker's view of the topics. It checks no ACL, so the caller must. */
export interface TopicDirectory {
  find(name: string): KnownTopic | undefined
  /** `leaderId` is -1 without a leader that can be reached. */
  leaderOf(topicId: string, partition: number): { readonly leaderId: number; readonly epoch: number }
  /** What the topic requires of a batch that is produced now. */
  rulesOf(topicId: string): ProduceRules | undefined
}

/** This broker's Kafka server. */
export interface LocalServer {
  acceptLocal(connection: Connection, origin: RequestOrigin): void
}

/** A placeholder for this broker, whatever it advertises. The domain .invalid never resolves (RFC 6761). */
export const localAddress: BrokerAddress = { host: 'local.invalid', port: 9092 }

/** The clock, randomness and threads of a gateway's clients. */
export type ClientRuntime = Omit<Transport, 'net'>

export class Gateway {
  readonly runtime: ClientRuntime
  readonly topics: TopicDirectory
  readonly #broker: GatewayBroker
  readonly #server: LocalServer

  constructor(broker: GatewayBroker, server: LocalServer, topics: TopicDirectory, runtime?: ClientRuntime) {
    this.runtime = runtime ?? nodeTransport
    this.topics = topics
    this.#broker = broker
    this.#server = server
  }

  get nodeId(): number {
    return this.#broker.nodeId
  }

  /** The number of registered brokers. Unlike Metadata, it includes those that are offline. */
  get brokerCount(): number {
    return this.#broker.image.brokers.size
  }

  /** Whether this broker knows the topic now. Unlike a client, it does not wait for a missing one. */
  hasTopic(name: string): boolean {
    return this.#broker.image.topics.byName(name) !== undefined
  }

  /** The address to pass to `connect` for a broker of the cluster. */
  addressOf(nodeId: number): BrokerAddress | undefined {
    return this.#broker.endpoint(nodeId)
  }

  /** For messages: the id of the broker that advertises `address`, and how it is reached. */
  nameOf(address: BrokerAddress): string {
    const target = this.#brokerAt(address)
    if (target === this.nodeId) return `${target} (this one)`
    if (target === undefined) return formatAddress(address)
    return `${target} (via its peer port)`
  }

  /** Opens a connection to the broker that advertises `address`. @throws Faulted('net') */
  async connect(address: BrokerAddress, origin: RequestOrigin): Promise<Connection> {
    const { nodeId, world, forwarding } = this.#broker
    const target = this.#brokerAt(address)
    if (target === nodeId) {
      const [near, far] = pipe(world.clock)
      this.#server.acceptLocal(far, origin)
      return near
    }
    if (target === undefined || forwarding === null)
      throw new Faulted('net', 'no broker of the cluster has this address')
    return await forwarding.forward(target, origin)
  }

  #brokerAt({ host, port }: BrokerAddress): number | undefined {
    const broker = this.#broker
    const isSame = (other?: BrokerAddress): boolean => other?.host === host && other.port === port
    if (isSame(localAddress)) return broker.nodeId
    return [broker.nodeId, ...broker.image.brokers.keys()].find((id) => isSame(broker.endpoint(id)))
  }
}
