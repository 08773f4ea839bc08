import t from 'tap'
import { runSteps } from '../../../src/base/steps.ts'
import type { GroupCommand } from '../../../src/machines/groups/commands.ts'
import { groupsMachine } from '../../../src/machines/groups/groups.ts'
import { emptyCluster } from '../../../src/machines/groups/modern/context.ts'
import { computeTarget, snapshotOf } from '../../../src/machines/groups/modern/target.ts'
import { groupSettingDefaults } from '../../../src/machines/groups/settings.ts'
import { encodeSubscription } from '../../../src/protocol/consumer-protocol.ts'
import fc from '../../support/fast-check.ts'
import { Stage } from '../groups/modern/stage.ts'
import { assertAlwaysApplies } from './always-applies.ts'
import { bytes, command, fields, listOf, mostly, numberOf, rarely, textOf } from './hostile.ts'

/** This stands for the member's epoch. */
const current = 12_345

const orNull = <T>(value: fc.Arbitrary<T>): fc.Arbitrary<T | null> => fc.option(value)
const stage = new Stage({ a: 3, b: 2 })
const topics = stage.catalog
const groupId = textOf('g')
const memberId = textOf('x', 'y', 'z')
const instanceId = mostly(fc.constant(null), textOf('i'))
const client = { clientId: textOf('c'), clientHost: textOf('/127.0.0.1'), canDefer: rarely }
const heartbeat = {
  ...{ ...client, groupId, memberId },
  memberEpoch: numberOf(0, 0, current, current, -1, -2),
  principal: textOf('User:a'),
  rackId: orNull(textOf('r')),
  topics: orNull(listOf(textOf('a', 'b'))),
}
let members = 0

const commands: fc.Arbitrary<GroupCommand> = fc.oneof(
  {
    weight: 4,
    arbitrary: command('consumerHeartbeat', {
      ...{ ...heartbeat, instanceId },
      rebalanceTimeoutMs: numberOf(1000),
      regex: orNull(textOf('')),
      assignor: orNull(textOf('range')),
      owned: orNull(
        listOf(fields({ topicId: fc.constant(stage.idOf('a')), partitions: listOf(numberOf(0, 1)) })),
      ),
    }),
  },
  command('shareHeartbeat', { ...heartbeat, groupId: textOf('s') }),
  command('join', {
    ...{ ...client, groupId, instanceId },
    memberId: textOf(''),
    sessionTimeoutMs: numberOf(100_000),
    rebalanceTimeoutMs: numberOf(1000),
    protocolType: textOf('consumer'),
    protocols: listOf(
      fields({
        name: textOf('range'),
        metadata: mostly(fc.constant(encodeSubscription({ topics: ['a'] }, 1)), bytes),
      }),
    ),
    freshMemberId: textOf('m'),
    canBeSentBack: rarely,
    canSkipAssignment: fc.boolean(),
  }),
  command('leave', { groupId, members: listOf(fields({ memberId, instanceId })) }),
  command('deleteGroup', { groupId: textOf('g', 's') }),
  // This stands for installTarget, whose targets only the broker can compute.
  { weight: 2, arbitrary: command('describeGroup', { groupId: textOf('g', 's') }) },
)

t.test(
  'whatever consumer groups and share groups accept applies on a follower and survives an image',
  async (t) => {
    const settings = { ...groupSettingDefaults, groupInitialRebalanceDelayMs: 0, consumerGroupMaxSize: 4 }
    await assertAlwaysApplies(t, {
      machine: groupsMachine(settings, { ...emptyCluster, topics }),
      commands,
      resolve(command, { groups }) {
        const group = 'groupId' in command ? groups.get(command.groupId)?.modern : null
        if (command.type === 'join')
          return { ...command, freshMemberId: `${command.freshMemberId}${++members}` }
        if (command.type === 'describeGroup' && group != null) {
          const inputs = {
            topics,
            consumerAssignors: settings.consumerAssignors,
            *matches() {
              yield
              return ['b']
            },
          }
          return runSteps(computeTarget(snapshotOf(group), inputs)) ?? command
        }
        if (!('memberEpoch' in command) || command.memberEpoch !== current) return command
        return { ...command, memberEpoch: group?.members.get(command.memberId)?.progress.epoch ?? 1 }
      },
      replicated: ({ groups }) => groups,
      changeTypes: [
        ...([
          'modernGroupCreated',
          'groupEpochBumped',
          'targetCompleted',
          'groupStored',
          'groupDeleted',
        ] as const),
        ...(['memberStored', 'memberProgressed', 'memberTargeted', 'memberRemoved'] as const),
      ],
      runs: 100,
    })
  },
)
