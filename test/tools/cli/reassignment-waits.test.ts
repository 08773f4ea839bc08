import t from 'tap'
import type { TopicMetadata } from '../../../client/connection/metadata.ts'
import { explainReassignments } from '../../../src/tools/cli/reassignment-waits.ts'

const move = { topic: 'orders', partition: 0, replicas: [4, 5, 2, 1], adding: [4, 5], removing: [1] }

function waitsFor(leader: number, live: number[]) {
  const topics = [{ name: 'orders', partitions: [{ index: 0, leader }] }] as unknown as TopicMetadata[]
  const brokers = live.map((nodeId) => ({ nodeId }))
  return explainReassignments([move], { brokers, topics })[0]?.waitsFor
}

t.test('a reassignment waits for a leader and for its targets', async (t) => {
  const all = [1, 2, 4, 5]
  t.equal(waitsFor(2, all), null)
  t.equal(waitsFor(2, [2, 4, 5]), null, 'a replica that leaves may be down')
  t.equal(waitsFor(2, [1, 2]), 'brokers 4, 5')
  t.equal(waitsFor(-1, all), 'a leader')
})
