/**
 * Several callers and topics on one producer, and a consumer, on a slow network with small socket buffers. Brokers
 * fail, move and swap their addresses. The result lists violations of safety and of progress.
 */
import type { Transport } from '../../../client/base/transport.ts'
import { Client, type Producer, type RecordMetadata } from '../../../client/client.ts'
import { simulatedTransport } from '../../../src/testkit/simulate/simulated-transport.ts'
import { ProcessClock } from '../../../src/testkit/world/process-clock.ts'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { hostOf, port } from '../../support/machine.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'

/** Only 'orders' survives the loss of a broker. */
const topics = [
  { name: 'orders', partitions: 3, replicationFactor: 3 },
  { name: 'clicks', partitions: 30, replicationFactor: 1 },
  { name: 'metrics', partitions: 6, replicationFactor: 1 },
] as const
type Topic = (typeof topics)[number]

export const faults = ['kill', 'isolate', 'move', 'swap', 'swap while idle'] as const
export type Fault = (typeof faults)[number]

/** Elections, the client's timeouts and its longest backoff are over after this long. */
const settleMs = 10_000
const calmMs = 3_000
/** A send may need metadata, a connection and its handshake, and a place behind the batches in flight. */
const roundTripsMax = 8
/** What the brokers need for a record, and the wait of a fetch. */
const [brokerMs, fetchMs] = [50, 500]

const settings = { 'lograft.heartbeat.ms': 300, 'lograft.election.timeout.ms': 1_200 }

interface Sent {
  readonly key: string
  readonly topic: string
  readonly partition: number
  readonly sentAt: number
  /** Its partition was healthy, and the last fault had settled. */
  readonly isTimed: boolean
  acknowledged?: RecordMetadata & { readonly at: number }
}

export interface Result {
  readonly violations: readonly string[]
  /** The number of sends whose progress was checked. */
  readonly timed: number
}

export function runSeed(seed: number, plan: readonly Fault[]): Promise<Result> {
  return SimulatedCluster.run({ brokers: 3, seed, settings }, (cluster) =>
    new Scenario(cluster, seed).run(plan),
  )
}

class Scenario {
  readonly #cluster: SimulatedCluster
  readonly #random: SeededRandom
  readonly #roundTripMs: number
  /** The host that each broker advertises. The client's network leads from there to the broker's machine. */
  readonly #hosts = new Map<number, string>()
  readonly #sent: Sent[] = []
  readonly #receivedAt = new Map<string, number>()
  readonly #violations: string[] = []
  /** The topics whose sends must make progress at present. */
  #healthy: readonly string[] = []
  #callers: 'sending' | 'idle' | 'ended' = 'sending'

  constructor(cluster: SimulatedCluster, seed: number) {
    this.#cluster = cluster
    this.#random = new SeededRandom(seed).fork('scenario')
    this.#roundTripMs = 10 + this.#random.below(91)
    cluster.net.shapeAll({ splitChance: 0 })
    for (const id of cluster.ids) {
      this.#hosts.set(id, `broker-${id}`)
      const shape = {
        delayMs: this.#roundTripMs / 2,
        windowBytes: 8_192 << this.#random.below(3),
        splitChance: 0.02,
      }
      cluster.net.shape('client', hostOf(id), shape)
      cluster.net.shape(hostOf(id), 'client', shape)
    }
  }

