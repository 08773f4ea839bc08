/** Starts, restarts and stops the brokers of a cluster. */
import { assert } from '../../base/assert.ts'
import { messageOf } from '../../base/errors.ts'
import { WaitList } from '../../io/waiting.ts'
import type { RunningBroker } from '../../main.ts'
import { checkArguments } from './check-options.ts'
import { runMaintenance } from './cluster-clock.ts'
import { type ClusterNode, peerPort } from './cluster-node.ts'
import type { KitContext } from './kit-context.ts'
import { brokerSettings, type ClusterOptions, deliverEvent } from './options.ts'
import { peerHostOf } from './platform.ts'
import { type TimeoutOptions, timeoutChecks } from './waits.ts'

/**
 * A broker of an embedded cluster, with `nodeId`, `bootstrap`, `listeners` and `http`. Its addresses stay the same when
 * it is restarted. `stop()` transfers its leadership, completes the requests in progress and syncs.
 */
export interface EmbeddedBroker extends RunningBroker {
  /** Whether it serves clients. */
  readonly isRunning: boolean
  /**
   * Ends the broker at once: its connections are reset, and what it has not synced is lost, also in `dataDir`. Records
   * are synced before they are acknowledged unless `flush.messages` is above 1.
   */
  kill(): Promise<void>
  /**
   * Starts the broker again with its data and its ports, after stopping it if it runs. Resolves when it serves. While
   * it cannot reach a majority of the controllers, this resolves earlier, and the broker serves as soon as it can. The
   * restart that completes the majority waits for both.
   */
  restart(options?: TimeoutOptions): Promise<void>
}

/** Brokers beyond these are observers of the cluster's log. */
const controllersMax = 3

export class Lifecycle {
  /** The highest leader epoch and producer id that clients may have seen from a process that has ended. */
  readonly issued = { leaderEpoch: 0, nextProducerId: 0 }
  readonly #context: KitContext
  readonly #options: ClusterOptions
  readonly #retirements = new Map<ClusterNode, WaitList>()
  readonly #failures = new Map<ClusterNode, (reason: string) => void>()
  /** Of the newest process of each broker. */
  readonly #starts = new Map<ClusterNode, { error?: unknown }>()
  #restartsHeld: WaitList | null = null

  constructor(context: KitContext, options: ClusterOptions) {
    this.#context = context
    this.#options = options
  }

