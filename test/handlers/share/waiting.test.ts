// @slow
/** Records that wait until a time: delays, backoff, and their limits. */
import t, { type Test } from 'tap'
import { unconfirmedMax } from '../../../src/broker/share/waiting-list.ts'
import { heapShares } from '../../../src/config/heap-shares.ts'
import { DeleteGroups } from '../../../src/protocol/apis/delete-groups.ts'
import { Produce } from '../../../src/protocol/apis/produce.ts'
import { deliverAtHeader } from '../../../src/records/deliver-at.ts'
import { BatchBuilder } from '../../../src/records/records.ts'
import { groupId, startQueue } from './queue.ts'

const brief = { maxWaitMs: 20 }
const patient = { maxWaitMs: 5000 }
const hourMs = 3_600_000

async function start(t: Test, options: Parameters<typeof startQueue>[1] = {}) {
  const queue = await startQueue(t, options)
  const { node } = queue
  return {
    ...queue,
    figures: () => node.broker.figures().shareGroups,
    /** Writes one batch, with a record for each delay. 0 stands for no header. */
    async delay(delaysMs: readonly number[], value = Buffer.from('job'), index = 0) {
      const builder = new BatchBuilder({ codec: 'gzip' })
      const timestamp = node.clock.now()
      for (const ms of delaysMs) {
        const headers = ms === 0 ? [] : [{ key: deliverAtHeader, value: Buffer.from(String(timestamp + ms)) }]
        builder.append({ timestamp, key: null, value, headers })
      }
      const topicData = [{ name: 'jobs', partitionData: [{ index, records: [builder.build()] }] }]
      await node.ask(Produce, { acks: -1, timeoutMs: 1000, topicData })
    },
  }
}

t.test('a delayed record is delivered at its time, and the others of its batch at once', async (t) => {
  const queue = await start(t)
  const { clock } = queue.node
  const sentMs = clock.now()
  await queue.delay([300, 0, 200, -5, 0])
  const a = await queue.member('a')
  t.equal(await a.fetch(), '1-1#1 3-4#1')
  t.equal(await a.acknowledge('accept 0'), 'INVALID_RECORD_STATE')
  await a.acknowledge('accept 1, accept 3-4')
  t.equal(await queue.offsets(), 'start 0 lag 2')
  t.same([await a.fetch(), clock.now() - sentMs], ['2-2#1', 200])
  t.same([await a.fetch(), clock.now() - sentMs], ['0-0#1', 300])
  t.equal((await queue.node.consume('jobs')).length, 5)
})

t.test('a fetch that ends inside a batch leaves the delays after it in force', async (t) => {
  const queue = await start(t)
  await queue.delay([0, 0, hourMs, 0, hourMs])
  const a = await queue.member('a')
  const one = () => a.fetch({ ...brief, maxRecords: 1, shareAcquireMode: 1 })
  t.same([await one(), await one(), await one(), await one()], ['0-0#1', '1-1#1', '3-3#1', ''])
})

t.test('one acquisition decompresses a bounded amount, and a waiting fetch continues', async (t) => {
  const queue = await start(t)
  const a = await queue.member('a')
  await a.fetch(brief)
  for (let n = 0; n < 5; n++) await queue.delay([hourMs], Buffer.alloc(4 * 1024 * 1024))
  await queue.produce(1)
  t.equal(await a.fetch({ maxWaitMs: 0 }), '')
  t.equal(await a.fetch(), '5-5#1')
})

t.test('many waiting records take no locks, and survive a power failure and an image', async (t) => {
  const queue = await start(t, { settings: { imageChangesMax: 4 } })
  const { node } = queue
  const count = 3 * unconfirmedMax
  await queue.delay([...Array(count - 1).fill(2 * hourMs), hourMs, 0])
  const a = await queue.member('a')
  t.equal(await a.fetch(), `${count}-${count}#1`)
  await a.acknowledge(`accept ${count}`)
  node.losePower()
  await node.start()
  t.equal(await queue.offsets(), `start 0 lag ${count}`)
  const b = await queue.member('b')
  t.equal(await b.fetch(brief), '')
  node.clock.jump(hourMs)
  t.equal(await b.fetch(), `${count - 1}-${count - 1}#1`)
  node.clock.jump(hourMs)
  t.equal(await b.fetch(), '0-1998#1', 'due records keep to the limit on locks')
})

