/** A server with the handlers that a test chooses, and clients that write and read frames. It uses SASL if mechanisms are enabled. */

import { Reader } from '../../src/base/bytes.ts'
import type { BrokerEvent } from '../../src/base/event.ts'
import { Writer } from '../../src/base/writer.ts'
import type { Broker } from '../../src/broker/broker.ts'
import { FetchSessions } from '../../src/broker/fetch/fetch-sessions.ts'
import { Purgatory } from '../../src/broker/partitions/purgatory.ts'
import type { ApiHandler } from '../../src/handlers/handler.ts'
import { LoopBudget } from '../../src/io/loop-budget.ts'
import { nodeDownload } from '../../src/io/node-download.ts'
import { nodeWorld } from '../../src/io/node-world.ts'
import type { Clock, Connection, Net } from '../../src/io/world.ts'
import { newestLevel } from '../../src/machines/cluster/features.ts'
import { type ClusterState, emptyClusterState } from '../../src/machines/cluster/state.ts'
import { decodeResponseHeader, encodeRequestHeader } from '../../src/protocol/header.ts'
import type { AnyApi, RequestInput, ResponseOf } from '../../src/protocol/notation.ts'
import { BrokerAuthentication } from '../../src/security/authentication/broker-authentication.ts'
import { addressOverridesOf } from '../../src/server/connection-counts.ts'
import { Server } from '../../src/server/server.ts'
import { Spool } from '../../src/server/spool.ts'
import { SeededRandom } from '../../src/testkit/world/seeded-random.ts'
import { SimDisk } from '../../src/testkit/world/sim-disk.ts'
import { PoisonedBuffers } from '../support/poisoned-buffers.ts'
import { type SettingValues, settingsOf } from '../support/settings.ts'
import { ManualClock, MemoryNet } from './world.ts'

export interface Fixture<N extends Net = MemoryNet, C extends Clock = ManualClock> {
  readonly server: Server
  readonly spool: Spool
  readonly disk: SimDisk
  readonly space: { spareBytes: number }
  readonly net: N
  readonly clock: C
  readonly events: BrokerEvent[]
  readonly image: ClusterState
  readonly authentication: BrokerAuthentication
  client(): Promise<Client>
}

export async function startServer(handlers: readonly ApiHandler[], settings?: SettingValues): Promise<Fixture>
export async function startServer<N extends Net, C extends Clock>(
  handlers: readonly ApiHandler[],
  settings: SettingValues,
  world: { net: N; clock: C },
): Promise<Fixture<N, C>>
export async function startServer(
  handlers: readonly ApiHandler[],
  settings: SettingValues = {},
  world: { net: Net; clock: Clock } = { net: new MemoryNet(), clock: new ManualClock() },
): Promise<Fixture<Net, Clock>> {
  const events: BrokerEvent[] = []
  const held = settingsOf(settings)
  const loopBudget = new LoopBudget(world.clock, held.knobs.turnMsMax)
  const image = emptyClusterState()
  // The parts of a broker that the listener uses. Its handlers use the others.
  const broker = {
    settings: held,
    listeners: [],
    world: { ...world, buffers: new PoisonedBuffers() },
    loopBudget,
    image,
    features: { level: newestLevel, maxLevel: newestLevel },
    purgatory: new Purgatory(world.clock, loopBudget, held.knobs),
    fetchSessions: new FetchSessions({ clock: world.clock, random: nodeWorld().random }, held),
    shareGroups: { connectionClosed: () => {} },
    event: (event: BrokerEvent) => void events.push(event),
  } as unknown as Broker
  const protocol = held.get('sasl.enabled.mechanisms') === '' ? 'PLAINTEXT' : 'SASL_PLAINTEXT'
  const listener = { name: protocol, protocol, host: '127.0.0.1', port: 0 } as const
  const authentication = new BrokerAuthentication({
    settings: held,
    world: { ...nodeWorld(), ...world },
    image,
    download: nodeDownload,
    onEvent: (event) => broker.event(event),
  })
  await authentication.open([listener])
  const resolve = async (host: string) => (host === 'client.test' ? ['10.0.0.1'] : [])
  const addressOverrides = await addressOverridesOf(held, resolve, () => {})
  const disk = new SimDisk()
  const space = { spareBytes: Infinity, allowance: (): number => space.spareBytes, take: () => {} }
  const spool = new Spool({
    world: { ...broker.world, disk: disk.mount(), random: new SeededRandom(1) },
    dataDir: '/data',
    space,
    onEvent: (event) => broker.event(event),
  })
  const server = new Server(broker, { handlers, spool, authentication, addressOverrides })
  const { port } = await server.listen(listener)
  const { net, clock } = world
  const client = async () => new Client(await net.connect({ host: '127.0.0.1', port, timeoutMs: 5000 }))
  return { server, spool, disk, space, net, clock, events, image, authentication, client }
}

