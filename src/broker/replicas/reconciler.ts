/**
 * Makes this broker hold exactly the replicas that its image names. It keeps a runner for each partition that is
 * placed here or has files here, and wakes that runner when something may have changed. Reading order: next-step.ts
 * decides, partition-runner.ts acts, and docs/internals/replicas.md explains the design.
 */
import { type Faulted, OutOfResources, Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import { brokerOf, memberOf } from '../../base/member.ts'
import type { Settings } from '../../config/settings.ts'
import type { LoopBudget } from '../../io/loop-budget.ts'
import { TaskScope } from '../../io/task-scope.ts'
import type { Clock, Disk } from '../../io/world.ts'
import type { RemoteLogs } from '../../log/remote-log.ts'
import type { ClusterState, Topic } from '../../machines/cluster/state.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { Replica } from '../../replica/replica.ts'
import type { Leaders } from '../cluster/leaders.ts'
import type { PartitionId, PeerCalls } from '../cluster/peer-calls.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'
import { clusterTopicId } from '../partitions/internal-topics.ts'
import { PartitionTable, parseDirectory } from '../partitions/partition-table.ts'
import type { RegisteredSchemas } from '../partitions/schema-validation.ts'
import type { Traffic } from '../partitions/traffic.ts'
import { serveMetadataImage } from '../repair/metadata-image.ts'
import { PatchExchange } from '../repair/patch-exchange.ts'
import type { DataDirectory } from '../storage/data-directory.ts'
import type { DiskSpace } from '../storage/disk-space.ts'
import { CopyTurns } from './copy-turns.ts'
import type { LocalReplicas } from './local-replicas.ts'
import { PartitionOpener, type PartitionOpenerOptions, type TopicMachines } from './partition-opener.ts'
import { PartitionRunner } from './partition-runner.ts'
import { type ControllerRequests, RemoteSteps } from './remote-steps.ts'
import { ReplicaDirectories } from './replica-directories.ts'
import type { PartitionListener, RunnerContext } from './runner-context.ts'

export interface ReconcilerOptions {
  readonly nodeId: number
  readonly clock: Clock
  readonly disk: Disk
  readonly loopBudget: LoopBudget
  readonly settings: Settings
  readonly image: Readonly<ClusterState>
  readonly dataDirectory: DataDirectory
  readonly replicas: LocalReplicas
  /** The replica of the metadata log, from which this broker serves patches too. */
  readonly clusterLog: Replica
  readonly partitions: HostedPartitions
  readonly space: Pick<DiskSpace, 'allowance'>
  readonly schemas?: RegisteredSchemas | undefined
  readonly traffic?: Traffic | undefined
  readonly remoteReader?: RemoteLogs | undefined
  readonly replacementOf?: PartitionOpenerOptions['replacementOf']
  readonly leaders: Leaders
  readonly calls: Pick<PeerCalls, 'serve' | 'call'>
  readonly controller: ControllerRequests
  /** See `Commands.catchUp`. */
  readonly catchUp: () => Promise<void>
  readonly listener: PartitionListener
  readonly isAlive: (broker: number) => boolean
  readonly onEvent: (event: BrokerEvent) => void
}

/** How long a topic counts as new while some of its partitions have no leader. */
const leadersWaitMs = 10_000

export class Reconciler {
  readonly #options: ReconcilerOptions
  readonly #context: RunnerContext
  readonly #runners = new PartitionTable<PartitionRunner>()
  /** The last queued operation for each topic name. Keying by name orders a deletion before a re-creation. */
  readonly #underWay = new Map<string, Promise<void>>()
  /** By topic name: new topics until their partitions have leaders. */
  readonly #beginning = new Map<string, Promise<void>>()
  /** The state machines of the internal topics, by topic name. */
  readonly #machines = new Map<string, TopicMachines>()
  /** No runner starts before the directories on disk have been compared with the image. */
  #phase: 'surveying' | 'opening' | 'running' = 'surveying'

  constructor(options: ReconcilerOptions) {
    const { nodeId, clock, loopBudget, settings, image, dataDirectory, replicas, partitions } = options
    const { space, schemas, traffic, calls, controller, catchUp, listener, isAlive, onEvent } = options
    const scope = new TaskScope(clock)
    const machines = this.#machines
    const turns = new CopyTurns({
      clock,
      scope,
      isAlive,
      limit: () => settings.get('lograft.reassignments.max'),
    })
    const eraseWal = (): void => replicas.eraseWal()
    serveMetadataImage(calls, options.clusterLog.maintenance.images)
    this.#options = options
    this.#context = {
      nodeId,
      clock,
      image,
      dataDirectory,
      partitions,
      replicas,
      scope,
      listener,
      leaders: options.leaders,
      isAlive,
      onEvent,
      space,
      patches: new PatchExchange({
        nodeId,
        disk: options.disk,
        dataDir: dataDirectory.path,
        settings,
        image,
        calls,
        replicaOf: ({ topicId, index }) =>
          topicId === clusterTopicId ? options.clusterLog : this.#runners.get(topicId, index)?.replica,
      }),
      opener: new PartitionOpener({
        settings,
        loopBudget,
        replicas,
        space,
        schemas,
        traffic,
        remoteReader: options.remoteReader,
        replacementOf: options.replacementOf,
        machines,
        isStarting: () => this.#phase !== 'running',
        scope,
        onEvent,
      }),
      directories: new ReplicaDirectories({
        nodeId,
        clock,
        loopBudget,
        image,
        dataDirectory,
        scope,
        eraseWal,
        onEvent,
      }),
      remote: new RemoteSteps({ nodeId, image, isAlive, catchUp, turns, controller, calls, onEvent }),
      onGone: ({ topicId, index }) => this.#runners.delete(topicId, index),
    }
    calls.serve(peerCalls.logCopies, async ({ topicId, index }) => {
      if (this.#phase !== 'running') throw new Refused('BROKER_NOT_AVAILABLE', 'it is still starting')
      return { copies: (await this.#runners.get(topicId, index)?.copies()) ?? [] }
    })
    calls.serve(peerCalls.memberLost, ({ topicId, index, member }, from) => {
      if (brokerOf(member) === from) this.#runners.get(topicId, index)?.memberLost(member)
    })
  }

  /** Runs machines on the partitions of an internal topic. To be called before `start`. */
  runMachines(topic: string, machines: TopicMachines): void {
    this.#machines.set(topic, machines)
  }

  /** Resolves when every partition that the image places here is open or offline. The image must be current. */
  async start(): Promise<void> {
    const { nodeId, image } = this.#options
    const { directories, replicas } = this.#context
    for (const name of directories.orphans()) await replicas.replayWal(name)
    const { known, done } = directories.survey()
    await done
    if (this.#context.scope.isCancelled) return
    this.#phase = 'opening'
    for (const { topicId, index, incarnation } of known) {
      const runner = this.#runnerOf(topicId, index)
      runner.files.stored = [...runner.files.stored, memberOf(nodeId, incarnation)]
    }
    for (const orphan of this.#options.dataDirectory.orphans()) {
      const { topicId = '', index = 0 } = parseDirectory(orphan.name) ?? {}
      if (image.topics.byId(topicId)?.placements[index] === undefined) continue
      const runner = this.#runnerOf(topicId, index)
      runner.files.orphans = [...runner.files.orphans, orphan]
    }
    this.#pruneRetired()
    for (const topic of image.topics.all()) void this.#enqueue(topic.name, () => this.#open(topic))
    const runs = [...this.#runners.values()].flatMap((runner) => runner.run() ?? [])
    await Promise.all([...runs, ...this.#underWay.values()])
    this.#phase = 'running'
    if (!this.#context.scope.isCancelled) this.#options.replicas.freeWalLeftovers()
  }

  /** Opens a new topic, or new partitions of one. It counts as new until all partitions have leaders. */
  partitionsCreated(topic: Topic): void {
    const { leaders } = this.#options
    const { name } = topic
    const led = this.#enqueue(name, () => this.#open(topic)).then(async () => {
      // Do not wait if a partition is offline, because it would never get a leader.
      if (this.offline(topic.id) === undefined)
        await leaders.whenLed(topic.id, topic.placements.length, leadersWaitMs)
    })
    this.#beginning.set(name, led)
    void led.finally(() => {
      if (this.#beginning.get(name) === led) this.#beginning.delete(name)
    })
  }

  replicasMoved(topic: Topic, indexes: Iterable<number>): void {
    const done = this.#run(topic, indexes)
    void this.#enqueue(topic.name, () => done)
  }

  topicDeleted(topic: Topic): void {
    const { leaders, traffic } = this.#options
    // Delete the topic's leaders first, which ends any wait for them.
    leaders.delete(topic.id)
    void this.#enqueue(topic.name, async () => {
      await this.#runTopic(topic)
      this.#pruneRetired()
      traffic?.topicDeleted(topic.id)
      // Delete them again, because other brokers may have published leaders of the topic meanwhile.
      leaders.delete(topic.id)
      for (const machines of this.#machines.values()) await machines.forgetTopic?.(topic)
    })
  }

  peerConnected(broker: number): void {
    for (const runner of this.#runners.values()) runner.peerConnected(broker)
  }

  diskHasSpace(): void {
    for (const runner of this.#runners.values()) {
      const name = this.#options.image.topics.byId(runner.topicId)?.name
      const done = runner.retryAfterShortage()
      if (name !== undefined && done !== undefined) void this.#enqueue(name, () => done)
    }
  }

  /** See Controller.underWay. */
  underWay(topic: string): Promise<void> | undefined {
    return this.#underWay.get(topic)
  }

  /** See Controller.beginning. */
  beginning(topic: string): Promise<void> | undefined {
    return this.#beginning.get(topic)
  }

  /** The partitions that are placed here, whether they are open or not, and those that still have files here. */
  hosted(): Iterable<PartitionId> {
    return this.#runners.values()
  }

  /** See `PartitionRunner.isRepairing`. */
  isRepairing(topicId: string, index: number): boolean {
    return this.#runners.get(topicId, index)?.isRepairing === true
  }

  /** The first partition of a topic that is offline here, and its fault. */
  offline(topicId: string): { readonly index: number; readonly fault: Faulted } | undefined {
    const { image, partitions } = this.#options
    for (const [index, replicas] of image.topics.byId(topicId)?.placements.entries() ?? []) {
      const fault = partitions.fault(topicId, index)
      // The other replicas serve the partition until this one has disk space, if they are a majority.
      const isCovered = fault instanceof OutOfResources && replicas.length >= 3
      if (fault !== undefined && !isCovered) return { index, fault }
    }
    return undefined
  }

  /** Begins no more steps. */
  stop(): void {
    this.#context.scope.cancel()
  }

  /** Flushes and closes all replicas. To be called after `stop`. */
  async close(): Promise<void> {
    const closed = [...this.#runners.values()].map((runner) => runner.close())
    await Promise.all([...closed, ...this.#underWay.values(), ...this.#beginning.values()])
    await this.#context.directories.idle()
  }

  #pruneRetired(): void {
    const { dataDirectory, image } = this.#context
    // Before the survey, the image may still lack topics that exist.
    if (this.#phase !== 'surveying')
      dataDirectory.standings.pruneRetired(
        (name) => image.topics.byId(parseDirectory(name)?.topicId ?? '') !== undefined,
      )
  }

  async #open(topic: Topic): Promise<void> {
    await this.#runTopic(topic)
    this.#machines.get(topic.name)?.publish(topic)
  }

  /** Wakes all runners of a topic, in as many turns as that takes. A runner reads its facts only when it is woken. */
  async #runTopic(topic: Topic): Promise<void> {
    const { loopBudget } = this.#options
    const working: Promise<void>[] = []
    for (const runner of this.#runnersOf(topic, topic.placements.keys())) {
      if (loopBudget.needsAdmission) await loopBudget.admit()
      const steps = runner.run()
      if (steps !== undefined) working.push(steps)
    }
    await Promise.all(working)
  }

  async #run(topic: Topic, indexes: Iterable<number>): Promise<void> {
    await Promise.all(this.#runnersOf(topic, indexes).flatMap((runner) => runner.run() ?? []))
  }

  #runnersOf(topic: Topic, indexes: Iterable<number>): PartitionRunner[] {
    if (this.#phase === 'surveying' || this.#context.scope.isCancelled) return []
    return [...indexes].flatMap((index) => {
      const isPlacedHere = topic.placements[index]?.includes(this.#options.nodeId) === true
      return (isPlacedHere ? this.#runnerOf(topic.id, index) : this.#runners.get(topic.id, index)) ?? []
    })
  }

  #runnerOf(topicId: string, index: number): PartitionRunner {
    const runner = this.#runners.get(topicId, index) ?? new PartitionRunner(this.#context, topicId, index)
    this.#runners.set(topicId, index, runner)
    return runner
  }

  #enqueue(topic: string, act: () => Promise<void>): Promise<void> {
    const done = (this.#underWay.get(topic) ?? Promise.resolve()).then(act)
    this.#underWay.set(topic, done)
    // Steps handle the faults of the disk themselves. Any other error is a bug, and ends the process as a rejection.
    void done.finally(() => {
      if (this.#underWay.get(topic) === done) this.#underWay.delete(topic)
    })
    return done
  }
}
