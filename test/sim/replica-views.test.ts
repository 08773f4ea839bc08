import t from 'tap'
import { whole } from '../support/whole.ts'
import { differencesOf, type ReplicaView } from './replica-views.ts'
import { compactedTopic } from './workloads/compaction.ts'

/** @param records each as 'OFFSET:KEY=VALUE', without a value for a tombstone */
function view(topic: string, records: readonly string[], changes: Partial<ReplicaView> = {}): ReplicaView {
  const parsed = records.map((record) => {
    const [offset, key = null, value = null] = record.split(/[:=]/)
    return { offset: Number(offset), timestamp: 0, key, value }
  })
  const bounds = { start: 0, localStart: 0, bytes: 0, lastStableOffset: 9, highWatermark: 9 }
  return { topic, topicId: 'id', partition: 0, node: 1, ...bounds, records: parsed, state: null, ...changes }
}

const differences = (one: ReplicaView, other: ReplicaView) => [...differencesOf([one, { ...other, node: 2 }])]

t.test(
  'replicas of a plain topic must have the same records above the highest log start offset',
  async (t) => {
    const whole = view('t', ['0:a=1', '1:a=2'])
    t.same(differences(whole, view('t', ['1:a=2'], { start: 1 })), [])
    t.same(differences(whole, view('t', ['1:a=2'])), [
      'replicas-differ: t-0 on n1 and n2: offset 0 is a=1 and missing',
    ])
  },
)

t.test('replicas of the compacted topic must have the same latest value of each key', async (t) => {
  const uncompacted = view(compactedTopic, ['0:a=1', '1:b=1', '2:a=2', '3:b'])
  t.same(differences(uncompacted, view(compactedTopic, ['2:a=2'])), [])
  t.match(
    differences(uncompacted, view(compactedTopic, ['1:b=1', '2:a=2'])),
    whole([/key b is missing and 1$/]),
  )
})

t.test('replicas of a state machine must give the same state', async (t) => {
  const withOffset = (offset: number) => view('t', [], { state: new Map([['group', offset]]) })
  t.same(differences(withOffset(1), withOffset(1)), [])
  t.match(differences(withOffset(1), withOffset(2)), whole([/give different states$/]))
})
