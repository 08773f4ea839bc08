/**
 * A checkpoint is a copy of all data directories at one instant, and a restore starts the brokers on it. Clients
 * remember what happened in between, so leader epochs and producer ids are the two things that do not go back.
 */
import { incarnationOf } from '../../base/member.ts'
import type { LocalBroker } from '../../broker/local-broker.ts'
import { hasMachine, transactionsTopicName } from '../../broker/partitions/internal-topics.ts'
import { directoryOf, keyOf } from '../../broker/partitions/partition-table.ts'
import { nextTurn } from '../../io/waiting.ts'
import { FilePool } from '../../log/files/file-pool.ts'
import { firstFreeProducerId } from '../../machines/cluster/producer-id-ranges.ts'
import { historyOf } from '../../machines/cluster/state.ts'
import { HardStateFile } from '../../replica/hard-state-file.ts'
import { checkArguments } from './check-options.ts'
import { loadingCoordinators } from './cluster-clock.ts'
import type { ClusterNode } from './cluster-node.ts'
import type { ClusterView } from './cluster-view.ts'
import { copyDirectory, type DirectoryCopy, replaceDirectory } from './directory-copy.ts'
import { FaultState } from './faults/fault.ts'
import type { Faults } from './faults/faults.ts'
import { allMembers, evictMembers } from './group-members.ts'
import type { KitContext } from './kit-context.ts'
import type { Lifecycle } from './lifecycle.ts'
import { pendingReplication } from './pending-work.ts'
import { pendingWrites } from './pending-writes.ts'
import { type TimeoutOptions, timeoutChecks } from './waits.ts'

export interface Checkpoint {
  /**
   * Returns the cluster to the checkpoint, as often as it is called: topics, records, configs, committed offsets,
   * schemas, users, ACLs, quotas, the store of `tieredStorage`, the clock, and which brokers run. Faults are undone, `dataDir` is overwritten, groups
   * lose their members, and open transactions are aborted.
   *
   * Clients are disconnected, and find the brokers on the same ports. A request in flight fails, and its retry applies
   * to the restored state. Until a group member has joined again, for 12 s at most, fetches with its client id fail
   * with the retriable NOT_LEADER_OR_FOLLOWER, which kafkajs logs.
   */
  restore(options?: TimeoutOptions): Promise<void>
}

interface SavedNode {
  readonly node: ClusterNode
  readonly directory: DirectoryCopy
  readonly isRunning: boolean
}

export class SavedCluster {
  readonly #context: KitContext
  readonly #lifecycle: Lifecycle
  readonly #nodes: readonly SavedNode[]
  readonly #advancedMs: number
  readonly #objects: ReadonlyMap<string, Buffer>
  /** The names of the directories of the partitions that clients read and write. */
  readonly #directories: readonly string[]

  static async take(
    context: KitContext,
    lifecycle: Lifecycle,
    options: TimeoutOptions = {},
  ): Promise<SavedCluster> {
    checkArguments('checkpoint', options, timeoutChecks)
    const { view, waits } = context
    const saved: SavedCluster[] = []
    if (
      context.store === null &&
      view.serving.some(({ broker }) => broker.settings.get('remote.log.storage.system.enable'))
    )
      throw new Error(
        'checkpoint: a restore cannot bring back the objects of an external store; use tieredStorage: true',
      )
    const save = (): string[] => {
      if (!lifecycle.hasQuorum(view.nodes.filter(({ broker }) => broker !== null)))
        throw new Error(
          'checkpoint: a majority of the controllers must be running, or the restored cluster could not start',
        )
      const busy = view.nodes.filter(({ instance }) => instance?.disk.isRemovingDirectory === true)
      if (busy.length === 0) saved.push(new SavedCluster(context, lifecycle))
      return busy.map(({ nodeId }) => `broker ${nodeId} is removing a directory`)
    }
    await waits.until('checkpoint', pendingWrites(context), options)
    await waits.until('checkpoint', save, options)
    return saved[0] as SavedCluster
  }

