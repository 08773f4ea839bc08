/** A groups machine with a catalog of topics, and the broker's part in computing target assignments. */

import { runSteps } from '../../../../src/base/steps.ts'
import { uuidOf } from '../../../../src/base/uuid.ts'
import type { JoinCommand, JoinReply } from '../../../../src/machines/groups/commands.ts'
import type {
  ConsumerHeartbeatCommand,
  InstallTargetCommand,
  MemberStatus,
  ShareHeartbeatCommand,
} from '../../../../src/machines/groups/modern/commands.ts'
import { type CatalogTopic, emptyCluster } from '../../../../src/machines/groups/modern/context.ts'
import type { PartitionList } from '../../../../src/machines/groups/modern/partitions.ts'
import { computeTarget, snapshotOf } from '../../../../src/machines/groups/modern/target.ts'
import type { GroupSettings } from '../../../../src/machines/groups/settings.ts'
import { type Call, GroupsHarness } from '../harness.ts'

export const sessionMs = 45_000
export const rebalanceMs = 30_000
const identity = { groupId: 'g', clientId: 'c', clientHost: '/127.0.0.1', principal: 'User:a', rackId: null }

export class Stage {
  readonly harness: GroupsHarness
  readonly topics = new Map<string, CatalogTopic>()
  readonly catalog = {
    byName: (name: string) => this.topics.get(name),
    byId: (id: string) => [...this.topics.values()].find((topic) => topic.id === id),
  }
  #created = 0

  constructor(topics: Record<string, number>, settings: Partial<GroupSettings> = {}) {
    for (const [name, partitions] of Object.entries(topics)) this.setTopic(name, partitions)
    this.harness = new GroupsHarness(
      { groupInitialRebalanceDelayMs: 0, ...settings },
      { ...emptyCluster, topics: this.catalog },
    )
  }

  get group() {
    return this.harness.state.groups.get('g')?.modern ?? null
  }

  /** Creates a topic, or changes its number of partitions. */
  setTopic(name: string, partitions: number): void {
    const bytes = Buffer.alloc(16)
    bytes.writeInt32BE(++this.#created)
    const id = this.topics.get(name)?.id ?? uuidOf(bytes)
    this.topics.set(name, { name, id, placements: Array.from({ length: partitions }) })
  }

  idOf(name: string): string {
    return this.topics.get(name)?.id ?? ''
  }

  computeTarget(): InstallTargetCommand | null {
    if (this.group === null) return null
    const names = [...this.topics.keys()]
    return runSteps(
      computeTarget(snapshotOf(this.group), {
        topics: this.catalog,
        consumerAssignors: this.harness.settings.consumerAssignors,
        *matches({ subscription }) {
          yield
          return names.filter((name) => new RegExp(`^(?:${subscription.regex})$`).test(name))
        },
      }),
    )
  }

  updateTarget(): void {
    const command = this.computeTarget()
    if (command !== null) this.harness.ask(command)
  }

  /** With `canDefer: false` the target assignment is left as it is, as when its computation takes long. */
  heartbeat(
    memberId: string,
    memberEpoch: number,
    fields: Partial<ConsumerHeartbeatCommand> = {},
  ): Call<MemberStatus> {
    const joining = memberEpoch === 0 ? { topics: ['a'], owned: [], rebalanceTimeoutMs: rebalanceMs } : {}
    return this.#execute({
      type: 'consumerHeartbeat',
      ...{ ...identity, memberId, memberEpoch, canDefer: true },
      ...{
        instanceId: null,
        rebalanceTimeoutMs: null,
        topics: null,
        regex: null,
        assignor: null,
        owned: null,
      },
      ...joining,
      ...fields,
    })
  }

  shareHeartbeat(
    memberId: string,
    memberEpoch: number,
    topics = memberEpoch === 0 ? ['a'] : null,
  ): Call<MemberStatus> {
    return this.#execute({
      type: 'shareHeartbeat',
      ...identity,
      memberId,
      memberEpoch,
      topics,
      canDefer: true,
    })
  }

  join(fields: Pick<JoinCommand, 'memberId' | 'protocols'> & Partial<JoinCommand>): Call<JoinReply> {
    return this.#execute({
      type: 'join',
      ...{ ...identity, instanceId: null, sessionTimeoutMs: sessionMs, rebalanceTimeoutMs: rebalanceMs },
      ...{ protocolType: 'consumer', canBeSentBack: false, canSkipAssignment: false, canDefer: true },
      freshMemberId: this.harness.freshId('classic'),
      ...fields,
    })
  }

  describe(groupType: 'consumer' | 'share' = 'consumer') {
    return this.harness.ask({ type: 'describeModernGroup', groupId: 'g', groupType })
  }

  /** Partitions of topic 'a'. */
  owning(...partitions: number[]): { owned: PartitionList } {
    return { owned: [{ topicId: this.idOf('a'), partitions }] }
  }

  /** For example ['a-0', 'a-1']; null when the reply has no assignment. */
  named({ assignment }: MemberStatus): string[] | null {
    const nameOf = (topicId: string) => this.catalog.byId(topicId)?.name ?? 'deleted'
    return (
      assignment
        ?.flatMap(({ topicId, partitions }) => partitions.map((index) => `${nameOf(topicId)}-${index}`))
        .sort() ?? null
    )
  }

  #execute<Reply>(command: ConsumerHeartbeatCommand | ShareHeartbeatCommand | JoinCommand): Call<Reply> {
    if (command.canDefer === true) this.updateTarget()
    const first = this.harness.ask<typeof command.type>(command)
    if (first.reply?.type !== 'deferred') return first as Call<Reply>
    this.updateTarget()
    return this.harness.ask<typeof command.type>({
      ...command,
      memberId: first.reply.memberId,
      canDefer: false,
    }) as Call<Reply>
  }
}
