/**
 * A cluster for tests that need more than `startCluster` offers: flags and knobs for each start, access to disks, paths
 * that are cut in one direction, and timers that are skipped. Other tests use the kit (test/embedded/fixture.ts).
 */
import type { Test } from 'tap'
import { Client } from '../../client/client.ts'
import type { BrokerEvent } from '../../src/base/event.ts'
import { nodeWorld } from '../../src/io/node-world.ts'
import { keepAlive } from '../../src/io/test-runner.ts'
import { type RunningBroker, type StartOptions, startBroker } from '../../src/main.ts'
import { SeededRandom } from '../../src/sim/seeded-random.ts'
import { SimDisk } from '../../src/sim/sim-disk.ts'
import { SimNet } from '../../src/sim/sim-net.ts'
import { type SettingValues, settingsOf } from '../settings.ts'
import { SkippingClock } from './skipping-clock.ts'

export type NodeEvent = BrokerEvent & { readonly node: number }

export interface BrokersOptions {
  readonly settings?: SettingValues
  /** The first brokers, up to this number, are controllers. */
  readonly controllers?: number
}

export class Brokers {
  readonly events: NodeEvent[] = []
  readonly running = new Map<number, RunningBroker>()
  readonly clock = new SkippingClock()
  readonly net = new SimNet({ clock: this.clock, random: new SeededRandom(1) })
  readonly #disks = new Map<number, SimDisk>()
  readonly #options: BrokersOptions
  readonly #clients: Client[] = []
  readonly #listeners = new Set<() => void>()

  constructor(options: BrokersOptions = {}) {
    this.#options = options
  }

  /** Starts `count` brokers, which stop with the test. */
  static async start(t: Test, count: number, options: BrokersOptions = {}): Promise<Brokers> {
    const brokers = new Brokers(options)
    t.teardown(() => brokers.stop())
    await Promise.all(Array.from({ length: count }, (_, at) => brokers.start(at + 1)))
    return brokers
  }

  async start(
    id: number,
    more: Partial<StartOptions> & { set?: Record<string, string> } = {},
  ): Promise<RunningBroker> {
    const { settings: given = {}, controllers = 3 } = this.#options
    const { set = {}, ...options } = more
    const all = { 'group.initial.rebalance.delay.ms': 0, tickMs: 10, ...fast, ...given, ...set }
    const voters = Array.from({ length: controllers }, (_, at) => at + 1).map((voter) => ({
      id: voter,
      host: `node-${voter}`,
      port: 9093,
    }))
    const broker = await startBroker({
      nodeId: id,
      dataDir: '/data',
      host: '127.0.0.1',
      port: 0,
      advertised: null,
      settings: settingsOf(all),
      voters,
      peerPort: 9093,
      peerHost: `node-${id}`,
      peerNet: this.net.at(`node-${id}`),
      onEvent: (event) => {
        this.events.push({ ...event, node: id })
        for (const listener of this.#listeners) listener()
      },
      world: { ...nodeWorld(), clock: this.clock, disk: this.diskOf(id).mount() },
      ...options,
    })
    this.running.set(id, broker)
    return broker
  }

  diskOf(id: number): SimDisk {
    let disk = this.#disks.get(id)
    if (disk === undefined) {
      disk = new SimDisk({ clock: this.clock })
      this.#disks.set(id, disk)
    }
    return disk
  }

  /** Gives a stopped broker an empty disk. */
  wipe(id: number): void {
    this.#disks.delete(id)
  }

  async stopOne(id: number): Promise<void> {
    const broker = this.running.get(id)
    this.running.delete(id)
    // Once its listener is closed, nothing else keeps the process alive while a broker waits for a timer.
    await broker?.stop().finally(keepAlive())
  }

  async stop(): Promise<void> {
    await Promise.all(this.#clients.splice(0).map((client) => client.close()))
    await Promise.all([...this.running.keys()].map((id) => this.stopOne(id)))
  }

  /** A client that bootstraps from these brokers, or from all. It closes with the brokers. */
  client(...ids: number[]): Client {
    const from = ids.length > 0 ? ids : [...this.running.keys()]
    const client = new Client({
      bootstrap: from.map((id) => this.running.get(id)?.bootstrap ?? '').join(','),
    })
    this.#clients.push(client)
    return client
  }

  /** The partition folders on a broker's disk, without that of the cluster's log. */
  partitionsOn(id: number): string[] {
    return this.diskOf(id)
      .mount()
      .list('/data/partitions')
      .filter((name) => !name.startsWith('00000000'))
      .sort()
  }

  eventsOf(id: number, event: string): NodeEvent[] {
    return this.events.filter(({ node, event: name }) => node === id && name === event)
  }

  /**
   * Resolves when the condition holds, which is checked after each event of a broker, and every few
   * milliseconds.
   */
  async until(condition: () => boolean | Promise<boolean>, timeoutMs = 20_000): Promise<void> {
    const { clock } = this
    const endMs = clock.monotonic() + timeoutMs
    while (!(await condition())) {
      if (clock.monotonic() > endMs) throw new Error(`after ${timeoutMs} ms this does not hold: ${condition}`)
      await new Promise<void>((resolve) => {
        const wake = () => {
          timer.cancel()
          this.#listeners.delete(wake)
          resolve()
        }
        const timer = clock.setTimer(20, wake)
        this.#listeners.add(wake)
      })
    }
  }
}

/** Elections take a third of a second, because the tests are about their consequences. */
const fast = { 'lograft.heartbeat.ms': 50, 'lograft.election.timeout.ms': 300 }
