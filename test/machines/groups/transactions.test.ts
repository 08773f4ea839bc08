/** Offsets that are committed within transactions, as Kafka's OffsetMetadataManager treats them. */
import assert from 'node:assert/strict'
import t from 'tap'
import fc from '../../support/fast-check.ts'
import { Client, GroupsHarness, stabilize, topicId } from './harness.ts'

const day = 86_400_000

const end = (
  harness: GroupsHarness,
  producer: { id: number; epoch: number },
  isCommit: boolean,
  version = 1,
) =>
  harness.ask({
    type: 'endTransaction',
    coordinatorEpoch: 0,
    ...{ producerId: producer.id, producerEpoch: producer.epoch, isCommit, transactionVersion: version },
  })

/** The offset of the partition t-0 and its error, as requests with and without `requireStable` return them. */
function offsetOf(harness: GroupsHarness): {
  plain: number | undefined
  stable: number | string | undefined
} {
  const fetch = (requireStable: boolean) => {
    const topics = [{ name: 't', partitions: [0] }]
    return harness.ask({ type: 'fetchOffsets', groupId: 'g', topics, requireStable }).value.topics[0]
      ?.partitions[0]
  }
  const stable = fetch(true)
  return { plain: fetch(false)?.offset, stable: stable?.error === 'NONE' ? stable.offset : stable?.error }
}

t.test('an offset of a transaction counts when the transaction commits', async (t) => {
  const harness = new GroupsHarness()
  const member = new Client(harness, 'a')
  stabilize(member)
  member.commit('t', 0, 5)
  const producer = { id: 1, epoch: 0 }
  t.strictSame(member.commitTransactional(producer, 't', 0, 9).value, {
    topics: [{ name: 't', partitions: [{ index: 0, error: 'NONE' }] }],
  })
  t.strictSame(offsetOf(harness), { plain: 5, stable: 'UNSTABLE_OFFSET_COMMIT' })
  harness.checkReplica()
  harness.failOver()
  t.strictSame(offsetOf(harness), { plain: 5, stable: 'UNSTABLE_OFFSET_COMMIT' }, 'after an election, too')
  end(harness, producer, false)
  t.strictSame(offsetOf(harness), { plain: 5, stable: 5 })
  member.commitTransactional(producer, 't', 0, 9)
  end(harness, producer, true)
  t.strictSame(offsetOf(harness), { plain: 9, stable: 9 })
  harness.checkReplica()
})

t.test('an image without transactions can be read by the release before', async (t) => {
  const harness = new GroupsHarness()
  const client = new Client(harness, 'simple')
  const version = () => harness.machine.image.encode(harness.state).readUInt16BE(0)
  client.commit('t', 0, 5)
  t.equal(version(), 0)
  harness.checkReplica()
  client.commitTransactional({ id: 1, epoch: 0 }, 't', 0, 9)
  t.equal(version(), 1)
})

t.test('a commit is fenced by member and generation, if it names them', async (t) => {
  const harness = new GroupsHarness()
  const producer = { id: 1, epoch: 0 }
  const early = new Client(harness, 'early')
  early.generation = 3
  t.equal(early.commitTransactional(producer, 't', 0, 1).refused, 'GROUP_ID_NOT_FOUND', 'without a group')
  const member = new Client(harness, 'a')
  const other = new Client(harness, 'b')
  stabilize(member, other)
  const zombie = new Client(harness, 'zombie')
  t.equal(
    zombie.commitTransactional(producer, 't', 0, 1).refused,
    undefined,
    'clients before KIP-447 name none',
  )
  Object.assign(zombie, { memberId: 'gone', generation: member.generation })
  t.equal(zombie.commitTransactional(producer, 't', 0, 1).refused, 'UNKNOWN_MEMBER_ID')
  member.generation--
  t.equal(member.commitTransactional(producer, 't', 0, 1).refused, 'ILLEGAL_GENERATION')
  member.generation++
  const rejoin = [member.joinOnce(), other.joinOnce()]
  for (const [index, client] of [member, other].entries()) client.accept(rejoin[index] ?? client.joinOnce())
  t.equal(harness.phase(), 'CompletingRebalance')
  t.equal(member.commitTransactional(producer, 't', 0, 1).refused, undefined, 'a rebalance does not matter')
})

t.test('an old epoch, and a transaction that has ended, are refused', async (t) => {
  const harness = new GroupsHarness()
  const client = new Client(harness, 'simple')
  client.commitTransactional({ id: 1, epoch: 4 }, 't', 0, 1)
  t.equal(client.commitTransactional({ id: 1, epoch: 3 }, 't', 0, 2).refused, 'INVALID_PRODUCER_EPOCH')
  end(harness, { id: 1, epoch: 5 }, false, 2)
  t.equal(client.commitTransactional({ id: 1, epoch: 4 }, 't', 0, 2).refused, 'INVALID_PRODUCER_EPOCH')

  const before = harness.state.producers.get(2)?.endedCount ?? 0
  end(harness, { id: 2, epoch: 0 }, true)
  const late = client.commitTransactional({ id: 2, epoch: 0, endedCount: before }, 't', 0, 2)
  t.equal(late.refused, 'INVALID_TXN_STATE', 'the marker came between verification and commit')
  t.strictSame(offsetOf(harness), { plain: -1, stable: -1 })
  harness.checkReplica()
})