  async run(plan: readonly Fault[]): Promise<Result> {
    await this.#start(this.#cluster.ids)
    const client = this.#connect()
    await client.admin().createTopics([...topics])
    const producer = client.producer()
    // A consumer keeps the metadata of its client fresh, which would hide the producer's stale routes.
    const reader = plan.includes('swap while idle') ? this.#connect() : client
    const consumer = reader.consumer({
      topics: ['orders', 'clicks'],
      from: 'beginning',
      fetchWaitMs: fetchMs,
    })
    const consuming = consumer.run(({ key }) => void this.#receivedAt.set(`${key}`, this.#now))
    const [orders, clicks] = topics
    const callers = [orders, orders, clicks, clicks].map((topic) => this.#call(producer, topic))
    await this.#cluster.pass(2_000)
    for (const fault of plan) await this.#inject(fault)
    this.#callers = 'ended'
    await Promise.all(callers)
    await client.close({ timeoutMs: settleMs })
    await reader.close()
    await consuming
    this.#checkProgress()
    await this.#checkLog()
    await this.#checkUnacknowledged()
    return { violations: this.#violations, timed: this.#sent.filter(({ isTimed }) => isTimed).length }
  }

  get #now(): number {
    return this.#cluster.clock.monotonic()
  }

  #connect(): Client {
    const { net, clock } = this.#cluster
    const base = simulatedTransport(net.at('client'), new ProcessClock(clock), this.#random.fork('client'))
    const connect: Transport['net']['connect'] = (options) => {
      const [id = 0] = [...this.#hosts].find(([, host]) => host === options.host) ?? []
      return base.net.connect({ ...options, host: hostOf(id) })
    }
    return new Client({
      bootstrap: [...this.#hosts.values()].map((host) => `${host}:${port}`),
      transport: { ...base, net: { connect } },
      requestTimeoutMs: 3_000,
      connectTimeoutMs: 2_000,
    })
  }

  async #start(ids: readonly number[]): Promise<void> {
    const start = (id: number) =>
      this.#cluster.machine(id).serve({ advertised: { host: this.#hosts.get(id) ?? '', port } })
    await Promise.all(ids.map(start))
  }

  /** Sends records without waiting for them, as the handlers of a server's requests do. */
  async #call(producer: Producer, { name: topic, partitions }: Topic): Promise<void> {
    for (; this.#callers !== 'ended'; await this.#cluster.pass(this.#random.below(400))) {
      if (this.#callers === 'idle') continue
      const [key, partition] = [`${this.#sent.length}`, this.#random.below(partitions)]
      const sent: Sent = { key, topic, partition, sentAt: this.#now, isTimed: this.#healthy.includes(topic) }
      this.#sent.push(sent)
      void producer.enqueue(
        { topic, partition, key, value: 'x'.repeat(this.#random.below(500)) },
        (_, stored) => {
          if (stored !== null) sent.acknowledged = { ...stored, at: this.#now }
        },
      )
    }
  }

  async #inject(fault: Fault): Promise<void> {
    const cluster = this.#cluster
    const one = 1 + this.#random.below(3)
    const other = (one % 3) + 1
    const [oneHost = '', otherHost = ''] = [this.#hosts.get(one), this.#hosts.get(other)]
    if (fault === 'isolate') {
      cluster.net.isolate(hostOf(one))
      await this.#observe(['orders'])
      cluster.net.healAll()
    } else if (fault === 'kill' || fault === 'move') {
      cluster.machine(one).kill()
      await this.#observe(['orders'])
      if (fault === 'move') this.#hosts.set(one, `${oneHost}-moved`)
      await this.#start([one])
    } else {
      if (fault === 'swap while idle') this.#callers = 'idle'
      await cluster.pass(1_000)
      await cluster.stop(one, other)
      this.#hosts.set(one, otherHost).set(other, oneHost)
      await this.#start([one, other])
      this.#callers = 'sending'
    }
    await this.#observe(['orders', 'clicks'])
  }

  /** Lets the last change settle, and then times the sends to these topics. */
  async #observe(healthy: readonly string[]): Promise<void> {
    await this.#cluster.pass(settleMs)
    this.#healthy = healthy
    await this.#cluster.pass(calmMs)
    this.#healthy = []
    await this.#cluster.pass(2 * this.#boundMs + fetchMs)
  }

  get #boundMs(): number {
    return roundTripsMax * this.#roundTripMs + brokerMs
  }

  #checkProgress(): void {
    for (const { key, topic, partition, sentAt, isTimed, acknowledged } of this.#sent) {
      const what = `record ${key} for ${topic}-${partition}`
      const [storedAt, receivedAt] = [acknowledged?.at ?? Infinity, this.#receivedAt.get(key) ?? Infinity]
      if (acknowledged === undefined) this.#violations.push(`progress: ${what} is never acknowledged`)
      else if (isTimed && storedAt - sentAt > this.#boundMs)
        this.#violations.push(`progress: ${what} is acknowledged after ${Math.round(storedAt - sentAt)} ms`)
      else if (isTimed && receivedAt - storedAt > this.#boundMs + fetchMs)
        this.#violations.push(`progress: ${what} is consumed after ${Math.round(receivedAt - storedAt)} ms`)
    }
  }

  async #checkLog(): Promise<void> {
    const places = new Map<string, string>()
    const lastKeys = new Map<string, number>()
    for (const { topic, partition, offset, key } of await this.#read(['orders', 'clicks'])) {
      const name = `${topic}-${partition}`
      if (Number(key) <= (lastKeys.get(name) ?? -1))
        this.#violations.push(`safety: record ${key} is stored after ${lastKeys.get(name)}`)
      lastKeys.set(name, Number(key))
      places.set(`${key}`, `${name}/${offset}`)
    }
    for (const { key, acknowledged: at } of this.#sent) {
      if (at !== undefined && places.get(key) !== `${at.topic}-${at.partition}/${at.offset}`)
        this.#violations.push(`safety: record ${key} is not at its offset`)
    }
  }

  /** Nothing fails any more, so a client that closes at once must lose no record with acks 0. */
  async #checkUnacknowledged(): Promise<void> {
    const client = this.#connect()
    const records = Array.from({ length: 50 + this.#random.below(500) }, (_, i) => ({
      topic: 'metrics',
      partition: i % 6,
      value: 'x'.repeat(1_000),
    }))
    await client.producer({ acks: 0 }).sendAll(records)
    await client.close()
    await this.#cluster.pass(1_000)
    const { length } = await this.#read(['metrics'])
    if (length !== records.length)
      this.#violations.push(`safety: ${length} of ${records.length} records with acks 0 are stored`)
  }

  async #read(names: readonly string[]) {
    const client = this.#connect()
    const records = []
    for await (const record of client.consumer({ topics: names, from: 'beginning', stopAtEnd: true }))
      records.push(record)
    await client.close()
    return records
  }
}
