/** Looks into the brokers that serve. It sends no requests, so neither faults nor ACLs affect it. */
import { Refused } from '../../base/errors.ts'
import { groupPartition } from '../../broker/groups/coordinators.ts'
import type { GroupExecutor } from '../../broker/groups/group-executor.ts'
import type { LocalBroker } from '../../broker/local-broker.ts'
import { groupsTopicName } from '../../broker/partitions/internal-topics.ts'
import type { Partition } from '../../broker/partitions/partition.ts'
import { hintFor } from '../../config/name-hints.ts'
import type { Topic } from '../../machines/cluster/state.ts'
import { isPrepared, type Partitions, type Transaction } from '../../machines/transactions/state.ts'
import type { BrokerProcess } from './broker-process.ts'
import type { ClusterNode } from './cluster-node.ts'

/** A broker that serves. Its promises have to be awaited through `instance.whileAlive`. */
export interface ServingBroker {
  readonly broker: LocalBroker
  readonly instance: BrokerProcess
}

export interface HostedReplica extends ServingBroker {
  readonly partition: Partition
}

export class ClusterView {
  readonly nodes: ClusterNode[] = []
  /** The brokers that are cut off from the others, once for each fault that does so. */
  readonly isolated: number[] = []

  get serving(): ServingBroker[] {
    return this.nodes.flatMap(({ broker, instance }) =>
      broker === null || instance === null ? [] : { broker, instance },
    )
  }

  /** Those that serve and can reach each other. */
  get connected(): ServingBroker[] {
    return this.serving.filter(
      ({ broker }) => this.nodes.length === 1 || !this.isolated.includes(broker.nodeId),
    )
  }

  /** The broker that knows the newest metadata. @throws Refused when none serves */
  get informed(): ServingBroker {
    const all = [...this.connected, ...this.serving]
    const found = all.find(({ broker }) => broker.controllerId === broker.nodeId) ?? all[0]
    if (found === undefined) throw new Refused('BROKER_NOT_AVAILABLE', 'no broker is running')
    return found
  }

  get topics(): Topic[] {
    return [...this.informed.broker.image.topics.all()]
  }

  topic(name: string): Topic | undefined {
    return this.informed.broker.image.topics.byName(name)
  }

  describeMissing(name: string): string {
    return `there is no topic '${name}'; ${hintFor(
      name,
      this.topics.map((topic) => topic.name),
    )}`
  }

  replicas(topic: Topic, index: number, among = this.serving): HostedReplica[] {
    return among.flatMap((serving) => {
      const partition = serving.broker.partition(topic.id, index)
      return partition === undefined ? [] : { ...serving, partition }
    })
  }

  /** An isolated leader does not know yet that it is deposed, so only a connected one or an only replica counts. */
  findLeader(topic: Topic, index: number): HostedReplica | undefined {
    const replicas = this.replicas(
      topic,
      index,
      topic.placements[index]?.length === 1 ? this.serving : this.connected,
    )
    const epoch = Math.max(...replicas.map(({ partition }) => partition.replica.epoch))
    return replicas.find(({ partition }) => partition.isReady && partition.refusal(epoch) === null)
  }

  /** @throws Refused while there is none */
  leader(topic: Topic, index: number): HostedReplica {
    const leader = this.findLeader(topic, index)
    if (leader === undefined)
      throw new Refused('LEADER_NOT_AVAILABLE', `${topic.name}-${index} has no leader`)
    return leader
  }

  /** Starts an election in each partition without a leader, which would otherwise wait for its timeout. */
  campaign(): void {
    for (const topic of this.topics) {
      for (const [index, placement] of topic.placements.entries()) {
        const replicas = this.replicas(topic, index, this.connected).map(({ broker, partition }) => ({
          replica: partition.replica,
          rank: placement.indexOf(broker.nodeId),
        }))
        if (replicas.some(({ replica }) => replica.role === 'leader')) continue
        replicas
          .sort((a, b) => b.replica.log.end - a.replica.log.end || a.rank - b.rank)[0]
          ?.replica.campaign()
      }
    }
  }

  /** Whether a majority of a partition's replicas can reach each other. */
  canElect(topic: Topic, index: number): boolean {
    return 2 * this.replicas(topic, index, this.connected).length > (topic.placements[index]?.length ?? 0)
  }

  /** The transactions whose outcome is decided, and whose markers are not all written. */
  get endingTransactions(): { readonly partitions: Partitions; readonly pending: string }[] {
    return this.transactions
      .filter(([, transaction]) => isPrepared(transaction))
      .map(([id, { partitions, phase }]) => ({
        partitions,
        pending: `the transaction of '${id}' is in ${phase}`,
      }))
  }

  /** By transactional id, as far as their coordinators are ready. */
  get transactions(): [string, Transaction][] {
    return this.connected
      .flatMap(({ broker }) => broker.transactions.all())
      .flatMap((coordinator) => coordinator.query(({ transactions }) => [...transactions]))
  }

  /** Those of all partitions of the groups' topic. @throws Refused while one is not ready */
  groupCoordinators(): GroupCoordinator[] {
    const topic = this.topic(groupsTopicName)
    return topic?.placements.map((_, index) => this.#coordinator(topic, index)) ?? []
  }

  /** undefined before the first group. @throws Refused while it is not ready */
  coordinatorOf(groupId: string): GroupCoordinator | undefined {
    const topic = this.topic(groupsTopicName)
    return topic && this.#coordinator(topic, groupPartition(groupId, topic.placements.length))
  }

  #coordinator(topic: Topic, index: number): GroupCoordinator {
    const { broker, instance } = this.leader(topic, index)
    const executor = broker.coordinators.forPartition(index)
    if (executor?.isReady !== true)
      throw new Refused('COORDINATOR_LOAD_IN_PROGRESS', `${topic.name}-${index} is loading`)
    return {
      query: (read) => executor.query(read),
      execute: (command) => instance.whileAlive(executor.execute(command)),
    }
  }
}

export type GroupCoordinator = Pick<GroupExecutor, 'query' | 'execute'>