t.test('a waiting fetch follows jumps of the wall clock', async (t) => {
  const queue = await start(t)
  const { node } = queue
  await queue.delay([500])
  let answer = 'none yet'
  const fetched = (await queue.member('a', { isPatient: true })).fetch(patient).then((text) => {
    answer = text
  })
  await node.clock.advance(100)
  node.clock.jump(-hourMs)
  await node.clock.advance(1000)
  t.equal(answer, 'none yet')
  node.clock.jump(hourMs)
  await node.clock.advance(1000)
  t.equal(answer, '0-0#1')
  await fetched
})

t.test('the backoff is fixed, or doubles up to its maximum', async (t) => {
  for (const [type, expected] of Object.entries({
    fixed: [50, 50, 50, 50],
    exponential: [50, 100, 150, 150],
  })) {
    const configs = {
      'lograft.share.backoff.ms': '50',
      'lograft.share.backoff.type': type,
      'lograft.share.backoff.max.ms': '150',
    }
    const queue = await start(t, { configs })
    await queue.produce(1)
    const a = await queue.member('a')
    await a.fetch()
    for (const [retry, waitMs] of expected.entries()) {
      const releasedMs = queue.node.clock.now()
      t.equal(await a.fetch({ acknowledge: 'release 0' }), `0-0#${retry + 2}`)
      t.equal(queue.node.clock.now() - releasedMs, waitMs)
    }
    await a.acknowledge('release 0')
    t.equal(await queue.offsets(), 'start 1 lag 0')
  }
})

t.test('a backoff ends before retention by time deletes its record', async (t) => {
  const queue = await start(t, {
    configs: { 'lograft.share.backoff.ms': String(200 * hourMs) },
    topicConfigs: { 'retention.ms': String(100 * hourMs) },
  })
  await queue.produce(1)
  const a = await queue.member('a')
  await a.fetch()
  await a.acknowledge('release 0')
  queue.node.clock.jump(98 * hourMs)
  t.equal(await a.fetch(brief), '')
  queue.node.clock.jump(hourMs)
  t.equal(await a.fetch(), '0-0#2')
  t.equal(await a.fetch({ acknowledge: 'release 0' }), '0-0#3')
})

t.test('jitter spreads records that have failed together', async (t) => {
  const configs = { 'lograft.share.backoff.ms': '100000', 'lograft.share.backoff.jitter': '0.5' }
  const queue = await start(t, { configs })
  await queue.produce(200)
  const a = await queue.member('a')
  await a.fetch()
  await a.acknowledge('release 0-199')
  const dueAfter = async (ms: number) => {
    queue.node.clock.jump(ms)
    await a.fetch(brief)
    return queue.figures()?.inFlightRecords ?? -1
  }
  t.equal(await dueAfter(49_900), 0)
  t.ok(Math.abs((await dueAfter(25_000)) - 100) < 30)
  t.equal(await dueAfter(25_100), 200)
})

t.test('a backoff outlasts the worker and a power failure', async (t) => {
  const queue = await start(t, { configs: { 'lograft.share.backoff.ms': String(hourMs) } })
  const { node } = queue
  await queue.produce(2)
  const a = await queue.member('a')
  await a.fetch()
  await a.close('release 0-1')
  node.losePower()
  await node.start()
  await queue.produce(1)
  const b = await queue.member('b')
  t.equal(await b.fetch(), '2-2#1')
  node.clock.jump(hourMs)
  t.equal(await b.fetch(), '0-1#2')
})