t.test('a marker that comes late does not end the next transaction', async (t) => {
  const harness = new GroupsHarness()
  const client = new Client(harness, 'simple')
  client.commitTransactional({ id: 1, epoch: 0 }, 't', 0, 1)
  end(harness, { id: 1, epoch: 1 }, true, 2)
  client.commitTransactional({ id: 1, epoch: 1 }, 't', 0, 2)
  end(harness, { id: 1, epoch: 1 }, true, 2)
  t.strictSame(offsetOf(harness), { plain: 1, stable: 'UNSTABLE_OFFSET_COMMIT' }, 'transaction.version 2')
  end(harness, { id: 1, epoch: 0 }, true, 1)
  t.strictSame(offsetOf(harness), { plain: 1, stable: 'UNSTABLE_OFFSET_COMMIT' }, 'transaction.version 1')
  end(harness, { id: 1, epoch: 2 }, true, 2)
  t.strictSame(offsetOf(harness), { plain: 2, stable: 2 })
})

t.test('a group and its offsets stay while a transaction is open', async (t) => {
  const harness = new GroupsHarness({ offsetsRetentionMs: 7 * day })
  const client = new Client(harness, 'simple')
  client.commit('t', 0, 1)
  client.commitTransactional({ id: 1, epoch: 0 }, 't', 0, 2)
  client.commitTransactional({ id: 1, epoch: 0 }, 'u', 0, 2)
  harness.advance(30 * day)
  t.strictSame(offsetOf(harness), { plain: 1, stable: 'UNSTABLE_OFFSET_COMMIT' })
  end(harness, { id: 1, epoch: 0 }, false)
  harness.advance(day / 2)
  t.equal(harness.state.groups.size, 0)
  t.equal(harness.state.producers.size, 1, 'its producer is remembered for a day')
  harness.advance(day)
  t.equal(harness.state.producers.size, 0)
  harness.checkReplica()
})

t.test('very many producers are forgotten in several changes', async (t) => {
  const harness = new GroupsHarness()
  for (let id = 0; id < 15_000; id++) end(harness, { id, epoch: 0 }, true)
  const { changes } = harness
  harness.advance(day)
  t.equal(harness.state.producers.size, 0, 'in one sweep')
  t.ok(harness.changes - changes > 1)
})

t.test('deleted offsets, topics and groups do not come back with a marker', async (t) => {
  const harness = new GroupsHarness()
  const client = new Client(harness, 'simple')
  const deletions = [
    { type: 'deleteOffsets', groupId: 'g', topics: [{ name: 't', partitions: [0] }] },
    { type: 'forgetTopics', topics: [{ name: 't', topicId }] },
    { type: 'deleteGroup', groupId: 'g' },
  ] as const
  for (const deletion of deletions) {
    client.commitTransactional({ id: 1, epoch: 0 }, 't', 0, 2)
    harness.ask(deletion)
    t.strictSame(offsetOf(harness), { plain: -1, stable: -1 }, deletion.type)
    end(harness, { id: 1, epoch: 0 }, true)
    t.strictSame(offsetOf(harness), { plain: -1, stable: -1 }, deletion.type)
    harness.checkReplica()
  }
})

t.test('the last commit wins, not the last marker', async () => {
  type Step = { do: 'plain' | 'pending' | 'commit' | 'abort' | 'delete' | 'failOver'; producer: number }
  const step = fc.record({
    do: fc.constantFrom(
      'plain',
      'pending',
      'pending',
      'pending',
      'commit',
      'commit',
      'abort',
      'delete',
      'failOver',
    ),
    producer: fc.nat(2),
  }) as fc.Arbitrary<Step>
  const property = fc.property(fc.array(step, { maxLength: 30 }), (steps) => {
    const harness = new GroupsHarness()
    const client = new Client(harness, 'simple')
    // As Kafka does it: offsets carry the place of their record in the log, here the offset itself.
    let committed = -1
    const pending = new Map<number, number>()
    for (const [at, { do: action, producer: id }] of steps.entries()) {
      const producer = { id, epoch: 0 }
      if (action === 'plain') {
        client.commit('t', 0, at)
        committed = at
      } else if (action === 'pending') {
        client.commitTransactional(producer, 't', 0, at)
        pending.set(id, at)
      } else if (action === 'commit' || action === 'abort') {
        end(harness, producer, action === 'commit')
        if (action === 'commit') committed = Math.max(committed, pending.get(id) ?? -1)
        pending.delete(id)
      } else if (action === 'delete') {
        harness.ask({ type: 'deleteOffsets', groupId: 'g', topics: [{ name: 't', partitions: [0] }] })
        committed = -1
        pending.clear()
      } else {
        harness.failOver()
      }
      const stable = pending.size > 0 ? 'UNSTABLE_OFFSET_COMMIT' : committed
      assert.deepEqual(offsetOf(harness), { plain: committed, stable })
      harness.checkReplica()
    }
  })
  await fc.assert(property, { numRuns: 300 })
})

t.test('an image can be written after the 2^31st transaction of a producer', async (t) => {
  const harness = new GroupsHarness()
  end(harness, { id: 1, epoch: 0 }, true)
  for (const { producers } of [harness.state, harness.replica]) {
    Object.assign(producers.get(1) ?? {}, { endedCount: 2 ** 31 - 1 })
  }
  end(harness, { id: 1, epoch: 0 }, true)
  t.doesNotThrow(() => harness.checkReplica())
})
