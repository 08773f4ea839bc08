/** The phases before and after the faults, see simulation.ts. */
import { partitionName, type TopicPartition } from '../../client/base/partition.ts'
import { clusterPartition, clusterTopicId } from '../../src/broker/partitions/internal-topics.ts'
import { holdBackHosts } from './balancer/growth.ts'
import type { Cluster } from './cluster.ts'
import { ClusterClient } from './cluster-client.ts'
import { type Context, sleep } from './context.ts'
import { compareDisks, readCopies } from './disk-comparison.ts'
import type { Injector } from './injector.ts'
import { differencesOf, viewReplicas } from './replica-views.ts'
import { expiringTopic } from './retention/configs.ts'
import { notSettled } from './settlement.ts'
import { FinalChecks } from './tiering/final-checks.ts'
import { checkTopics, type TopicStates } from './workloads/admin.ts'
import { isCompacted } from './workloads/compaction.ts'
import { readCommitted } from './workloads/offset-commits.ts'
import { createTopic, placements, probe, reassigning } from './workloads/probes.ts'
import { readAll } from './workloads/readers.ts'
import type { Workload } from './workloads/workload.ts'

const recoveryTimeoutMs = 30_000

export class Phases {
  readonly #context: Context
  readonly #cluster: Cluster
  readonly #injector: Injector

  constructor(context: Context, cluster: Cluster, injector: Injector) {
    this.#context = context
    this.#cluster = cluster
    this.#injector = injector
  }

