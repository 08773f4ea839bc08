/** A simulated cluster in three racks, with one controller in each, and with default timeouts. */
import { Client, type TopicPartition } from '../../client/client.ts'
import { BufferPool } from '../../src/base/buffer-pool.ts'
import type { BrokerEvent } from '../../src/base/event.ts'
import { heapBytesOf } from '../../src/base/heap-bytes.ts'
import { sumOf } from '../../src/base/sum.ts'
import type { LocalBroker } from '../../src/broker/local-broker.ts'
import { apiHandlers } from '../../src/handlers/table.ts'
import { loadLazyModules } from '../../src/io/lazy-module.ts'
import { simulatedTransport } from '../../src/testkit/simulate/simulated-transport.ts'
import { ProcessClock } from '../../src/testkit/world/process-clock.ts'
import { SeededRandom } from '../../src/testkit/world/seeded-random.ts'
import { SimNet } from '../../src/testkit/world/sim-net.ts'
import { VirtualClock } from '../../src/testkit/world/virtual-clock.ts'
import { demotionEvent } from '../../test/support/demotions.ts'
import { hostOf, port } from '../../test/support/machine.ts'
import { Machines } from '../../test/support/simulated-cluster.ts'
import { TrafficMeter } from './traffic-meter.ts'

export interface ClusterSize {
  readonly brokers: number
  readonly replicasPerBroker: number
  readonly seed: number
}

interface Partition extends TopicPartition {
  readonly topicId: string
}

export const replicationFactor = 3
export const controllers = [1, 2, 3]
export const rackOf = (id: number): number => id % 3

const httpPort = 8080
const pollMs = 10
/** No step of any phase needs nearly as long. */
const waitMsMax = 120_000

export class RackedCluster extends Machines<VirtualClock> {
  readonly size: ClusterSize
  readonly ids: readonly number[]
  readonly meter = new TrafficMeter()
  readonly partitions: Partition[] = []
  readonly #brokers = new Map<number, LocalBroker>()
  #demotion: string | undefined

  /** Runs `scenario` with brokers that are not started yet, and advances the clock until it has ended. */
  static async run<T>(size: ClusterSize, scenario: (cluster: RackedCluster) => Promise<T>): Promise<T> {
    await loadLazyModules()
    const cluster = new RackedCluster(size)
    let isDone = false
    const running = scenario(cluster)
    void Promise.allSettled([running]).then(() => (isDone = true))
    while (!isDone) await cluster.clock.advance(50)
    if (cluster.#demotion !== undefined) throw new Error(cluster.#demotion)
    return await running
  }

  private constructor(size: ClusterSize) {
    const [clock, random] = [new VirtualClock(), new SeededRandom(size.seed)]
    super(clock, new SimNet({ clock, random, shape: { splitChance: 0 } }), random)
    this.size = size
    this.ids = Array.from({ length: size.brokers }, (_, at) => at + 1)
  }

  protected optionsOf(id: number) {
    const settings = { 'broker.rack': `rack-${rackOf(id)}`, 'lograft.partitions.max': 1_000_000 }
    const onEvent = ({ event, message }: BrokerEvent) => {
      if (event === demotionEvent) this.#demotion ??= `healthy broker ${id} was demoted: ${message}`
    }
    return { voters: controllers, settings, onEvent }
  }

  /** The brokers that serve. */
  get running(): number[] {
    return this.ids.filter((id) => this.machine(id).isUp)
  }

  broker(id: number): LocalBroker {
    const broker = this.#brokers.get(id)
    if (broker === undefined) throw new Error(`broker ${id} was never started`)
    return broker
  }

  /** Starts brokers as `lograft start` does, with an HTTP port. Resolves when they serve. */
  async start(ids: readonly number[]): Promise<void> {
    const starts = ids.map((id) =>
      this.machine(id).serve({
        peerNet: this.meter.metered(hostOf(id), this.net.at(hostOf(id))),
        http: { port: httpPort },
        samplesOnDemand: false,
        world: { buffers: new BufferPool({ bytesMax: 0, sizeMin: 0 }) },
        embedding: {
          handlers: apiHandlers,
          opened: (broker) => void this.#brokers.set(id, broker),
          serving() {},
        },
      }),
    )
    await Promise.all([this.until(() => ids.every((id) => this.machine(id).isUp)), ...starts])
  }

  async withClient<T>(work: (client: Client) => Promise<T>): Promise<T> {
    await using client = new Client({
      bootstrap: this.running.map((id) => `${hostOf(id)}:${port}`),
      transport: simulatedTransport(this.net.at('client'), new ProcessClock(this.clock), this.random),
      logger: { debug() {}, info() {}, warn() {}, error() {} },
    })
    return await work(client)
  }

  async createTopic(topic: string, partitions: number): Promise<void> {
    const [{ topicId = '' } = {}] = await this.withClient((client) =>
      client.admin().createTopics([{ name: topic, partitions, replicationFactor }]),
    )
    for (let partition = 0; partition < partitions; partition++)
      this.partitions.push({ topic, topicId, partition })
  }

  /** Resolves when each partition has a ready leader, and every running broker sends clients there. */
  async untilAllServe(): Promise<void> {
    const brokers = this.running.map((id) => this.broker(id))
    const serves = ({ topicId, partition }: Partition): boolean => {
      const leader = brokers[0]?.leaders.leaderOf(topicId, partition)
      return (
        leader !== undefined &&
        this.machine(leader).isUp &&
        this.broker(leader).partition(topicId, partition)?.isReady === true &&
        brokers.every(({ leaders }) => leaders.leaderOf(topicId, partition) === leader)
      )
    }
    // Watch one partition at a time, because a pass over all of them is slow. The last pass finds none.
    for (let hasWaited = true; hasWaited;) {
      hasWaited = false
      for (const partition of this.partitions) {
        if (serves(partition)) continue
        hasWaited = true
        await this.until(() => serves(partition))
      }
    }
  }

  until(condition: () => boolean): Promise<void> {
    return this.poll(condition, pollMs, waitMsMax)
  }

  /** The sockets between a broker and the others. */
  connectionsOf(id: number): number {
    const { peers = [], accepted = 0 } = this.broker(id).forwarding ?? {}
    return accepted + 2 * peers.filter(({ isConnected }) => isConnected).length
  }

  /** An estimate of the heap for a broker's image of the cluster and its table of leaders. */
  metadataBytesOf(id: number): number {
    const { image, leaders } = this.broker(id)
    const imageBytes = heapBytesOf(image.brokers) + heapBytesOf([...image.topics.all()])
    // The state machine of the metadata log holds a second image.
    return (
      2 * imageBytes + sumOf(this.partitions, (one) => heapBytesOf(leaders.of(one.topicId, one.partition)))
    )
  }
}