t.test('closing a session skips the backoff of the records that it still holds', async (t) => {
  const queue = await start(t, { configs: { 'lograft.share.backoff.ms': String(hourMs) } })
  await queue.produce(3)
  const a = await queue.member('a')
  await a.fetch()
  await a.close('release 0')
  const b = await queue.member('b')
  t.equal(await b.fetch(brief), '1-2#2')
  b.client.frames.end()
  const c = await queue.member('c')
  t.equal(await c.fetch(), '', 'a lost connection does not')
  queue.node.clock.jump(2 * hourMs)
  t.equal(await c.fetch(), '0-0#2 1-2#3')
})

t.test('a reset forgets backoffs and keeps delays, and deleting the group frees the memory', async (t) => {
  const queue = await start(t, { configs: { 'lograft.share.backoff.ms': String(hourMs) } })
  await queue.delay([0, hourMs])
  const a = await queue.member('a')
  await a.fetch()
  await a.close('release 0')
  t.equal(await queue.reset(0), 'NONE')
  const b = await queue.member('b')
  t.equal(await b.fetch(), '0-0#1')
  await b.close('accept 0')
  t.match(queue.figures(), { partitions: 1, waiting: { records: 2 } })
  await queue.node.ask(DeleteGroups, { groupsNames: [groupId] })
  await queue.node.clock.advance(32_000)
  t.match(queue.figures(), { partitions: 0, waiting: { records: 0 } })
})

t.test('at the memory limit, later records wait until earlier ones have left', async (t) => {
  const limit = 40_000
  const queue = await start(t, { settings: { heapBytesMax: (16 * limit) / heapShares['waiting records'] } })
  const { node } = queue
  await queue.delay([...Array(limit).fill(hourMs), 0])
  const a = await queue.member('a')
  t.equal(await a.fetch(brief), '')
  t.match(queue.figures()?.waiting, { recordsMax: limit, records: 2 * 3 * unconfirmedMax })
  t.equal(node.events.filter(({ event }) => event === 'share.waiting.limit').length, 1)
  node.clock.jump(hourMs)
  for (let next = 0; next <= limit;) {
    const range = /^(\d+)-(\d+)#1$/.exec(await a.fetch({ ...patient, batchSize: limit }))
    if (!t.equal(Number(range?.[1]), next)) return
    await a.acknowledge(`accept ${next}-${range?.[2]}`)
    next = Number(range?.[2]) + 1
  }
  t.equal(await queue.offsets(), `start ${limit + 1} lag 0`)
})

t.test('a partition at the memory limit leaves memory for the others', async (t) => {
  const limit = 110_000
  const queue = await start(t, {
    partitions: 2,
    settings: { heapBytesMax: (16 * limit) / heapShares['waiting records'] },
  })
  await queue.delay([...Array(60_000).fill(hourMs), 0])
  const a = await queue.member('a')
  t.equal(await a.fetch(brief), '')
  a.partitions = [0, 1]
  for (const offset of [2500, 5001]) {
    await queue.delay([...Array(2500).fill(hourMs), 0], undefined, 1)
    t.equal(await a.fetch(), `p1:${offset}-${offset}#1`)
  }
})

t.test('waiting records that retention by size deletes are reported, also without a worker', async (t) => {
  const queue = await start(t, {
    settings: { 'log.retention.check.interval.ms': 1000 },
    topicConfigs: { 'segment.bytes': '1048576', 'retention.bytes': '500000' },
  })
  const { node } = queue
  await queue.delay([hourMs, hourMs, hourMs])
  const a = await queue.member('a')
  await a.fetch(brief)
  await a.close()
  for (let n = 0; n < 2; n++) await node.produce('jobs', ['x'.repeat(600_000)])
  await node.clock.advance(40_000)
  t.match(queue.figures()?.waiting, { deleted: { waiting: 3, other: 1 }, records: 0 })
  t.match(
    node.events.find(({ event }) => event === 'share.records.deleted'),
    { groupId, message: /3 that waited for their time/ },
  )
  t.equal(await queue.offsets(), 'start 4 lag 1')
})