  /** Starts all brokers at once, and creates the topics. */
  async start(): Promise<void> {
    const { plan, recorder, quorumNames } = this.#context
    for (const [i, machine] of this.#cluster.machines.entries()) machine.fillDisk(plan.freeBytes?.[i] ?? null)
    await this.#startAll()
    const client = new ClusterClient(this.#context, 'creator')
    const grows = plan.balancer?.growth !== undefined
    if (grows) await this.eventually('the small cluster', () => holdBackHosts(client, plan, true))
    for (const { name, partitions, replicas, configs } of plan.topics) {
      const topic = {
        name,
        numPartitions: partitions,
        replicationFactor: grows ? -1 : replicas,
        assignments: [] as [],
        configs: Object.entries(configs).map(([config, value]) => ({ name: config, value })),
      }
      await this.eventually(`topic ${name}`, () => createTopic(client, topic))
    }
    for (const { topic, topicId, partition } of (await placements(client, plan.brokers[0] ?? 1)) ?? []) {
      const [key, quorum] = [partitionName({ topic, partition }), `${topicId}-${partition}`]
      quorumNames.set(key, quorum)
      if (recorder.unsynced.has(key)) this.#cluster.stateChecker.setUnsynced(quorum)
    }
    client.close()
  }

  /**
   * Heals the core only. It is a majority, so its partitions must accept records although the other brokers
   * are gone.
   */
  async liveness(): Promise<void> {
    const { plan } = this.#context
    const others = this.#cluster.machines.filter(({ nodeId }) => !plan.core.includes(nodeId))
    this.#makeRoom()
    this.#cluster.healNet()
    // A new disk may need more brokers than the core.
    await this.eventually('the replaced disk', () => this.#injector.replacer.notRestored())
    if (plan.others === 'isolated')
      this.#cluster.cut(others.flatMap(({ nodeId }) => this.#cluster.linksOf(nodeId)))
    else for (const machine of others) await this.#injector.bringDown(machine, 'kill')
    const client = new ClusterClient(this.#context, 'prober')
    for (const tp of await this.partitionsOfCore(client)) {
      const name = partitionName(tp)
      await this.eventually(`${name} in the core ${plan.core.join(' ')}`, async () => {
        const problem = await probe(this.#context, client, tp)
        if (this.#awaitsBatchFromOthers(name)) return null
        // The core may hear of a reassignment only after it has elected a controller.
        return problem === null || (await this.#isReassigning(client, name)) ? null : problem
      })
    }
    client.close()
    this.#cluster.healNet()
    if (plan.others === 'dead') for (const machine of others) void this.#injector.bringUp(machine)
  }

  /** Whether a power loss has garbled a batch that no other log of the core reaches, and that may have been acknowledged. */
  #awaitsBatchFromOthers(partition: string): boolean {
    const { plan, quorumNames } = this.#context
    const quorum = quorumNames.get(partition) ?? ''
    const logs = plan.core.flatMap((node) => this.#cluster.stateChecker.logOf(quorum, node) ?? [])
    return logs.some((log) =>
      log.damage.some(({ endOffset }) => logs.every((other) => other === log || other.end < endOffset)),
    )
  }

  /**
   * Checks that brokers have not filled their own disks too far to delete records, then lifts the disk limit. A
   * single broker refuses records in time, so it must keep 75% of its configured minimum free. In a cluster, a broker
   * must also store what other brokers have accepted. It must keep only 15%, including the space that it has set aside.
   */
  #makeRoom(): void {
    const { plan, recorder } = this.#context
    if (plan.freeBytes === undefined) return
    const reservedBytes = Number(plan.settings['lograft.disk.free.bytes.min'])
    const isSingle = plan.brokers.length === 1
    const keptBytes = reservedBytes * (isSingle ? 0.75 : 0.15)
    for (const machine of this.#cluster.machines) {
      const { nodeId } = machine
      const freeBytes = machine.freeBytes + (isSingle ? 0 : machine.reserveBytes)
      if (freeBytes < keptBytes)
        recorder.violate(`n${nodeId} has used up its reserve: ${freeBytes} bytes are free`)
      machine.fillDisk(null)
    }
  }

  /**
   * Nothing is written any more: all replicas must come to hold the same, and all of it must be committed.
   */
  async converge(): Promise<void> {
    const { stateChecker } = this.#cluster
    await this.heal()
    await this.eventually('convergence', async () =>
      stateChecker.notConverged((node) => this.#cluster.machine(node).isUp),
    )
    const client = new ClusterClient(this.#context, 'prober')
    await this.eventually('leaders', async () => {
      const placed = await placements(client, this.#context.plan.brokers[0] ?? 1)
      const offline = placed?.find(({ leader }) => leader < 0)
      if (placed === null) return 'no answer'
      return offline === undefined ? null : `${offline.topic}-${offline.partition} has none`
    })
    client.close()
  }

  /** Ends the faults that are still in force, and waits for all brokers. */
  async heal(): Promise<void> {
    this.#injector.isHealed = true
    this.#cluster.store?.heal()
    await this.allServe()
  }

  async allServe(): Promise<void> {
    await this.eventually('all brokers', async () => {
      const missing = this.#cluster.machines.find(({ isUp }) => !isUp)
      return missing === undefined ? null : `n${missing.nodeId} does not serve`
    })
  }

  async allReady(): Promise<void> {
    await this.eventually('all brokers', async () => {
      const unready = this.#cluster.machines.find(({ isReady }) => !isReady)
      return unready === undefined ? null : `n${unready.nodeId} is not ready`
    })
  }

  async settle(): Promise<void> {
    await this.eventually('settlement', () => notSettled(this.#context.plan, this.#cluster))
  }

  /**
   * Stops all brokers at once and starts them again. What was committed must be known without another write.
   */
  async restartAll(): Promise<void> {
    const { finalShutdown } = this.#context.plan
    await Promise.all(
      this.#cluster.machines.map((machine) => this.#injector.bringDown(machine, finalShutdown)),
    )
    await sleep(this.#context, 100)
    await this.#startAll()
  }

  /**
   * Reads the committed state of every replica, and compares it with the others and with the history. A leader
   * copies its log to one of the `emptyBrokers` after the other, so each of them has the whole time.
   */
  async checkReplicas(workloads: readonly Pick<Workload, 'anomaliesOf'>[], emptyBrokers = 0): Promise<void> {
    const { plan, recorder } = this.#context
    const client = new ClusterClient(this.#context, 'prober')
    const clusterLog = { topic: 'cluster', topicId: clusterTopicId, partition: clusterPartition, leader: -1 }
    const checked = new Set<string>()
    const compare = async (): Promise<string | null> => {
      const moving = await reassigning(client, plan.brokers[0] ?? 1)
      const placed = await placements(client, plan.brokers[0] ?? 1)
      if (moving === null || placed === null) return 'no answer'
      let problem = moving.length === 0 ? null : `${moving.join(' ')} is being reassigned`
      for (const placement of [...placed, { ...clusterLog, replicas: plan.brokers }]) {
        const name = partitionName(placement)
        if (checked.has(name) || moving.includes(name)) continue
        const views = await viewReplicas(this.#cluster.stateChecker, placement)
        if (typeof views === 'string') {
          problem ??= views
          continue
        }
        checked.add(name)
        const decided = views.filter((view) => view.lastStableOffset === view.highWatermark)
        const anomalies = workloads.flatMap((one) =>
          decided.flatMap((view) => [...(one.anomaliesOf?.(view) ?? [])]),
        )
        for (const finding of [...differencesOf(views, this.#isCompacted(placement.topic)), ...anomalies])
          recorder.violate(finding)
      }
      return problem
    }
    await this.eventually('replicas', compare, Math.max(1, emptyBrokers) * recoveryTimeoutMs)
    client.close()
    await this.settle()
  }

  async checkTiers(): Promise<void> {
    const checks = new FinalChecks(this.#context, this.#cluster.stateChecker)
    // The search for late writes is repeated at growing intervals.
    if (this.#cluster.store !== undefined)
      await this.eventually('the tiers', () => checks.run(), 2 * recoveryTimeoutMs)
  }

  /** Reads everything for the checker of the history, and compares the disks. */
  async checkAll(topics: TopicStates, workloads: readonly Pick<Workload, 'anomaliesOf'>[]): Promise<void> {
    const context = this.#context
    const { plan, recorder } = context
    await this.eventually('final reading', () => readAll(context, 'final'))
    const groups = Array.from({ length: plan.clients.offsetCommitters }, (_, i) => `group-${i}`)
    await this.eventually('committed offsets', () => readCommitted(context, 'final', groups))
    await this.eventually('topics', () => checkTopics(context, 'final', topics))
    await this.checkReplicas(workloads)
    await this.checkTiers()
    await this.converge()
    const client = new ClusterClient(context, 'prober')
    const placed = (await placements(client, plan.brokers[0] ?? 1)) ?? []
    client.close()
    const { machines, stateChecker } = this.#cluster
    await Promise.all(machines.map((machine) => this.#injector.bringDown(machine, 'stop')))
    const copied = placed.filter(({ topic }) => !this.#isCompacted(topic))
    for (const difference of await compareDisks(machines, copied, stateChecker)) recorder.violate(difference)
    recorder.copies.push(...(await readCopies(machines, placed, stateChecker, context)))
  }

  /** Each replica compacts at a time of its own, so only the latest values of such a topic can be compared. */
  #isCompacted(topic: string): boolean {
    return (
      isCompacted(topic) || (topic === expiringTopic && this.#context.plan.retention?.kind === 'compacted')
    )
  }

  /**
   * Returns the partitions that the core must serve: it has a majority of their replicas, and as many as
   * min.insync.replicas. Partitions under reassignment are left out, because they need a majority of the old
   * and of the new replicas.
   */
  async partitionsOfCore(client: ClusterClient): Promise<TopicPartition[]> {
    const { plan, partitions } = this.#context
    const hasReassigned = plan.faults.some(({ kind }) => kind === 'reassign')
    const replicasOf = new Map<string, readonly number[]>()
    const moving = new Set<string>()
    await this.eventually('metadata', async () => {
      for (const nodeId of plan.core) {
        const placed = await placements(client, nodeId)
        const names = await reassigning(client, nodeId)
        if (placed === null || names === null) return `broker ${nodeId} of the core does not answer`
        for (const name of names) moving.add(name)
        for (const { topic, partition, replicas } of placed) {
          const name = partitionName({ topic, partition })
          const known = replicasOf.get(name)
          if (known !== undefined && known.join() !== replicas.join()) moving.add(name)
          replicasOf.set(name, replicas)
        }
      }
      return null
    })
    return partitions.filter((tp) => {
      const replicas = replicasOf.get(partitionName(tp)) ?? []
      // A replica that has lost files may need more than the core for its repair.
      const isIntact = (nodeId: number): boolean => nodeId !== this.#injector.remover.victim
      const inCore = replicas.filter((nodeId) => plan.core.includes(nodeId) && isIntact(nodeId)).length
      const inSyncMin = this.#minInsyncReplicas(tp)
      // A reassignment may have left fewer replicas than min.insync.replicas.
      if (moving.has(partitionName(tp)) || (hasReassigned && inSyncMin > 1)) return false
      return inCore > replicas.length / 2 && inCore >= inSyncMin
    })
  }

  async #isReassigning(client: ClusterClient, name: string): Promise<boolean> {
    for (const nodeId of this.#context.plan.core) {
      if ((await reassigning(client, nodeId))?.includes(name) === true) return true
    }
    return false
  }

  #minInsyncReplicas({ topic }: TopicPartition): number {
    const found = this.#context.plan.topics.find(({ name }) => name === topic)
    return Number(found?.configs['min.insync.replicas'] ?? 1)
  }

  async #startAll(): Promise<void> {
    const { machines } = this.#cluster
    const started = Promise.all(machines.map((machine) => this.#injector.bringUp(machine)))
    await Promise.race([started, sleep(this.#context, recoveryTimeoutMs)])
    const missing = machines.filter(({ isUp }) => !isUp).map(({ host }) => host)
    if (missing.length > 0) this.#context.recorder.violate(`all brokers: ${missing.join(' ')} did not start`)
  }

  /**
   * Tries until `attempt` returns null, and reports a violation with its last problem when that takes too
   * long.
   */
  async eventually(
    what: string,
    attempt: () => Promise<string | null>,
    timeoutMs = recoveryTimeoutMs,
  ): Promise<void> {
    const deadlineMs = this.#context.clock.monotonic() + timeoutMs
    for (;;) {
      const problem = await attempt()
      if (problem === null) return
      if (this.#context.clock.monotonic() > deadlineMs) {
        this.#context.recorder.violate(`${what}: not within ${timeoutMs / 1000} s: ${problem}`)
        return
      }
      await sleep(this.#context, 100)
    }
  }
}
