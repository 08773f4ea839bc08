import t from 'tap'
import { ReplayMarks, replayGroupOf } from '../../../src/protocol/replay-marks.ts'
import { Client, GroupsHarness } from './harness.ts'

function replayGroup(settings = {}) {
  const harness = new GroupsHarness(settings)
  const client = new Client(harness, 'replay', { groupId: replayGroupOf('failed') })
  const mark = (from: number) => {
    const { offset, metadata } = ReplayMarks.none.with([{ from, to: from + 1 }]).toCommitted()
    return client.commit('failed', 0, offset, { metadata }).value.topics[0]?.partitions[0]?.error
  }
  const marked = () =>
    ReplayMarks.of(harness.fetchAll(client.groupId)[0]?.partitions[0])
      .ranges.map(({ from, to }) => `${from}-${to}`)
      .join()
  return { harness, client, mark, marked }
}

t.test('commits of marks add up, except across a reset or a re-created topic', async (t) => {
  const { harness, client, mark, marked } = replayGroup()
  mark(7)
  harness.failOver()
  mark(2)
  t.equal(marked(), '2-3,7-8')
  client.commit('failed', 0, 1)
  mark(4)
  t.equal(marked(), '0-1,4-5')
  client.topicId = '22222222-2222-4222-8222-222222222222'
  mark(9)
  t.equal(marked(), '9-10')
  harness.checkReplica()
})

t.test('the size limit applies to the merged marks', async (t) => {
  const { mark, marked } = replayGroup({ offsetMetadataMaxBytes: 13 })
  t.strictSame([mark(1000), mark(500)], ['NONE', 'OFFSET_METADATA_TOO_LARGE'])
  t.equal(marked(), '1000-1001')
})

t.test("marks never expire, unlike the group's offsets of other topics", async (t) => {
  const { harness, client, mark } = replayGroup({ offsetsRetentionMs: 60_000 })
  mark(3)
  client.commit('other', 0, 1)
  harness.advance(3_600_000)
  t.strictSame(
    harness.fetchAll(client.groupId).map(({ name }) => name),
    ['failed'],
  )
})