  /** Whether these brokers include a majority of the controllers. */
  hasQuorum(nodes: readonly ClusterNode[]): boolean {
    const controllers = Math.min(controllersMax, this.#context.view.nodes.length)
    return 2 * nodes.filter(({ nodeId }) => nodeId <= controllers).length > controllers
  }

  /** Resolves when the broker serves. */
  async #start(node: ClusterNode, isWithAll: boolean): Promise<void> {
    const { port, httpPort, http = httpPort !== undefined } = this.#options
    const { nodes } = this.#context.view
    const { nodeId } = node
    const voters = nodes
      .slice(0, controllersMax)
      .map(({ nodeId: id }) => ({ id, host: peerHostOf(id), port: peerPort }))
    this.#noteIssued(node)
    const running = await node.start({
      port: port ?? 0,
      reservesPorts: isWithAll && node.running !== null,
      settings: brokerSettings(this.#options, { votesAtStart: isWithAll ? 1 : 0 }),
      onEvent: (event) => deliverEvent(this.#options, event, nodeId),
      http: http ? { port: httpPort ? httpPort + nodeId - 1 : 0 } : undefined,
      ...(nodes.length > 1 && { voters }),
    })
    const { instance } = node
    void running.retired.then(async () => {
      await instance?.stop()
      this.#retirements.get(node)?.resolveAll()
    })
    void running.failed.then(async (reason) => {
      await Promise.allSettled([instance?.stop()])
      this.#failures.get(node)?.(reason)
    })
  }

  /** Rejects as soon as one start fails. The others may be waiting for that broker, and are left to the caller. */
  async startAll(nodes: readonly ClusterNode[]): Promise<void> {
    this.#starts.clear()
    await Promise.all(nodes.map((node) => this.#start(node, true)))
    this.#context.view.campaign()
  }

  /** No restart starts a broker during `work`, which may therefore replace the data directories. */
  async withoutRestarts(work: () => Promise<void>): Promise<void> {
    const over = new WaitList()
    this.#restartsHeld = over
    try {
      await work()
    } finally {
      this.#restartsHeld = null
      over.resolveAll()
    }
  }

  async killAll(): Promise<void> {
    const { nodes } = this.#context.view
    await Promise.all(nodes.map(async ({ instance }) => await instance?.kill()))
    for (const node of nodes) this.#noteIssued(node)
  }

  async stopAll(): Promise<void> {
    await Promise.all(this.#context.view.nodes.map(async ({ instance }) => await instance?.stop()))
  }

  handleOf(node: ClusterNode): EmbeddedBroker {
    // The handle must not hold an earlier run, whose connections lead to all later ones.
    const latest = () => {
      assert(node.running !== null, 'the broker has served')
      return node.running
    }
    const { waits } = this.#context
    const retirement = new WaitList()
    this.#retirements.set(node, retirement)
    return {
      ...latest(),
      get isRunning() {
        return node.broker !== null
      },
      figures: () => latest().figures(),
      readiness: () => latest().readiness(),
      retired: retirement.wait(),
      failed: new Promise((resolve) => this.#failures.set(node, resolve)),
      stop: () => waits.keepingAlive(async () => await node.instance?.stop()),
      kill: async (options = {}) => {
        checkArguments('kill', options, {})
        await waits.keepingAlive(async () => await node.instance?.kill())
      },
      restart: (options = {}) => waits.keepingAlive(() => this.#restart(node, options)),
    }
  }

  async #restart(node: ClusterNode, options: TimeoutOptions): Promise<void> {
    checkArguments('restart', options, timeoutChecks)
    const { view, waits, clock } = this.#context
    const before = node.instance
    await before?.stop()
    while (this.#restartsHeld !== null) await this.#restartsHeld.wait()
    waits.checkOpen('restart')
    // Otherwise a concurrent call has started the broker.
    if (node.instance === before) {
      const start: { error?: unknown } = {}
      this.#starts.set(node, start)
      this.#start(node, false).catch((error: unknown) => {
        start.error = error
      })
    }
    const start = this.#starts.get(node)
    await waits.until('restart', () => (start?.error === undefined ? this.#starting(node) : []), options)
    if (start?.error !== undefined)
      throw new Error(`restart: broker ${node.nodeId} did not start: ${messageOf(start.error)}`, {
        cause: start.error,
      })
    if (view.serving.length > 0) view.campaign()
    // The broker may have missed an advance of the clock.
    if (clock.advancedMs > 0 && view.connected.length > 0)
      await runMaintenance(this.#context, 'restart', options)
  }

  /** Includes the brokers whose start has waited for this one. */
  #starting(node: ClusterNode): string[] {
    const { view } = this.#context
    const isCutOff = ({ nodeId }: ClusterNode) => view.nodes.length > 1 && view.isolated.includes(nodeId)
    const alive = view.nodes.filter((one) => one.instance?.isAlive === true && !isCutOff(one))
    if (!this.hasQuorum(alive) || isCutOff(node))
      return node.instance?.broker === null ? [`broker ${node.nodeId} is opening its data`] : []
    return alive.filter(({ broker }) => broker === null).map(({ nodeId }) => `broker ${nodeId} is starting`)
  }

  #noteIssued({ instance }: ClusterNode): void {
    const { issued } = this
    if (instance?.broker == null) return
    const { image, leaders } = instance.broker
    issued.nextProducerId = Math.max(issued.nextProducerId, image.nextProducerId)
    for (const { id, placements } of image.topics.all()) {
      for (const index of placements.keys())
        issued.leaderEpoch = Math.max(issued.leaderEpoch, leaders.of(id, index)?.epoch ?? 0)
    }
  }
}
