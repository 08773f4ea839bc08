// @slow
import t from 'tap'
import { zeroUuid } from '../../../src/base/uuid.ts'
import type { GroupCommand } from '../../../src/machines/groups/commands.ts'
import { groupsMachine } from '../../../src/machines/groups/groups.ts'
import { groupSettingDefaults } from '../../../src/machines/groups/settings.ts'
import fc from '../../support/fast-check.ts'
import { assertAlwaysApplies } from './always-applies.ts'
import { bytes, command, fields, listOf, mostly, numberOf, rarely, textOf } from './hostile.ts'

/** These stand for the group's leader, its generation and the producer's count of ended transactions. */
const leader = 'the leader'
const current = 12_345

const groupId = textOf('g')
const name = textOf('t', 'u')
const topicId = mostly(fc.constantFrom('11111111-1111-4111-8111-111111111111'), fc.constant(zeroUuid))
const index = numberOf(0, 1)
const instanceId = mostly(fc.constant(null), fc.oneof(textOf('i'), textOf('j')))
const member = { groupId, memberId: textOf(leader), instanceId, generation: numberOf(current) }
const committer = { ...member, memberId: textOf('', leader), generation: numberOf(-1, current) }
const producer = { producerId: numberOf(1, 2), producerEpoch: numberOf(0, 1) }
const topics = listOf(
  fields({
    name,
    topicId,
    partitions: listOf(
      fields({ index, offset: numberOf(0, 5), leaderEpoch: numberOf(-1), metadata: textOf('') }),
    ),
  }),
)
const partitions = listOf(fields({ name, partitions: listOf(index) }))
let members = 0

const commands: fc.Arbitrary<GroupCommand> = fc.oneof(
  command('join', {
    groupId,
    memberId: textOf('', leader),
    instanceId: fc.oneof(instanceId, textOf('i')),
    clientId: textOf('c'),
    clientHost: textOf('/127.0.0.1'),
    sessionTimeoutMs: numberOf(10_000),
    rebalanceTimeoutMs: numberOf(1000),
    protocolType: textOf('consumer'),
    protocols: listOf(fields({ name: textOf('range'), metadata: bytes })),
    freshMemberId: textOf('m'),
    canBeSentBack: rarely,
    canSkipAssignment: fc.boolean(),
  }),
  command('sync', {
    ...member,
    protocolType: fc.constant(null),
    protocol: fc.option(textOf('range')),
    assignments: listOf(fields({ memberId: textOf('m1', 'm2'), assignment: bytes })),
  }),
  command('heartbeat', member),
  command('leave', { groupId, members: listOf(fields({ memberId: textOf('', 'm1'), instanceId })) }),
  command('commitOffsets', { ...committer, retentionMs: fc.option(numberOf(1000), { freq: 2 }), topics }),
  command('commitTransactionalOffsets', { ...committer, ...producer, endedCount: numberOf(current), topics }),
  command('endTransaction', {
    ...producer,
    coordinatorEpoch: numberOf(0, 1),
    isCommit: fc.boolean(),
    transactionVersion: numberOf(0, 2),
  }),
  fc.oneof(
    command('deleteOffsets', { groupId, topics: partitions }),
    command('deleteGroup', { groupId }),
    command('forgetTopics', { topics: listOf(fields({ name, topicId })) }),
    command('fetchOffsets', { groupId, topics: fc.option(partitions), requireStable: fc.boolean() }),
    command('describeGroup', { groupId }),
    command('expire', {}),
    command('evict', {}),
  ),
)

t.test('whatever the group coordinator accepts applies on a follower and survives an image', async (t) => {
  await assertAlwaysApplies(t, {
    machine: groupsMachine({
      ...groupSettingDefaults,
      groupInitialRebalanceDelayMs: 0,
      groupMaxSize: 3,
      offsetsBytesMax: 1,
    }),
    commands,
    resolve(command, { live, producers }) {
      const group = 'groupId' in command ? live.get(command.groupId) : undefined
      const resolved: Record<string, unknown> = { ...command }
      if (resolved.memberId === leader) resolved.memberId = group?.leader ?? ''
      if (resolved.generation === current) resolved.generation = group?.generation ?? -1
      if (command.type === 'join') resolved.freshMemberId = `${command.freshMemberId}${++members}`
      if ('endedCount' in command && command.endedCount === current) {
        resolved.endedCount = producers.get(command.producerId)?.endedCount ?? 0
      }
      return resolved as unknown as GroupCommand
    },
    replicated: ({ groups, producers }) => ({ groups, producers }),
    changeTypes: [
      'groupStored',
      'groupDeleted',
      'offsetsCommitted',
      'offsetsDeleted',
      'topicsForgotten',
      'transactionalOffsetsCommitted',
      'transactionEnded',
      'producersExpired',
    ],
    runs: 300,
  })
})
