/** A broker that coordinates groups in virtual time and gets requests in any version over the wire format. */

import { Reader } from '../../src/base/bytes.ts'
import { Refused } from '../../src/base/errors.ts'
import type { BrokerEvent } from '../../src/base/event.ts'
import type { Broker } from '../../src/broker/broker.ts'
import { Coordinators } from '../../src/broker/groups/coordinators.ts'
import type { GroupExecutor } from '../../src/broker/groups/group-executor.ts'
import { groupsTopicName } from '../../src/broker/partitions/internal-topics.ts'
import type { JoiningPartition } from '../../src/broker/transactions/transaction-coordinators.ts'
import { deleteGroupsHandler } from '../../src/handlers/groups/delete-groups.ts'
import { describeGroupsHandler } from '../../src/handlers/groups/describe-groups.ts'
import { findCoordinatorHandler } from '../../src/handlers/groups/find-coordinator.ts'
import { heartbeatHandler } from '../../src/handlers/groups/heartbeat.ts'
import { joinGroupHandler } from '../../src/handlers/groups/join-group.ts'
import { leaveGroupHandler } from '../../src/handlers/groups/leave-group.ts'
import { listGroupsHandler } from '../../src/handlers/groups/list-groups.ts'
import { offsetCommitHandler } from '../../src/handlers/groups/offset-commit.ts'
import { offsetDeleteHandler } from '../../src/handlers/groups/offset-delete.ts'
import { offsetFetchHandler } from '../../src/handlers/groups/offset-fetch.ts'
import { syncGroupHandler } from '../../src/handlers/groups/sync-group.ts'
import { txnOffsetCommitHandler } from '../../src/handlers/transactions/txn-offset-commit.ts'
import { emptyClusterState } from '../../src/machines/cluster/state.ts'
import type { GroupCommand } from '../../src/machines/groups/commands.ts'
import type { GroupSettings } from '../../src/machines/groups/settings.ts'
import type { GroupsState } from '../../src/machines/groups/state.ts'
import { JoinGroup } from '../../src/protocol/apis/join-group.ts'
import { SyncGroup } from '../../src/protocol/apis/sync-group.ts'
import { decodeResponseHeader } from '../../src/protocol/header.ts'
import type { AnyApi, RequestInput, ResponseOf } from '../../src/protocol/notation.ts'
import { Dispatch } from '../../src/server/dispatch.ts'
import { GroupsHarness } from '../machines/groups/harness.ts'
import { frameOf } from '../server/fixture.ts'
import { bytesOf } from '../support/encoded-response.ts'
import { socketlessOrder } from './socketless-order.ts'

const handlers = [
  findCoordinatorHandler,
  joinGroupHandler,
  syncGroupHandler,
  heartbeatHandler,
  leaveGroupHandler,
  describeGroupsHandler,
  listGroupsHandler,
  deleteGroupsHandler,
  offsetCommitHandler,
  txnOffsetCommitHandler,
  offsetFetchHandler,
  offsetDeleteHandler,
]

/** Runs a machine as the executor does, but commits each decision at once. */
class StagedExecutor {
  readonly stage: GroupsHarness
  readonly isReady = true
  /** When set, every command is refused with it, as after an election. */
  refused: Refused | null = null

  constructor(stage: GroupsHarness) {
    this.stage = stage
  }

  execute(command: GroupCommand): Promise<unknown> {
    return new Promise((resolve, reject) => {
      if (this.refused !== null) throw this.refused
      const call = this.stage.ask(command)
      const settle = () => {
        if (call.refused === undefined) resolve(call.reply)
        else reject(new Refused(call.refused, call.detail))
      }
      if (call.isOpen) call.onAnswer = settle
      else settle()
    })
  }

  query<T>(read: (state: Readonly<GroupsState>) => T): T {
    return read(this.stage.state)
  }
}

