import t from 'tap'
import { AlterClientQuotas } from '../../../src/protocol/apis/alter-client-quotas.ts'
import { ShareFetch } from '../../../src/protocol/apis/share-fetch.ts'
import { baseOffset } from '../../../src/records/batch.ts'
import { batchPositions } from '../../../src/records/scan.ts'
import { alterGroup } from '../configs/group-configs.ts'
import { unknownId } from '../node-fixture.ts'
import { Member } from './member.ts'
import { groupId, startQueue } from './queue.ts'

const brief = { maxWaitMs: 20 }
const exactly = (maxRecords: number) => ({ maxRecords, shareAcquireMode: 1 })

function batchesIn({ response }: Member): number[] {
  const records = Buffer.concat(response?.responses[0]?.partitions[0]?.records ?? [])
  return [...batchPositions(records)].map((at) => baseOffset(records, at))
}

t.test('members share a partition, and get only the batches that hold their records', async (t) => {
  const queue = await startQueue(t)
  await queue.produce(4, 4, 4, 4)
  const [a, b] = [await queue.member('a'), await queue.member('b')]
  t.equal(await a.fetch({ maxRecords: 5 }), '0-7#1')
  t.same(batchesIn(a), [0, 4])
  t.equal(a.response?.acquisitionLockTimeoutMs, 30_000)
  t.equal(await b.fetch(exactly(2)), '8-9#1')
  t.equal(await a.fetch({ acknowledge: 'accept 0, release 1-2, reject 3, gap 4-7' }), '1-2#2 10-15#1')
  t.same(batchesIn(a), [0, 8, 12])
  t.equal(await queue.offsets(), 'start 1 lag 10')
  t.match(queue.node.broker.figures().shareGroups, {
    acquiredRecords: 18,
    acknowledgedRecords: { accept: 1, release: 2, reject: 1, gap: 4 },
    sessions: 2,
    partitions: 1,
    inFlightRecords: 10,
  })
})

t.test('MaxBytes limits a response to whole batches, but at least one', async (t) => {
  const queue = await startQueue(t)
  await queue.produce(2, 2, 2, 2)
  const a = await queue.member('a')
  t.equal(await a.fetch({ maxBytes: 1 }), '0-1#1')
  t.equal(await a.fetch({ maxBytes: 200 }), '2-5#1')
})

t.test('partitions take turns when MaxRecords is reached', async (t) => {
  const queue = await startQueue(t, { partitions: 2 })
  for (const partition of [0, 1]) await queue.node.produce('jobs', ['a', 'b', 'c'], { partition })
  const a = await queue.member('a')
  a.partitions = [0, 1]
  await a.fetch({ maxRecords: 0 })
  await queue.node.clock.advance(10)
  t.same([await a.fetch(exactly(1)), await a.fetch(exactly(1))].sort(), ['0-0#1', 'p1:0-0#1'])
  a.partitions = []
  t.equal(await a.fetch({ forgottenTopicsData: [{ topicId: queue.topicId, partitions: [0] }] }), 'p1:1-2#1')
})

t.test('waiting members are served in order of arrival, by new records and by released ones', async (t) => {
  const queue = await startQueue(t)
  const members = await Promise.all(['a', 'b', 'c'].map((id) => queue.member(id, { isPatient: true })))
  const fetches = members.map((member) => member.fetch({ ...exactly(1), maxWaitMs: 5000 }))
  await queue.node.clock.advance(10)
  await queue.produce(2)
  t.same(await Promise.all(fetches.slice(0, 2)), ['0-0#1', '1-1#1'])
  t.equal(await members[0]?.acknowledge('release 0'), 'NONE')
  t.equal(await fetches[2], '0-0#2')
})

t.test('a fetch waits for MinBytes, and returns what there is at its timeout', async (t) => {
  const queue = await startQueue(t)
  await queue.produce(1)
  const a = await queue.member('a')
  const before = queue.node.clock.monotonic()
  t.equal(await a.fetch({ minBytes: 1000, maxWaitMs: 50 }), '0-0#1')
  t.ok(queue.node.clock.monotonic() - before >= 50)
  const waiting = a.fetch({ minBytes: 1000, maxWaitMs: 1_000_000 })
  await queue.produce(1, 200)
  t.equal(await waiting, '1-201#1')
})