/** Frames are read in their order of arrival. */
export class Client {
  readonly closed: Promise<void>
  isClosed = false
  readonly #connection: Connection
  #received: Buffer = Buffer.alloc(0)
  readonly #frames: Buffer[] = []
  readonly #waiting: ((frame: Buffer | null) => void)[] = []

  constructor(connection: Connection) {
    this.#connection = connection
    connection.onData = (chunk) => this.#take(chunk)
    this.closed = new Promise((resolve) => {
      connection.onClose = () => {
        this.isClosed = true
        for (const waiting of this.#waiting.splice(0)) waiting(null)
        resolve()
      }
    })
  }

  write(bytes: Buffer): void {
    this.#connection.write([bytes])
  }
  ask<A extends AnyApi>(api: A, version: number, request: RequestInput<A>, correlationId = 0): void {
    this.write(frameOf(api, version, request, correlationId))
  }
  /** The next frame without its size; null when the connection closes first. */
  frame(): Promise<Buffer | null> {
    const frame = this.#frames.shift()
    if (frame !== undefined) return Promise.resolve(frame)
    return this.isClosed ? Promise.resolve(null) : new Promise((resolve) => this.#waiting.push(resolve))
  }
  async answer<A extends AnyApi>(
    api: A,
    version: number,
  ): Promise<{ correlationId: number; response: ResponseOf<A> } | null> {
    const frame = await this.frame()
    if (frame === null) return null
    const reader = new Reader(frame)
    const { correlationId } = decodeResponseHeader(reader, api.responseHeaderVersion(version))
    return { correlationId, response: api.decodeResponse(reader, version) as ResponseOf<A> }
  }
  get unread(): number {
    return this.#frames.length
  }
  pause(): void {
    this.#connection.pause()
  }
  resume(): void {
    this.#connection.resume()
  }
  destroy(): void {
    this.#connection.destroy()
  }
  end(): void {
    this.#connection.end()
  }

  #take(chunk: Buffer): void {
    this.#received = Buffer.concat([this.#received, chunk])
    while (this.#received.length >= 4 && this.#received.length >= 4 + this.#received.readInt32BE(0)) {
      const end = 4 + this.#received.readInt32BE(0)
      const frame = this.#received.subarray(4, end)
      this.#received = this.#received.subarray(end)
      const waiting = this.#waiting.shift()
      if (waiting === undefined) this.#frames.push(frame)
      else waiting(frame)
    }
  }
}

export function frameOf<A extends AnyApi>(
  api: A,
  version: number,
  request: RequestInput<A>,
  correlationId = 0,
): Buffer {
  const writer = new Writer()
  writer.int32(0)
  const header = { apiKey: api.key, apiVersion: version, correlationId, clientId: 'test' }
  encodeRequestHeader(writer, header, api.requestHeaderVersion(version))
  api.encodeRequest(writer, request as never, version)
  writer.patchInt32(0, writer.size - 4)
  return writer.toBuffer()
}
