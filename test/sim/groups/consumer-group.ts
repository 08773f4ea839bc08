/**
 * Consumers of both protocols in one group, which join, leave, pause, crash, and are slow to revoke. ownership.ts
 * checks them while they run. In the end:
 *
 * - group-unsettled: the group is stable, has only the living members, and each partition has one owner
 * - group-unread: some member has read each acknowledged record
 */

import type { TopicPartition } from '../../../client/base/partition.ts'
import { ClusterClient } from '../cluster-client.ts'
import { pick, sleep } from '../context.ts'
import { consumerRack } from '../racks.ts'
import { createTopic } from '../workloads/probes.ts'
import { clientOf } from '../workloads/producers.ts'
import type { Workload } from '../workloads/workload.ts'
import { ClientProcess, type GroupContext, Slots } from './client-process.ts'
import { consumerGroupId, Owner } from './ownership.ts'
import { type ConsumerGroupPlan, heartbeatMs, ownedTopic, sessionMs } from './plans.ts'

const firstPartitions = 3

export class ConsumerGroupWorkload implements Workload {
  readonly #context: GroupContext
  readonly #plan: ConsumerGroupPlan
  readonly #slots: Slots
  readonly #owners: Owner[] = []
  readonly #acknowledged: string[] = []
  readonly #read = new Set<string>()

  constructor(context: GroupContext, plan: ConsumerGroupPlan) {
    this.#context = context
    this.#plan = plan
    this.#slots = new Slots(context)
  }

  async createTopic(): Promise<string | null> {
    const client = new ClusterClient(this.#context, 'creator of the owned topic')
    const layout = { numPartitions: firstPartitions, replicationFactor: this.#plan.replicas }
    const problem = await createTopic(client, { name: ownedTopic, ...layout, assignments: [], configs: [] })
    client.close()
    return problem
  }

  start(): Promise<void>[] {
    const members = Array.from({ length: this.#plan.members }, (_, i) =>
      this.#slots.run(`owner-${i}`, 2 * sessionMs, (name) => this.#startMember(name, i)),
    )
    return [...members, this.#produce(), ...(this.#plan.addsPartitions ? [this.#addPartitions()] : [])]
  }

  #startMember(name: string, slot: number): ClientProcess {
    const context = this.#context
    const { members, classicChance, startsClassic, classicAssignor, staticMembers } = this.#plan
    const random = context.random.fork(`${name} choices`)
    // The consumer protocol needs the newest feature level, which the run may never reach.
    const isClassic =
      (startsClassic && this.#owners.length < members) ||
      random.chance(classicChance) ||
      (context.isStopping && context.plan.startsAtPreviousLevel)
    const protocol = isClassic
      ? { assignors: [classicAssignor], sessionTimeoutMs: sessionMs, heartbeatIntervalMs: heartbeatMs }
      : { groupProtocol: 'consumer' as const, remoteAssignor: pick(['uniform', 'range'], random) }
    const owner = new Owner(context, name, this.#owners)
    const process = new ClientProcess(context, name, owner.taps)
    owner.process = process
    this.#owners.push(owner)
    context.recorder.trace(`${name} is ${isClassic ? 'classic' : 'modern'}`)
    const indexes = (partitions: readonly TopicPartition[]) => partitions.map(({ partition }) => partition)
    const consumer = process.client.consumer({
      topics: [ownedTopic],
      groupId: consumerGroupId,
      ...protocol,
      ...(slot < staticMembers && { groupInstanceId: `instance-${slot}` }),
      from: 'beginning',
      rack: consumerRack(context, name),
      rebalanceTimeoutMs: sessionMs,
      autoCommitIntervalMs: 300,
      rebalance: {
        assigned: (partitions) => owner.assign(indexes(partitions)),
        revoked: async (partitions) => {
          const stallMs = context.isStopping ? 0 : pick([0, 0, 0, 50, 300, 300, 1.5 * sessionMs], random)
          await sleep(process, stallMs)
          owner.revoke(indexes(partitions))
        },
        lost: (partitions) => owner.revoke(indexes(partitions)),
      },
    })
    const consume = async (): Promise<void> => {
      for await (const { value } of consumer) this.#read.add(String(value))
    }
    void consume().catch((error: unknown) => process.fail(error))
    return process
  }

  async #produce(): Promise<void> {
    const context = this.#context
    const client = clientOf(context, 'producer of the owned topic')
    const producer = client.producer({ deliveryTimeoutMs: 8000 })
    for (let i = 0; !context.isStopping; i++) {
      const value = context.nextValue()
      void producer.send({ topic: ownedTopic, partition: i % firstPartitions, value }).then(
        () => this.#acknowledged.push(value),
        () => {},
      )
      await sleep(context, 100)
    }
    await client.close({ timeoutMs: 1000 }).catch(() => {})
  }

  async #addPartitions(): Promise<void> {
    const context = this.#context
    await sleep(context, context.random.fork('more partitions').below(context.plan.durationMs - 500))
    const client = clientOf(context, 'extender of the owned topic')
    await client
      .admin()
      .createPartitions(ownedTopic, firstPartitions + 2)
      .catch(() => {})
    await client.close({ timeoutMs: 500 }).catch(() => {})
  }

  async check(): Promise<string | null> {
    const client = clientOf(this.#context, 'checker of the group')
    const problem = await this.#problem(client.admin()).catch(String)
    await client.close({ timeoutMs: 500 }).catch(() => {})
    if (problem === null) this.#slots.close()
    return problem
  }

  async #problem(admin: ReturnType<ClientProcess['client']['admin']>): Promise<string | null> {
    const [topic] = await admin.describeTopics([ownedTopic])
    const { type, state, members } = await admin.describeGroup(consumerGroupId)
    const living = this.#owners.filter(({ hasLease }) => hasLease)
    if (state !== 'Stable' || members.length !== this.#plan.members || living.length !== members.length)
      return `group-unsettled: ${type} ${state} with ${members.length} members, of which ${living.length} have a lease`
    const owned = living.flatMap((owner) => [...owner.owned]).sort()
    if (owned.length !== topic?.partitions.length)
      return `group-unsettled: only the partitions [${owned.join()}] have an owner`
    const unread = this.#acknowledged.find((value) => !this.#read.has(value))
    if (unread !== undefined) return `group-unread: ${unread}`
    this.#context.recorder.count(`${type} group settled`)
    return null
  }

  end(): void {
    this.#slots.close()
  }
}