t.test('the lock limit holds back new records until others are finished', async (t) => {
  const queue = await startQueue(t, { configs: { 'share.partition.max.record.locks': '100' } })
  await queue.produce(150)
  const [a, b] = [await queue.member('a'), await queue.member('b', { isPatient: true })]
  t.equal(await a.fetch(exactly(500)), '0-99#1')
  const waiting = b.fetch({ ...exactly(500), maxWaitMs: 5000 })
  await a.acknowledge('accept 90-99')
  t.equal(await waiting, '100-109#1')
})

t.test('locks expire unless they are renewed, and a record is archived at the delivery limit', async (t) => {
  const queue = await startQueue(t, { configs: { 'share.delivery.count.limit': '2' } })
  const { clock } = queue.node
  await queue.produce(2)
  const [a, b] = [await queue.member('a'), await queue.member('b')]
  await a.fetch()
  await clock.advance(20_000)
  t.equal(await a.acknowledge('renew 0'), 'NONE')
  await clock.advance(20_000)
  t.equal(await b.fetch(), '1-1#2')
  t.equal(await a.acknowledge('accept 0-1'), 'INVALID_RECORD_STATE', 'none of them applies')
  const renewal = { isRenewAck: true, maxWaitMs: 0, minBytes: 0, maxBytes: 0, maxRecords: 0 }
  t.equal(await a.fetch({ acknowledge: 'renew 0', ...renewal }), '')
  await alterGroup(queue.node, groupId, { 'share.renew.acknowledge.enable': 'false' })
  t.equal(await a.acknowledge('renew 0'), 'INVALID_RECORD_STATE')
  await clock.advance(20_000)
  t.equal(await a.acknowledge('accept 0'), 'NONE')
  await clock.advance(20_000)
  t.equal(await b.fetch(brief), '')
  t.equal(await queue.offsets(), 'start 2 lag 0')
  t.match(queue.node.broker.figures().shareGroups, { expiredLocks: 2, archivedRecords: 1 })
})

t.test('closing a session or its connection releases its records, and replacing it does not', async (t) => {
  const queue = await startQueue(t)
  await queue.produce(3)
  const [a, b, c] = [await queue.member('a'), await queue.member('b'), await queue.member('c')]
  await a.fetch()
  t.equal(await a.close('accept 0'), 'NONE')
  t.equal(await a.fetch(), 'SHARE_SESSION_NOT_FOUND')
  t.equal(await b.fetch(), '1-2#2')
  const successor = await queue.member('b')
  t.equal(await successor.fetch(brief), '')
  b.client.frames.end()
  t.equal(await c.fetch(brief), '')
  successor.client.frames.end()
  t.equal(await c.fetch(), '1-2#3')
  t.equal(await c.fetch({ shareSessionEpoch: -1, acknowledge: 'accept 1-2' }), '')
  t.match(queue.node.broker.figures().shareGroups, { sessions: 0, partitions: 0 }, 'nothing stays in memory')
})

