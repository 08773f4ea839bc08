import t from 'tap'
import { StateLimits } from '../../src/executor/state-limits.ts'
import { applyGroupChange } from '../../src/machines/groups/apply.ts'
import { groupsFootprint } from '../../src/machines/groups/footprint.ts'
import { emptyGroupsState } from '../../src/machines/groups/state.ts'

t.test('the producers of past transactions do not take the reserve of existing groups', async (t) => {
  const state = emptyGroupsState()
  applyGroupChange(state, {
    type: 'modernGroupCreated',
    groupId: 'jobs',
    groupType: 'share',
    epoch: 1,
    changedMs: 0,
  })
  for (let id = 0; id < 1000; id++)
    state.producers.set(id, {
      epoch: 0,
      coordinatorEpoch: 0,
      endedCount: 1,
      changedMs: 0,
      pending: new Map(),
    })
  const offsets = [{ topic: 'jobs', topicId: 'id', index: 0, startOffset: 0, leaderEpoch: 0 }]
  const growth = groupsFootprint.growth(
    state,
    { type: 'alterShareOffsets', groupId: 'jobs', offsets },
    [],
    () => 10_000,
  )!
  const limits = new StateLimits(() => 10_000)
  const measure = () => groupsFootprint.measure(state, growth.kind)
  t.equal(limits.admit(growth, 0, measure), null)
  t.equal(limits.admit({ kind: growth.kind, bytes: 1 }, 0, measure)?.code, 'POLICY_VIOLATION')
})
