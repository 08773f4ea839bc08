/**
 * The controller for the handlers of this broker: sends commands to it, and waits until their effect is in
 * force here.
 */

import type { Acl, AclFilter } from '../../base/acl.ts'
import { Refused } from '../../base/errors.ts'
import { uuidOf } from '../../base/uuid.ts'
import type { Settings } from '../../config/settings.ts'
import type { Random } from '../../io/world.ts'
import type { ClusterReplies } from '../../machines/cluster/commands.ts'
import { checkScramEnabled } from '../../machines/cluster/scram.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import { snapshotsTopicOf } from '../../protocol/snapshot-format.ts'
import type { ClusterPeers } from '../cluster/cluster-peers.ts'
import { groupsTopicName, isInternalTopic, transactionsTopicName } from '../partitions/internal-topics.ts'
import { checkSchemasTopicConfigs, refuseForSchemasTopic } from '../partitions/schemas-topic.ts'
import type { Reconciler } from '../replicas/reconciler.ts'
import type { Commands } from './commands.ts'
import type { Controller, TopicToCreate } from './controller.ts'

/** Kafka's number, too. */
const producerIdsPerBlock = 1000

export interface ClusterControllerOptions {
  readonly image: Readonly<ClusterState>
  readonly random: Random
  readonly settings: Settings
  readonly topics: Pick<Reconciler, 'underWay' | 'beginning' | 'offline'>
  readonly membership: Pick<Controller, 'unregisterBroker'>
  readonly commands: Pick<Commands, 'execute' | 'catchUp'>
  readonly peers: Pick<ClusterPeers, 'isAlive'>
  readonly leadership: Pick<Controller, 'transferLeadership'>
  /** How many controllers the cluster began with. */
  readonly controllers: number
}

/** The heap that an open partition takes, with the image's part of a topic of its own. */
const partitionBytes = 24_000

export class ClusterController implements Controller {
  readonly #options: ClusterControllerOptions
  /** By name: the internal topics that this broker has asked for. */
  readonly #internalTopics = new Map<string, Promise<void>>()

  constructor(options: ClusterControllerOptions) {
    this.#options = options
  }

  async createTopic(topic: Parameters<Controller['createTopic']>[0]): Promise<ClusterReplies['createTopic']> {
    const { commands, random, topics } = this.#options
    checkSchemasTopicConfigs(topic.name, topic.configs)
    try {
      const created = await commands.execute({
        type: 'createTopic',
        ...topic,
        freshId: uuidOf(random.bytes(16)),
        unreachable: this.#unreachable(),
        partitionsMax: this.#partitionsMax(),
      })
      if (topic.validateOnly) return created
      await this.#inForce(topic.name)
      const failed = topics.offline(created.id)
      if (failed === undefined) return created
      throw new Refused(
        'KAFKA_STORAGE_ERROR',
        `topic '${topic.name}' exists, but partition ${failed.index} is offline: ${failed.fault.message}`,
      )
    } catch (error) {
      // Another client may have created it this moment. This one may use it as soon as it is told that the
      // topic exists.
      if (error instanceof Refused && error.code === 'TOPIC_ALREADY_EXISTS') await this.#inForce(topic.name)
      throw error
    }
  }

  async deleteTopic(id: string): Promise<ClusterReplies['deleteTopic']> {
    const { commands, image } = this.#options
    const topic = image.topics.byId(id)
    if (topic !== undefined && isInternalTopic(topic.name)) {
      throw new Refused('INVALID_TOPIC_EXCEPTION', `topic '${topic.name}' is internal and cannot be deleted`)
    }
    if (topic !== undefined) refuseForSchemasTopic(topic.name, 'be deleted')
    const deleted = await commands.execute({ type: 'deleteTopic', id })
    await this.underWay(deleted.name)
    return deleted
  }

