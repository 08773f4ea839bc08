/**
 * The controller as the handlers of this broker use it: sends it commands, and waits until they have taken effect here.
 */

import { hasSnapshotPolicy, ineffectiveLimits } from '../../base/cleanup-policy.ts'
import { Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import { uuidOf } from '../../base/uuid.ts'
import type { MemoryUse } from '../../config/memory-budget.ts'
import type { Settings } from '../../config/settings.ts'
import { checkTieredConfigs, isTiered } from '../../config/tiered-configs.ts'
import { initialPartitionsConfig } from '../../config/topic-table.ts'
import type { EventLimiter } from '../../io/event-limiter.ts'
import type { Clock, Random } from '../../io/world.ts'
import type { ClusterCommand, ClusterReplies } from '../../machines/cluster/commands.ts'
import type { RemainingConfigs } from '../../machines/cluster/config-removals.ts'
import { skippableProducerIds } from '../../machines/cluster/producer-id-ranges.ts'
import {
  afterBrokerRemovals,
  afterGroupRemovals,
  afterTopicRemovals,
} from '../../machines/cluster/protected-topics.ts'
import { type ClusterState, fullFactor } from '../../machines/cluster/state.ts'
import type { Acl, AclFilter } from '../../protocol/acl.ts'
import { schemasTopicName } from '../../protocol/schemas-topic.ts'
import { snapshotsTopicOf } from '../../protocol/snapshot-format.ts'
import { epochAfterRepair } from '../../raft/epochs.ts'
import type { ClusterPeers } from '../cluster/cluster-peers.ts'
import type { Leaders } from '../cluster/leaders.ts'
import type { FencedBrokers } from '../health/fenced-brokers.ts'
import type { FullDisks } from '../health/full-disks.ts'
import { groupsTopicName, isInternalTopic, transactionsTopicName } from '../partitions/internal-topics.ts'
import { limitEvents } from '../partitions/limit-events.ts'
import { checkSchemasTopicConfigs, refuseForSchemasTopic } from '../partitions/schemas-topic.ts'
import type { Reconciler } from '../replicas/reconciler.ts'
import type { ClusterLog } from './cluster-log.ts'
import type { Commands } from './commands.ts'
import type { Controller, TopicToCreate } from './controller.ts'
import { usableHosts } from './new-topic.ts'

/** The same block size as in Kafka. */
const producerIdsPerBlock = 1000

export interface ClusterControllerOptions {
  readonly image: Readonly<ClusterState>
  readonly clusterLog: Pick<ClusterLog, 'replica'>
  readonly clock: Pick<Clock, 'now' | 'monotonic'>
  readonly random: Random
  readonly leaders: Pick<Leaders, 'of'>
  readonly settings: Settings
  readonly topics: Pick<Reconciler, 'underWay' | 'beginning' | 'offline'>
  readonly membership: Pick<Controller, 'unregisterBroker' | 'drainBroker'>
  readonly commands: Pick<Commands, 'execute' | 'catchUp'>
  readonly peers: Pick<ClusterPeers, 'isAlive'>
  readonly fenced: Pick<FencedBrokers, 'has'>
  readonly fullDisks: Pick<FullDisks, 'has'>
  readonly leadership: Pick<Controller, 'transferLeadership'>
  /** The ids of the controllers that the cluster began with. */
  readonly controllers: readonly number[]
  readonly onEvent: (event: BrokerEvent) => void
}

type ConfigCommand = Extract<ClusterCommand, { type: `alter${'Topic' | 'Group' | 'Broker'}Configs` }>

/** How the warning about spared configs names their owner. */
interface AlteredResource {
  readonly event: `${'topic' | 'group' | 'broker'}.configs.kept`
  readonly subject: string
  /** The command of lograft that changes its configs. */
  readonly command: string
  readonly fields: { readonly [name: string]: string }
}

/** The heap that an open partition takes, including the metadata of its topic if it is the only partition. */
const partitionBytes = 24_000

export class ClusterController implements Controller {
  readonly #options: ClusterControllerOptions
  /** An operator that reconciles topics repeats its request every few minutes. */
  readonly #configEvents: EventLimiter<BrokerEvent>
  /** The pending or completed creation of each internal topic that this broker has asked for, by name. */
  readonly #internalTopics = new Map<string, Promise<void>>()
  /** The controller epoch of the last block of producer ids. The first controller of a cluster has forgotten nothing. */
  #allocatedIn = 1

  constructor(options: ClusterControllerOptions) {
    this.#options = options
    this.#configEvents = limitEvents(options)
  }

  async createTopic(topic: Parameters<Controller['createTopic']>[0]): Promise<ClusterReplies['createTopic']> {
    const { commands, random, topics } = this.#options
    checkSchemasTopicConfigs(topic.name, topic.configs)
    this.#checkTiered(topic.name, new Map(), topic.configs)
    try {
      const created = await commands.execute({
        type: 'createTopic',
        ...topic,
        freshId: uuidOf(random.bytes(16)),
        unreachable: this.#unreachable(),
        partitionsMax: this.#partitionsMax(),
      })
      if (topic.validateOnly) return created
      this.#reportIneffectiveLimits(topic.name, topic.configs)
      await this.#inForce(topic.name)
      const failed = topics.offline(created.id)
      if (failed === undefined) return created
      throw new Refused(
        'KAFKA_STORAGE_ERROR',
        `topic '${topic.name}' exists, but partition ${failed.index} is offline: ${failed.fault.message}`,
      )
    } catch (error) {
      // Another client may have just created the topic. Wait until it is usable, because this client may use it as soon
      // as it hears that it exists.
      if (error instanceof Refused && error.code === 'TOPIC_ALREADY_EXISTS') {
        if (this.#options.image.topics.byName(topic.name) === undefined) await commands.catchUp()
        await this.#inForce(topic.name)
      }
      throw error
    }
  }

  async deleteTopic(id: string): Promise<ClusterReplies['deleteTopic']> {
    const { commands, image, clock, leaders } = this.#options
    const topic = image.topics.byId(id)
    if (topic !== undefined && isInternalTopic(topic.name)) {
      throw new Refused('INVALID_TOPIC_EXCEPTION', `topic '${topic.name}' is internal and cannot be deleted`)
    }
    if (topic !== undefined) refuseForSchemasTopic(topic.name, 'be deleted')
    const knownEpoch = (topic?.placements ?? []).reduce(
      (max, _, index) => Math.max(max, leaders.of(id, index)?.epoch ?? 0),
      topic?.epochFloor ?? 0,
    )
    // The clock covers the elections of which this broker has not heard.
    const epochFloor = epochAfterRepair(knownEpoch, clock.now())
    const deleted = await commands.execute({ type: 'deleteTopic', id, epochFloor })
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
    refuseForSchemasTopic(partitions.topic, 'get more partitions')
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
    const { image } = this.#options
    const name = change.topic
    const topic = image.topics.byName(name)
    const removals =
      topic === undefined
        ? { remaining: new Map<string, string>(), spared: [], removed: [] }
        : afterTopicRemovals(image, topic, change)
    const after = new Map([...removals.remaining, ...change.set])
    if (topic !== undefined) this.#checkTiered(name, topic.configs, after)
    await this.#alterConfigs({ type: 'alterTopicConfigs', ...change }, removals, {
      event: 'topic.configs.kept',
      subject: `topic '${name}'`,
      command: `topic alter ${name}`,
      fields: { topic: name },
    })
    if (!change.validateOnly) this.#reportIneffectiveLimits(name, after)
    await this.#inForce(name)
  }

  /** Sends an alteration to the controller, and warns of the protective configs that stay. */
  async #alterConfigs(
    alteration: ConfigCommand,
    { spared }: RemainingConfigs,
    { event, subject, command, fields }: AlteredResource,
  ): Promise<void> {
    await this.#options.commands.execute(alteration)
    // The recorded number of partitions is not described as a config of the topic, so nobody has asked to remove it.
    const configs = spared.filter((name) => name !== initialPartitionsConfig)
    if (alteration.validateOnly || configs.length === 0) return
    this.#configEvents.reportLimited(subject, {
      level: 'warn',
      event,
      message:
        `a client has asked to remove ${configs.join(', ')} from ${subject}, which was ignored to protect records. ` +
        `Declare these configs in the tool that manages them, or remove them with \`lograft ${command} --delete-config NAME\``,
      ...fields,
      configs,
    })
  }

  /** Kafka's responses cannot carry a warning. Other topics get none, because Kafka ignores their limits silently too. */
  #reportIneffectiveLimits(topic: string, configs: ReadonlyMap<string, string>): void {
    if (!hasSnapshotPolicy(configs.get('cleanup.policy'))) return
    for (const warning of ineffectiveLimits(Object.fromEntries(configs))) {
      const message = `topic '${topic}': ${warning}`
      this.#configEvents.reportLimited(message, {
        level: 'warn',
        event: 'topic.limit.ineffective',
        message,
        topic,
      })
    }
  }

  /** The rules that depend on this broker's defaults, which the controller does not have. */
  #checkTiered(topic: string, before: ReadonlyMap<string, string>, after: ReadonlyMap<string, string>): void {
    if (!isTiered(after)) return
    if (isInternalTopic(topic) || topic === schemasTopicName)
      throw new Refused(
        'INVALID_CONFIG',
        `topic '${topic}' is internal, and cannot have remote.storage.enable=true`,
      )
    checkTieredConfigs(this.#options.settings, before, after)
  }

  async alterBrokerConfigs(change: Parameters<Controller['alterBrokerConfigs']>[0]): Promise<void> {
    const { broker } = change
    const removals = afterBrokerRemovals(this.#options.image, change)
    await this.#alterConfigs({ type: 'alterBrokerConfigs', ...change }, removals, {
      event: 'broker.configs.kept',
      subject: broker === '' ? 'all brokers' : `broker ${broker}`,
      command: broker === '' ? 'cluster alter' : `cluster alter --broker ${broker}`,
      fields: { broker },
    })
  }

  async alterGroupConfigs(change: Parameters<Controller['alterGroupConfigs']>[0]): Promise<void> {
    const { groupId } = change
    const removals = afterGroupRemovals(this.#options.image, change)
    await this.#alterConfigs({ type: 'alterGroupConfigs', ...change }, removals, {
      event: 'group.configs.kept',
      subject: `the group of queue '${groupId}'`,
      command: `group config ${groupId}`,
      fields: { groupId },
    })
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
    const { commands, random } = this.#options
    const freshDecoyKey = random.bytes(32)
    return (await commands.execute({ type: 'setScramCredentials', ...change, freshDecoyKey })).isApplied
  }

  async deleteScramCredential(credential: Parameters<Controller['deleteScramCredential']>[0]): Promise<void> {
    await this.#options.commands.execute({ type: 'deleteScramCredential', ...credential })
  }

  async discardTieredTopic(id: string): Promise<void> {
    await this.#options.commands.execute({ type: 'discardTieredTopic', id })
  }

  catchUp(): Promise<void> {
    return this.#options.commands.catchUp()
  }

  /**
   * A new controller may have been restored from a snapshot, and have forgotten its latest blocks. So the first block
   * from each skips ahead. The distance is random, because a forgotten block may have skipped from the same place.
   */
  async allocateProducerIds(): Promise<ClusterReplies['allocateProducerIds']> {
    const { commands, image, random, clusterLog } = this.#options
    for (;;) {
      const { epoch } = clusterLog.replica
      const blocksMax = Math.floor(skippableProducerIds(image) / producerIdsPerBlock)
      const skipped = epoch === this.#allocatedIn ? 0 : random.below(blocksMax + 1) * producerIdsPerBlock
      const { first } = await commands.execute({
        type: 'allocateProducerIds',
        count: skipped + producerIdsPerBlock,
      })
      if (skipped === 0 && clusterLog.replica.epoch !== epoch) continue
      this.#allocatedIn = epoch
      return { first: first + skipped, count: producerIdsPerBlock }
    }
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

  async drainBroker(id: number, isDraining: boolean): Promise<void> {
    await this.#options.membership.drainBroker(id, isDraining)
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
    // Do not ask the controller about a topic that exists, so that its clients work while the cluster has no leader.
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
    // Controllers that have not registered yet count, because they are about to.
    const awaited = controllers.filter((id) => !image.brokers.has(id) && !image.retired.has(id))
    return {
      name,
      partitions: settings.get(
        name === groupsTopicName ? 'offsets.topic.num.partitions' : 'transaction.state.log.num.partitions',
      ),
      replicationFactor: Math.min(fullFactor, usableHosts(image) + awaited.length),
      isDefaultFactor: true,
      assignment: null,
      // Segments are small, because only whole segments below the newest image of a machine can be removed.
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

  /** Returns the disconnected, fenced and full brokers. They get new replicas only when there are not enough others. */
  #unreachable(): number[] {
    const { image, peers, fenced, fullDisks } = this.#options
    return [...image.brokers.keys()].filter((id) => !peers.isAlive(id) || fenced.has(id) || fullDisks.has(id))
  }

  get partitionsUse(): MemoryUse {
    return {
      bytes: this.#options.image.topics.partitions * partitionBytes,
      bytesMax: this.#partitionsMax() * partitionBytes,
    }
  }

  #partitionsMax(): number {
    const { settings } = this.#options
    return settings.getWithin('lograft.partitions.max', settings.heapShare('partitions') / partitionBytes)
  }
}