/** Topic 'events' has three partitions. */
export function startGroups(settings: Partial<GroupSettings> = {}, options: { partitions?: number } = {}) {
  const stages = Array.from({ length: options.partitions ?? 1 }, () => new GroupsHarness(settings))
  const executors = stages.map((stage) => new StagedExecutor(stage))
  // Empty until the topic of the groups is created.
  const led: (GroupExecutor | undefined)[] = []
  const image = emptyClusterState()
  const ensure = async () => {
    for (const [index, executor] of executors.entries()) led[index] = executor as unknown as GroupExecutor
    if (image.topics.byName(groupsTopicName) !== undefined) return
    image.topics.add({
      name: groupsTopicName,
      id: '22222222-2222-4222-8222-222222222222',
      placements: executors.map(() => [1, 2]),
      reassignments: new Map(),
      histories: new Map(),
      configs: new Map(),
    })
  }
  /** The leader of every partition of the groups' topic. */
  const leader = { leaderId: 1, epoch: 7, isr: [1] }
  image.topics.add({
    name: 'events',
    id: '11111111-1111-4111-8111-111111111111',
    placements: [[1], [1], [1]],
    reassignments: new Map(),
    histories: new Map(),
    configs: new Map(),
  })
  const [first] = stages
  const events: BrokerEvent[] = []
  let bytes = 0
  /** Transactions that partitions have joined, and the error for the next one. */
  const joined: JoiningPartition[] = []
  const joining: { refused: Refused | null } = { refused: null }
  const join = async (partition: JoiningPartition) => {
    if (joining.refused !== null) throw joining.refused
    joined.push(partition)
  }
  const commands = { catchUp: async () => {} }
  const broker = {
    nodeId: 1,
    world: {
      clock: { now: () => first?.now.wallMs },
      random: { bytes: (size: number) => Buffer.alloc(size, ++bytes) },
    },
    image,
    coordinators: new Coordinators({
      groups: { executors: led },
      controller: { ensureGroupsTopic: ensure },
      image,
      commands,
      partitions: { get: () => undefined },
    }),
    transactions: {
      join,
      ensure: () =>
        Promise.reject(new Refused('COORDINATOR_NOT_AVAILABLE', 'there are no transactions here')),
    },
    settings: { get: () => 1500, heapShare: () => Infinity },
    loopBudget: { admit: async () => {} },
    leaders: { of: () => leader },
    partition: () => ({ replica: { fault: null, epoch: 7, leaderId: leader.leaderId } }),
    absence: () => ({ durationMs: Number.POSITIVE_INFINITY, isAnnounced: false }),
    isAlive: (id: number) => id === 1 || id === 2,
    endpoint: (id: number) => ({ host: id === 1 ? 'one.example' : 'two.example', port: 9092 }),
    event: (event: BrokerEvent) => void events.push(event),
  } as unknown as Broker
  const dispatch = new Dispatch(broker, handlers)

  return {
    broker,
    commands,
    events,
    joined,
    joining,
    stages,
    executors,
    led,
    ensure,
    leader,
    advance(ms: number): void {
      for (const stage of stages) stage.advance(ms)
    },
    async ask<A extends AnyApi>(api: A, version: number, request: RequestInput<A>): Promise<ResponseOf<A>> {
      const answer = await this.send(frameOf(api, version, request, 42).subarray(4))
      const reader = new Reader(answer, 4)
      decodeResponseHeader(reader, api.responseHeaderVersion(version))
      return api.decodeResponse(reader, version) as ResponseOf<A>
    },
    async send(frame: Buffer): Promise<Buffer> {
      const caller = {
        id: 'c',
        origin: { listener: 'PLAINTEXT', principal: 'User:ANONYMOUS', address: '127.0.0.1' },
        reserve: (bytes: number) => bytes,
        software: { name: '', version: '' },
        produceOrder: socketlessOrder(),
      }
      return await bytesOf(await dispatch.run(frame, dispatch.route(frame), caller))
    },
  }
}

/** All versions of an API. */
export const versionsOf = ({ min, max }: AnyApi) =>
  Array.from({ length: max - min + 1 }, (_, step) => min + step)

/** A JoinGroup request for group 'g'. */
export const join = (version: number, memberId = '', more: object = {}) => ({
  groupId: 'g',
  sessionTimeoutMs: 10_000,
  memberId,
  protocolType: 'consumer',
  protocols: [{ name: 'range', metadata: Buffer.from('topics') }],
  ...(version >= 1 ? { rebalanceTimeoutMs: 30_000 } : {}),
  ...(version >= 5 ? { groupInstanceId: null } : {}),
  ...more,
})

/** Joins 'g' with its only member, which gets an assignment, and returns the member's id. */
export async function stableMember(
  groups: ReturnType<typeof startGroups>,
  version = 9,
  more: object = {},
): Promise<string> {
  await groups.ensure()
  let memberId = ''
  if (version >= 4 && !('groupInstanceId' in more)) {
    memberId = (await groups.ask(JoinGroup, version, join(version, '', more))).memberId
  }
  const joining = groups.ask(JoinGroup, version, join(version, memberId, more))
  groups.advance(3000)
  const joined = await joining
  await groups.ask(SyncGroup, 3, {
    groupId: 'g',
    generationId: joined.generationId,
    memberId: joined.memberId,
    assignments: [{ memberId: joined.memberId, assignment: Buffer.from('mine') }],
    ...('groupInstanceId' in more ? more : { groupInstanceId: null }),
  } as never)
  return joined.memberId
}