  async createPartitions(partitions: Parameters<Controller['createPartitions']>[0]) {
    if (isInternalTopic(partitions.topic)) {
      throw new Refused(
        'INVALID_TOPIC_EXCEPTION',
        `topic '${partitions.topic}' is internal: its partitions are fixed`,
      )
    }
    const reply = await this.#options.commands.execute({
      type: 'createPartitions',
      ...partitions,
      partitionsMax: this.#partitionsMax(),
      unreachable: this.#unreachable(),
    })
    if (!partitions.validateOnly) await this.#inForce(partitions.topic)
    return reply
  }

  async alterTopicConfigs(change: Parameters<Controller['alterTopicConfigs']>[0]): Promise<void> {
    checkSchemasTopicConfigs(change.topic, change.set)
    await this.#options.commands.execute({ type: 'alterTopicConfigs', ...change })
    await this.#inForce(change.topic)
  }

  async alterBrokerConfigs(change: Parameters<Controller['alterBrokerConfigs']>[0]): Promise<void> {
    await this.#options.commands.execute({ type: 'alterBrokerConfigs', ...change })
  }

  async alterGroupConfigs(change: Parameters<Controller['alterGroupConfigs']>[0]): Promise<void> {
    await this.#options.commands.execute({ type: 'alterGroupConfigs', ...change })
  }

  async alterQuotas(change: Parameters<Controller['alterQuotas']>[0]): Promise<void> {
    await this.#options.commands.execute({ type: 'alterQuotas', ...change })
  }

  beginning(topic: string): Promise<void> | undefined {
    return this.#options.topics.beginning(topic)
  }

  /** Resolves when the partitions of the topic and those of its snapshots serve clients. */
  async #inForce(topic: string): Promise<void> {
    for (const name of [topic, snapshotsTopicOf(topic)]) {
      await this.underWay(name)
      await this.beginning(name)
    }
  }

  underWay(topic: string): Promise<void> | undefined {
    return this.#options.topics.underWay(topic)
  }

  async setScramCredentials(change: Parameters<Controller['setScramCredentials']>[0]): Promise<boolean> {
    const { commands, image, random } = this.#options
    // Below the level, the controller may run a release that does not know the command.
    checkScramEnabled(image)
    const freshDecoyKey = random.bytes(32)
    return (await commands.execute({ type: 'setScramCredentials', ...change, freshDecoyKey })).isApplied
  }

  async deleteScramCredential(credential: Parameters<Controller['deleteScramCredential']>[0]): Promise<void> {
    checkScramEnabled(this.#options.image)
    await this.#options.commands.execute({ type: 'deleteScramCredential', ...credential })
  }

  catchUp(): Promise<void> {
    return this.#options.commands.catchUp()
  }

  async allocateProducerIds(): Promise<ClusterReplies['allocateProducerIds']> {
    return await this.#options.commands.execute({ type: 'allocateProducerIds', count: producerIdsPerBlock })
  }

  async createAcls(acls: readonly Acl[]): Promise<void> {
    await this.#options.commands.execute({ type: 'createAcls', acls })
  }

  async deleteAcls(filters: readonly AclFilter[]): Promise<ClusterReplies['deleteAcls']> {
    return await this.#options.commands.execute({ type: 'deleteAcls', filters })
  }

  async reassign(reassignment: Parameters<Controller['reassign']>[0]): Promise<void> {
    await this.#options.commands.execute({ type: 'reassignPartition', ...reassignment })
  }

  async transferLeadership(topicId: string, index: number, to: number, timeoutMs: number): Promise<void> {
    await this.#options.leadership.transferLeadership(topicId, index, to, timeoutMs)
  }

  async unregisterBroker(id: number): Promise<void> {
    await this.#options.membership.unregisterBroker(id)
  }

  /** Creates the groups' topic if there is none. Resolves when its partitions have leaders. */
  async ensureGroupsTopic(): Promise<void> {
    await this.#ensureInternalTopic(groupsTopicName)
  }

  /** As `ensureGroupsTopic`, for the topic of transactions. */
  async ensureTransactionsTopic(): Promise<void> {
    await this.#ensureInternalTopic(transactionsTopicName)
  }

  async #ensureInternalTopic(name: string): Promise<void> {
    let ensured = this.#internalTopics.get(name)
    if (ensured === undefined) {
      ensured = this.#createInternalTopic(name).catch((error: unknown) => {
        this.#internalTopics.delete(name)
        throw error
      })
      this.#internalTopics.set(name, ensured)
    }
    await ensured
  }

  async #createInternalTopic(name: string): Promise<void> {
    // The image suffices for a topic that exists, so that its clients work while the cluster has no leader.
    if (this.#options.image.topics.byName(name) !== undefined) return await this.#inForce(name)
    try {
      await this.createTopic(this.machineTopic(name))
    } catch (error) {
      // Another broker has created it at the same time.
      if (!(error instanceof Refused && error.code === 'TOPIC_ALREADY_EXISTS')) throw error
    }
  }

  machineTopic(name: string): TopicToCreate {
    const { image, settings, controllers } = this.#options
    return {
      name,
      partitions: settings.get(
        name === groupsTopicName ? 'offsets.topic.num.partitions' : 'transaction.state.log.num.partitions',
      ),
      // The topic keeps this number, so a controller that has not registered yet counts as well.
      replicationFactor: Math.min(3, Math.max(controllers, image.brokers.size)),
      assignment: null,
      // Only whole segments below the newest image of a machine can be removed, so they are small.
      configs: new Map([
        ['segment.bytes', '1048576'],
        ['retention.ms', '-1'],
        ['retention.bytes', '-1'],
        ['flush.messages', '1'],
        ['min.insync.replicas', '1'],
      ]),
      validateOnly: false,
    }
  }

  /** New replicas are placed on these brokers only when there are not enough others. */
  #unreachable(): number[] {
    const { image, peers } = this.#options
    return [...image.brokers.keys()].filter((id) => !peers.isAlive(id))
  }

  #partitionsMax(): number {
    const { settings } = this.#options
    return settings.getWithin('lograft.partitions.max', settings.heapShare('partitions') / partitionBytes)
  }
}