  private constructor(context: KitContext, lifecycle: Lifecycle) {
    const { view, clock } = context
    this.#context = context
    this.#lifecycle = lifecycle
    this.#advancedMs = clock.advancedMs
    this.#objects = new Map(context.store?.objects)
    this.#nodes = view.nodes.map((node) => ({
      node,
      directory: copyDirectory(node.disk, node.dataDir),
      isRunning: node.broker !== null,
    }))
    this.#directories = view.topics
      .filter(({ name }) => !hasMachine(name))
      .flatMap((topic) =>
        topic.placements.flatMap((_, index) =>
          historyOf(topic, index).members.map((member) =>
            directoryOf(keyOf(topic.id, index), incarnationOf(member)),
          ),
        ),
      )
  }

  async restore(faults: Faults, options: TimeoutOptions): Promise<void> {
    const { view, waits, clock, store } = this.#context
    const lifecycle = this.#lifecycle
    this.#context.staleMembers.markAll(view)
    const hadTransactions = view.serving.length > 0 && view.topic(transactionsTopicName) !== undefined
    await lifecycle.killAll()
    faults.clear()
    clock.advancedMs = this.#advancedMs
    for (const { node, directory } of this.#nodes) {
      await replaceDirectory(node.disk, node.dataDir, directory)
      await this.#raiseEpochs(node)
    }
    store?.objects.clear()
    for (const [key, content] of this.#objects) store?.objects.set(key, content)
    waits.checkOpen('restore')
    // No client may see the cluster until it is complete.
    const hold = new FaultState('restore')
    this.#context.requestFaults.add({}, { type: 'delayRequest', ms: Infinity }, hold)
    try {
      const running = this.#nodes.filter(({ isRunning }) => isRunning)
      await lifecycle.startAll(running.map(({ node }) => node))
      // Without a coordinator to reject it, a connected transactional producer would retry until its timeout.
      if (hadTransactions) await waits.until('restore', () => ensureTransactions(view), options)
      const available = () => pendingReplication(view, (topic, index) => view.canElect(topic, index))
      const unready = () => [...available(), ...loadingCoordinators(view)]
      await waits.until('restore', unready, options)
      // A coordinator that is reelected meanwhile is missed, so this repeats until no client is left.
      const forget = async () => {
        await forgetClients(view, lifecycle.issued.nextProducerId)
        return [...unready(), ...remainingClients(view)]
      }
      await waits.until('restore', forget, options)
    } finally {
      hold.undo()
    }
    // Clients in this process learn that their connections are closed before they use them again.
    await nextTurn(clock)
  }

  /** The next leaders get epochs that no client has seen, by which consumers detect the truncation (KIP-320). */
  async #raiseEpochs({ disk, dataDir }: ClusterNode): Promise<void> {
    const files = new FilePool({ disk, openMax: 2 })
    for (const name of this.#directories) {
      const directory = `${dataDir}/partitions/${name}`
      if (disk.stat(directory) === null) continue
      const hardState = new HardStateFile({ disk, files, directory })
      try {
        const epoch = this.#lifecycle.issued.leaderEpoch
        if (hardState.read().epoch < epoch) await hardState.store({ epoch, votedFor: -1 })
      } finally {
        hardState.close()
      }
    }
  }
}

/** The members and producers of the checkpoint have left or moved on since. @throws Refused */
async function forgetClients(view: ClusterView, nextProducerId: number): Promise<void> {
  const { broker: informed, instance } = view.informed
  const count = nextProducerId - firstFreeProducerId(informed.image)
  if (count > 0)
    await instance.whileAlive(informed.membership.commands.execute({ type: 'allocateProducerIds', count }))
  for (const { broker, instance } of view.serving) await instance.whileAlive(forgetAt(broker))
  for (const topic of view.topics) {
    for (const index of topic.placements.keys())
      for (const { partition } of view.replicas(topic, index))
        partition.replica.maintenance.producers.expireIdle()
  }
}

/** @throws Refused */
function remainingClients(view: ClusterView): string[] {
  const members = view.connected
    .flatMap(({ broker }) => broker.coordinators.all())
    .flatMap((coordinator) => coordinator.query(allMembers))
  const open = view.transactions.filter(([, { phase }]) => phase === 'Ongoing')
  return [
    ...members.map(({ groupId, memberId }) => `group '${groupId}' still has the member '${memberId}'`),
    ...open.map(([id]) => `the transaction of '${id}' is still open`),
  ]
}

async function forgetAt(broker: LocalBroker): Promise<void> {
  for (const coordinator of broker.coordinators.all()) {
    for (const groupId of new Set(coordinator.query(allMembers).map(({ groupId }) => groupId)))
      await evictMembers(coordinator, groupId)
  }
  for (const coordinator of broker.transactions.all()) {
    for (const [transactionalId, { phase, timeoutMs }] of coordinator.query(({ transactions }) => [
      ...transactions,
    ])) {
      if (phase === 'Ongoing')
        await broker.transactions.executeWithProducerId({
          type: 'initProducerId',
          transactionalId,
          timeoutMs,
          current: null,
        })
    }
  }
}

async function ensureTransactions({ informed }: ClusterView): Promise<[]> {
  await informed.instance.whileAlive(informed.broker.transactions.ensure())
  return []
}
