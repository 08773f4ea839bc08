/** The clusters of an application in a simulation: the one that it uses, and a standby that may replace it. */
import assert from 'node:assert/strict'
import type { Client, ClientOptions, TopicPartition } from '../../client/client.ts'
import { Cluster as Connections, settingsOf } from '../../client/internal.ts'
import type { Clock } from '../../src/io/world.ts'
import { type Cluster, launchCluster } from '../../src/testkit/embedded/cluster.ts'
import { simulatedPlatform } from '../../src/testkit/embedded/platform.ts'
import { clusterOptionsOf, type SimulateOptions } from '../../src/testkit/simulate/options.ts'
import { processStorage } from '../../src/testkit/simulate/runtime/processes.ts'
import { simulatedTransport } from '../../src/testkit/simulate/simulated-transport.ts'
import { describeCopies, requestPromotion } from '../../src/tools/cli/copies.ts'
import { Migration } from '../../src/tools/migrate/migration.ts'
import { NameSelection } from '../../src/tools/migrate/selection.ts'
import { Side } from '../../src/tools/migrate/side.ts'
import { migrationSettings } from '../../src/tools/migrate/target-state.ts'
import type { Stage } from './simulated.ts'

const copierId = 'migrate'
const completionSecondsMax = 120

export class Sites {
  /** The cluster that the application uses. */
  cluster: Cluster
  /** The scenario's client of `cluster`. */
  client: Client
  readonly #stage: Stage
  readonly #options: Pick<SimulateOptions, 'settings' | 'onEvent'>
  readonly #clusters: Cluster[]
  /** The simulation's clock without the jumps of `advance`. */
  readonly #clock: Clock
  #copier: { crash(): void } | null = null

  /** @param options those of the stage's cluster, which every standby gets too */
  constructor(stage: Stage, options: Pick<SimulateOptions, 'settings' | 'onEvent'>) {
    const { clock } = currentProcess().world
    const zeroMs = clock.now() - clock.monotonic()
    this.#stage = stage
    this.#options = options
    this.#clusters = [stage.cluster]
    this.#clock = {
      now: () => zeroMs + clock.monotonic(),
      monotonic: () => clock.monotonic(),
      setTimer: (delayMs, callback) => clock.setTimer(delayMs, callback),
      soon: (callback) => clock.soon(callback),
    }
    this.cluster = stage.cluster
    this.client = stage.client
  }

  connect(clientId: string, options: Partial<ClientOptions> = {}): Client {
    return this.#stage.connect(clientId, { ...this.#routeTo(this.cluster), ...options })
  }

  /** The first cluster advances even after its loss, because the application has its clock. */
  async advance(duration: string | number): Promise<void> {
    for (const cluster of this.#clusters) await cluster.clock.advance(duration)
  }

  /** Starts a standby with `migrate --follow --read-only`, and resolves when `cluster status` calls the copy complete. */
  async startStandby(): Promise<void> {
    const [primary, standby] = [this.cluster, await this.#launch()]
    this.#copier = await this.#stage.start(`${copierId}-${this.#clusters.length}`, () =>
      follow(this.#routeTo(primary), this.#routeTo(standby)),
    )
    await using client = this.#stage.connect('operator', this.#routeTo(standby))
    for (let seconds = 0; !(await client.admin().withCluster(describeCopies))[0]?.isComplete; seconds++) {
      assert.ok(seconds < completionSecondsMax, 'the copy becomes complete')
      await this.#stage.sleep('1s')
    }
  }

  /** The standby gets no further records until the returned fault is undone. */
  stallCopy(): { undo(): void } {
    return this.cluster.faults.delayRequests({ api: 'Fetch', clientId: copierId, ms: Infinity })
  }

  /** Kills the primary and promotes the standby. Resolves with the end offsets of the partitions that it has. */
  async failOver(): Promise<(TopicPartition & { readonly offset: number })[]> {
    for (const broker of this.cluster.brokers) await broker.kill()
    await this.client.close({ timeoutMs: 0 })
    this.cluster = this.#clusters.at(-1) as Cluster
    this.client = this.connect('test')
    const admin = this.client.admin()
    await admin.withCluster((to) => requestPromotion(to, { topics: [], isEverything: true, isUndo: false }))
    this.#copier?.crash()
    const topics = await admin.listTopics()
    return await admin.listOffsets(
      topics.flatMap(({ name, partitions }) =>
        partitions.map((_, partition) => ({ topic: name, partition, at: 'end' as const })),
      ),
    )
  }

  async #launch(): Promise<Cluster> {
    const host = `standby-${this.#clusters.length}`
    const { net, random } = currentProcess().world
    const platform = simulatedPlatform({ clock: this.#clock, net, random: random.fork(host) })
    const { promise, resolve } = Promise.withResolvers<Cluster>()
    // A broker must not belong to the scenario's process, in which every promise is tracked.
    processStorage.exit(() =>
      resolve(
        launchCluster(clusterOptionsOf({ ...this.#options, nodes: 1, http: false }), {
          ...platform,
          hostOf: () => host,
          processOf: (nodeId) => ({ ...platform.processOf(nodeId), net: net.at(host) }),
        }),
      ),
    )
    const standby = await promise
    await standby.clock.advance(Math.max(0, this.cluster.clock.now() - standby.clock.now()))
    this.#clusters.push(standby)
    return standby
  }

  /** The default transport of a simulation leads every address to its first cluster. */
  #routeTo(cluster: Cluster): Pick<ClientOptions, 'bootstrap' | 'transport'> {
    const { bootstrap } = cluster
    if (cluster === this.#stage.cluster) return { bootstrap }
    const process = currentProcess()
    return { bootstrap, transport: simulatedTransport(process, process.clock, process.random('standby')) }
  }
}

function currentProcess() {
  const process = processStorage.getStore()
  assert.ok(process !== undefined, 'the caller runs in a simulation')
  return process
}

/** Copies until the calling process ends. */
function follow(source: ClientOptions, target: ClientOptions): void {
  const { signal } = new AbortController()
  const topics = new NameSelection()
  const own = { clientId: copierId, logger: { debug() {}, info() {}, warn() {}, error() {} } }
  const from = new Connections(settingsOf({ ...source, ...own }))
  const to = new Connections(migrationSettings(from.settings, settingsOf({ ...target, ...own }), topics))
  const sideOf = (name: 'source' | 'target', cluster: Connections) =>
    new Side({ name, cluster, registry: null, signal, explain: ({ message }) => message })
  const migration = new Migration({
    source: sideOf('source', from),
    target: sideOf('target', to),
    topics,
    groups: new NameSelection(),
    omitsSchemas: true,
    copiesAcls: true,
    isReadOnly: true,
    replicationFactor: undefined,
    followIntervalMs: 5000,
    signal,
    report: async () => {},
  })
  // The promotion ends the command with an error. After any other, the copy never becomes complete or loses records.
  void Promise.allSettled([migration.follow()])
}
