/** Opens and closes partitions, each with its replica and any state machine, a bounded number at a time. */

import { Faulted, OutOfResources, Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import { brokerOf, memberOn } from '../../base/member.ts'
import type { Settings } from '../../config/settings.ts'
import type { LoopBudget } from '../../io/loop-budget.ts'
import type { TaskScope } from '../../io/task-scope.ts'
import { Semaphore } from '../../io/waiting.ts'
import type { RemoteLogs } from '../../log/remote-log.ts'
import { historyOf, moveOf, type Topic } from '../../machines/cluster/state.ts'
import { isSnapshotsTopic } from '../../protocol/snapshot-format.ts'
import { haveSameMembers } from '../../raft/membership.ts'
import type { ForcedVoters } from '../../replica/force-voters.ts'
import { sharedTopicSettings } from '../partitions/component-settings.ts'
import { appendPurposeOf, hasMachine } from '../partitions/internal-topics.ts'
import { type DamageExtent, Partition } from '../partitions/partition.ts'
import { keyOf } from '../partitions/partition-table.ts'
import type { RegisteredSchemas } from '../partitions/schema-validation.ts'
import type { Traffic } from '../partitions/traffic.ts'
import type { DiskSpace } from '../storage/disk-space.ts'
import { replicaBytes } from '../storage/space-plan.ts'
import type { LocalReplicas } from './local-replicas.ts'
import type { LogCopy } from './stranded-quorum.ts'

/** The machines on the partitions of an internal topic; see MachineTopic. */
export interface TopicMachines {
  openPartition(partition: Partition): Promise<void>
  /** Makes the topic's machines available to requests. To be called when all partitions placed here are open. */
  publish(topic: Topic): void
  closePartition(index: number): void
  /** Removes what the machines hold about another topic, which was deleted. */
  forgetTopic?(topic: Topic): Promise<void>
}

export interface PartitionOpenerOptions {
  readonly settings: Settings
  readonly loopBudget: LoopBudget
  readonly replicas: LocalReplicas
  readonly space: Pick<DiskSpace, 'allowance'>
  readonly schemas?: RegisteredSchemas | undefined
  readonly traffic?: Traffic | undefined
  readonly remoteReader?: RemoteLogs | undefined
  /** Returns the batch, if any, with which a partition of the topic starts over after the loss of all its records. */
  readonly replacementOf?: ((topic: Topic) => Buffer | undefined) | undefined
  /** The state machines of the internal topics, by topic name. */
  readonly machines: ReadonlyMap<string, TopicMachines>
  readonly scope: TaskScope
  /** Whether the broker is still opening the partitions that it found at its start. */
  readonly isStarting: () => boolean
  readonly onEvent: (event: BrokerEvent) => void
}

export interface OpenRequest {
  readonly topic: Topic
  readonly index: number
  readonly member: number
  readonly forced: ForcedVoters | undefined
  readonly isOrphaned: boolean
  /** Whether this is a further attempt to open the replica, as after a patch. It may not have met a leader since the broker started. */
  readonly isReopened: boolean
  readonly onDamaged: (fault: Faulted, extent: DamageExtent) => void
}

/** The limit on concurrent opens and closes. Each takes one or two syncs, and more at once are no faster. */
const inFlightMax = 16

export class PartitionOpener {
  readonly #options: PartitionOpenerOptions
  readonly #permits = new Semaphore(inFlightMax)

  constructor(options: PartitionOpenerOptions) {
    this.#options = options
  }

  /** Opens a partition. Resolves with null when the broker stops first. @throws Faulted */
  open(request: OpenRequest): Promise<Partition | null> {
    return this.#permits.run(async () => {
      await this.#pace()
      return this.#options.scope.isCancelled ? null : await this.#open(request)
    })
  }

  /** See `LocalReplicas.inspect`. Resolves with null for a damaged log. @throws Refused when the disk fails */
  async inspect(topic: Topic, index: number, member: number, path?: string): Promise<LogCopy | null> {
    const { replicas, settings } = this.#options
    const log = { name: keyOf(topic.id, index), member, settings: sharedTopicSettings(settings, topic) }
    try {
      return await this.#permits.run(() => replicas.inspect(log, path))
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
      if (error.source === 'bytes') return null
      throw new Refused('KAFKA_STORAGE_ERROR', error.message)
    }
  }

  async startMachine(partition: Partition): Promise<void> {
    await this.#options.machines.get(partition.topic.name)?.openPartition(partition)
  }

  /** Stops the partition's machine and closes its replica. Pass 'discard' if its files are removed next. */
  close({ topic, index, name, replica }: Partition, how: 'close' | 'discard'): Promise<void> {
    const { machines, replicas } = this.#options
    machines.get(topic.name)?.closePartition(index)
    return this.#permits.run(async () => {
      await this.#pace()
      await replicas.close(name, replica, how)
    })
  }

  /** A broker that is starting or stopping serves no clients, so it accepts longer turns to finish sooner. */
  #pace(): Promise<void> {
    const { loopBudget, isStarting, scope } = this.#options
    return isStarting() || scope.isCancelled ? loopBudget.yieldIfSpent() : loopBudget.admit()
  }

  async #open({
    topic,
    index,
    member,
    forced,
    isOrphaned,
    isReopened,
    onDamaged,
  }: OpenRequest): Promise<Partition> {
    const { space, schemas, traffic, remoteReader, replicas, onEvent } = this.#options
    const settings = sharedTopicSettings(this.#options.settings, topic)
    const { founders, kept, members, revision, givenUp = [] } = historyOf(topic, index)
    const holders = moveOf(topic, index)?.from ?? members.map(brokerOf)
    const name = keyOf(topic.id, index)
    // A cluster's first consumer needs the coordinator's topic, so its replicas may be created in the reserve.
    const purpose = hasMachine(topic.name) ? 'coordinator' : 'replica'
    if (space.allowance(purpose) < replicaBytes && !replicas.exists({ name, member }))
      throw new OutOfResources('disk', `create ${topic.name}-${index}: the disk is full`)
    const replica = await replicas.open({
      name,
      title: `${topic.name}-${index}`,
      member,
      isRestarted: members.length > 1 && (isReopened || this.#options.isStarting()),
      epochFloor: topic.epochFloor,
      placedPeers: () => historyOf(topic, index).members.filter((one) => brokerOf(one) !== brokerOf(member)),
      founders,
      members,
      isFounder: kept.includes(brokerOf(member)),
      isOrphaned,
      isOnlyReplica: members.length === 1,
      replacement: () => this.#options.replacementOf?.(topic),
      hasSnapshots: settings.keepsSnapshots || isSnapshotsTopic(topic.name),
      allowsHoles: holders.length > 1,
      // The only survivor of a recovery continues before the other replicas are copied.
      isReplicated: holders.filter((broker) => memberOn(givenUp, broker) === undefined).length > 1,
      // Decide whether an operator's `discard` is unsafe. It is safe during a move between two members: an election
      // needs both votes, and a member that has records never votes for a candidate with an empty log.
      areVotersUncertain:
        (moveOf(topic, index) !== undefined && members.length > 2) ||
        (revision === 0 && !haveSameMembers(founders, members)),
      settings,
      hasMachine: hasMachine(topic.name),
      purpose: appendPurposeOf(topic.name),
      forced,
    })
    const meter = traffic?.open(topic.id)
    const partition = new Partition({
      topic,
      index,
      replica,
      settings,
      space,
      schemas,
      meter,
      remoteReader,
      onEvent,
      onDamaged,
    })
    try {
      // Wait only for a single voter. With others, the election may need brokers that are not up yet.
      if (replica.isSingleVoter && !replica.log.lacksProducerStates) await replica.whenReady()
      return partition
    } catch (error) {
      partition.close()
      await replicas.close(partition.name, replica)
      throw replica.fault ?? error
    }
  }
}
