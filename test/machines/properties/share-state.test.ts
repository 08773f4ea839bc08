import assert from 'node:assert/strict'
import t from 'tap'
import type { GroupCommand } from '../../../src/machines/groups/commands.ts'
import { groupsMachine } from '../../../src/machines/groups/groups.ts'
import { emptyCluster } from '../../../src/machines/groups/modern/context.ts'
import { groupSettingDefaults } from '../../../src/machines/groups/settings.ts'
import { listProgress, noLeases, storedProgress } from '../../../src/machines/share-state/state.ts'
import { packRecords } from '../../../src/machines/share-state/waiting-records.ts'
import fc from '../../support/fast-check.ts'
import { assertAlwaysApplies } from './always-applies.ts'
import { command, fields, listOf, numberOf, textOf } from './hostile.ts'

const current = 7
const groupId = textOf('g', 'h')
const topicId = fc.constantFrom(
  '11111111-1111-4111-8111-111111111111',
  '22222222-2222-4222-8222-222222222222',
)
const partition = { topicId, index: numberOf(0, 1) }
const offset = numberOf(0, 5, 2 ** 40)
const ascending = fc.subarray([0, 2, 4, 7])
const topic = fc.constant('jobs')

const commands: fc.Arbitrary<GroupCommand> = fc.oneof(
  command('alterShareOffsets', {
    groupId,
    offsets: listOf(fields({ ...partition, topic, startOffset: offset, leaderEpoch: numberOf(-1, 1) })),
  }),
  command('openShareState', {
    groupId,
    ...partition,
    topic,
    leaderEpoch: numberOf(1),
    replaces: numberOf(0, current),
    initialOffset: offset,
    intactEnd: offset,
  }),
  command('writeShareState', {
    groupId,
    ...partition,
    stateEpoch: numberOf(current),
    version: numberOf(1, 2, 3),
    endOffset: offset,
    unfinished: listOf(fields({ firstOffset: offset, lastOffset: offset, deliveryCount: numberOf(0, 4) })),
    archiving: fc.constantFrom([], [{ firstOffset: 1, lastOffset: 9, deliveryCount: 2, isRejected: true }]),
    discarded: fc.nat(1),
    leases: fc.constantFrom(noLeases, {
      ranges: [{ firstOffset: 2, lastOffset: 6, memberId: 'm', crashes: 1, isAlone: true }],
      reasons: [{ firstOffset: 1, reason: { message: 'no', className: 'Error', code: null, stack: null } }],
      copyTopic: 'failed',
    }),
    baseVersion: numberOf(0),
    waiting: fc.record({
      added: ascending.map((offsets) =>
        packRecords(offsets.map((offset) => ({ offset, dueMs: 9, attempts: 1 }))),
      ),
      removed: ascending,
      startOffset: fc.nat(3),
    }),
  }),
  command('storeStartPositions', {
    groupId,
    positions: listOf(
      fields({
        topic,
        topicId,
        timeMs: offset,
        offsetReset: fc.constantFrom('', 'earliest', 'latest'),
        partitions: listOf(
          fields({
            logStart: offset,
            lastStableOffset: offset,
            highWatermark: offset,
            leaderEpoch: numberOf(-1, 1),
          }),
        ),
      }),
    ),
  }),
  fc.oneof(
    command('readGroupStarts', { only: groupId, partitions: listOf(fields({ ...partition, topic })) }),
    command('deleteShareOffsets', { groupId, topicIds: listOf(topicId) }),
    command('deleteGroup', { groupId }),
    command('forgetTopics', { topics: listOf(fields({ name: topic, topicId })) }),
    command('readShareState', { groupId }),
    command('expire', {}),
  ),
)

t.test(
  'the delivery state that the coordinator accepts applies on a follower and survives an image',
  async (t) => {
    await assertAlwaysApplies(t, {
      machine: groupsMachine(groupSettingDefaults, {
        ...emptyCluster,
        topics: { byName: () => undefined, byId: (id) => ({ name: 'jobs', id, placements: [] }) },
      }),
      commands,
      resolve(command, { delivery }) {
        if (command.type !== 'openShareState' && command.type !== 'writeShareState') return command
        const stateEpoch = storedProgress(delivery, command)?.stateEpoch ?? 0
        if (command.type === 'openShareState')
          return command.replaces === current ? { ...command, replaces: stateEpoch } : command
        return command.stateEpoch === current ? { ...command, stateEpoch } : command
      },
      replicated: ({ delivery, groups }) => [
        delivery,
        [...groups.values()].map(({ modern }) => modern?.startPositions),
        [...delivery.groups]
          .flatMap(([id, topics]) => listProgress(id, topics))
          .map(({ waiting }) => waiting.chunks()),
      ],
      check({ delivery, groups }) {
        for (const [id, topics] of delivery.groups) {
          assert.equal(groups.get(id)?.modern?.type, 'share', 'state belongs to a share group')
          for (const { stateEpoch } of listProgress(id, topics))
            assert.ok(stateEpoch <= delivery.lastStateEpoch)
        }
      },
      changeTypes: [
        'modernGroupCreated',
        'groupDeleted',
        'topicsForgotten',
        'shareStateSet',
        'shareProgressed',
        'shareFailuresSet',
        'shareLeasesSet',
        'shareWaitingChanged',
        'shareTopicsDeleted',
        'startPositionStored',
        'startPositionsForgotten',
      ],
      runs: 40,
    })
  },
)