t.test('invalid requests get the error codes of Kafka', async (t) => {
  const queue = await startQueue(t, { settings: { 'group.share.max.share.sessions': 2 } })
  await queue.produce(4)
  const a = await queue.member('a')
  for (const request of [
    { groupId: null },
    { memberId: null },
    { memberId: '' },
    { memberId: 'm'.repeat(37) },
    { acknowledge: 'accept 0' },
    { isRenewAck: true },
    { shareAcquireMode: 2 },
  ])
    t.equal(await a.fetch({ shareSessionEpoch: 0, ...request }), 'INVALID_REQUEST', JSON.stringify(request))
  t.equal(await a.close(), 'SHARE_SESSION_NOT_FOUND')
  a.epoch = 0
  t.equal(await a.fetch(), '0-3#1')
  for (const text of [
    'accept 2-1',
    'accept 1-2, accept 0',
    'accept 0-1, reject 1',
    '5 0',
    'accept 0-4',
    `accept 0-${2 ** 62}`,
  ])
    t.equal(await a.acknowledge(text), 'INVALID_REQUEST', text)
  t.equal(await a.acknowledge('renew 0', { isRenewAck: false }), 'INVALID_REQUEST')
  const typed = (acknowledgeTypes: number[]) => ({
    topics: [
      {
        topicId: queue.topicId,
        partitions: [
          {
            partitionIndex: 0,
            acknowledgementBatches: [{ firstOffset: 0, lastOffset: 3, acknowledgeTypes }],
          },
        ],
      },
    ],
  })
  for (const types of [[], [1, 1]]) t.equal(await a.acknowledge('', typed(types)), 'INVALID_REQUEST')
  t.equal(await a.fetch(typed([1, 2, 2, 3])), '1-2#2')
  t.equal(await a.acknowledge('accept 3'), 'INVALID_RECORD_STATE')
  t.equal(await a.acknowledge('accept 0'), 'NONE', 'below the start offset')
  a.partitions = [7]
  t.equal(await a.fetch(brief), 'UNKNOWN_TOPIC_OR_PARTITION')
  for (const shareSessionEpoch of [0, 1, -2])
    t.equal(await a.acknowledge('', { shareSessionEpoch }), 'INVALID_SHARE_SESSION_EPOCH')
  t.equal(await (await queue.member('b', { topic: unknownId })).fetch(), 'UNKNOWN_TOPIC_ID')
  t.equal(await (await queue.member('c')).fetch(brief), 'SHARE_SESSION_LIMIT_REACHED')
})

t.test('a group that does not exist gets no records', async (t) => {
  const queue = await startQueue(t)
  await queue.produce(1)
  const stranger = await queue.member('a')
  t.equal(await stranger.fetch({ groupId: 'unknown', ...brief }), 'UNKNOWN_SERVER_ERROR')
  t.match(stranger.response?.responses[0]?.partitions[0]?.errorMessage, /Group unknown not found/)
})

t.test('version 1 has neither acquire modes nor renewals', async (t) => {
  const queue = await startQueue(t)
  await queue.produce(3)
  const client = await queue.node.connect()
  const old = new Member(
    { ask: (api, request) => client.ask(api, request, ShareFetch.min) },
    { groupId, memberId: 'a' },
    queue.topicId,
  )
  t.equal(await queue.node.inTime(old.fetch(exactly(1))), '0-2#1')
  t.equal(await old.acknowledge('renew 0', { isRenewAck: false }), 'INVALID_REQUEST')
})

t.test('a fetch beyond the byte quota acquires nothing, and still acknowledges', async (t) => {
  const queue = await startQueue(t)
  await queue.produce(500, 1)
  const ops = [{ key: 'consumer_byte_rate', value: 1000, remove: false }]
  const entries = [{ entity: [{ entityType: 'client-id', entityName: null }], ops }]
  await queue.node.ask(AlterClientQuotas, { entries, validateOnly: false })
  const a = await queue.member('a')
  t.equal(await a.fetch(), '0-499#1')
  t.equal(await a.fetch({ acknowledge: 'accept 0-499' }), '')
  t.ok((a.response?.throttleTimeMs ?? 0) > 0)
  t.equal(await queue.offsets(), 'start 500 lag 1')
})

t.test('a fetch of no bytes acknowledges, and acquires nothing', async (t) => {
  const queue = await startQueue(t)
  await queue.produce(2, 2)
  const member = await queue.member('a')
  t.equal(await member.fetch({ maxBytes: 0 }), '')
  t.equal(await member.fetch({ maxBytes: 1 }), '0-1#1')
  t.equal(await member.fetch({ maxBytes: 0, acknowledge: 'accept 0-1' }), '')
  t.equal(await queue.offsets(), 'start 2 lag 2')
})
