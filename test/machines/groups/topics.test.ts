/** Offsets belong to a topic id, and not to a name. */
import t from 'tap'
import { applyGroupChange } from '../../../src/machines/groups/apply.ts'
import { groupChanges } from '../../../src/machines/groups/changes.ts'
import { groupsImage } from '../../../src/machines/groups/image.ts'
import { emptyCluster } from '../../../src/machines/groups/modern/context.ts'
import { topicsWithOffsets } from '../../../src/machines/groups/topics.ts'
import { Client, GroupsHarness, topicId } from './harness.ts'

const old = { name: 't', topicId }
const recreated = { name: 't', topicId: '22222222-2222-4222-8222-222222222222' }

/** Commits a plain and a pending offset for each of the two topics. */
function withBoth(): GroupsHarness {
  const harness = new GroupsHarness()
  const client = new Client(harness, 'simple')
  for (const [at, topic] of [old, recreated].entries()) {
    client.topicId = topic.topicId
    client.commit('t', at, 5)
    client.commitTransactional({ id: at, epoch: 0 }, 't', 2, 9)
  }
  return harness
}

t.test('a deletion leaves the offsets of a new topic of the same name', async (t) => {
  const harness = withBoth()
  t.strictSame(topicsWithOffsets(groupsImage.decode(groupsImage.encode(harness.state))), [old, recreated])
  harness.ask({ type: 'forgetTopics', topics: [old] })
  harness.checkReplica()
  for (const producerId of [0, 1])
    harness.ask({ type: 'endTransaction', coordinatorEpoch: 0, producerId, producerEpoch: 0, isCommit: true })
  const found = harness.ask({ type: 'fetchOffsets', groupId: 'g', topics: null, requireStable: true }).value
  t.strictSame(found.committedFor, [recreated])
  t.strictSame(
    found.topics[0]?.partitions.map(({ index, offset }) => `${index}: ${offset}`),
    ['1: 5', '2: 9'],
  )
})

t.test('a deletion that the first release wrote goes by the name', async (t) => {
  const { state } = withBoth()
  applyGroupChange(state, groupChanges.decode(Buffer.from('00050000', 'hex'), Buffer.from('02027400', 'hex')))
  t.strictSame(topicsWithOffsets(state), [])
})

t.test('a group remembers the names of its last deleted topics, also in an image', async (t) => {
  const harness = new GroupsHarness()
  const client = new Client(harness, 'simple')
  const names = Array.from({ length: 1_001 }, (_, i) => `t${i}`)
  for (const name of [...names, 'kept']) client.commit(name, 0, 5)
  const lost = [...names, 'never read']
  const topicIds = lost.map(() => topicId)
  applyGroupChange(harness.state, {
    type: 'topicsForgotten',
    names: lost,
    topicIds,
    marksGroups: true,
    keepsNames: true,
  })
  const { groups } = groupsImage.decode(groupsImage.encode(harness.state))
  t.strictSame(groups.get('g')?.forgottenTopics, names.slice(1))
})

t.test('the names of deleted topics are recorded only where the feature level allows it', async (t) => {
  for (const isEnabled of [false, true]) {
    const harness = new GroupsHarness({}, { ...emptyCluster, keepsForgottenTopics: () => isEnabled })
    new Client(harness, 'simple').commit('t', 0, 5)
    harness.ask({ type: 'forgetTopics', topics: [{ name: 't', topicId }] })
    t.strictSame(harness.state.groups.get('g')?.forgottenTopics, isEnabled ? ['t'] : [])
  }
})
