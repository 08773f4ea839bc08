/** Consumers that do not read stay within the memory for responses, delay nobody, and get their bytes in the end. */
import { isDeepStrictEqual } from 'node:util'
import t, { type Test } from 'tap'
import { sizeOf } from '../../src/base/bytes.ts'
import { AlterShareGroupOffsets } from '../../src/protocol/apis/alter-share-group-offsets.ts'
import { DeleteRecords } from '../../src/protocol/apis/delete-records.ts'
import { Fetch } from '../../src/protocol/apis/fetch.ts'
import { FindCoordinator } from '../../src/protocol/apis/find-coordinator.ts'
import { ShareFetch } from '../../src/protocol/apis/share-fetch.ts'
import { verifyCrc } from '../../src/records/batch.ts'
import { ResponseMemory } from '../../src/server/response-memory.ts'
import { alterGroup } from '../handlers/configs/group-configs.ts'
import { fetchFrom, fetchVersion, startWithBacklog, topic } from '../handlers/records/backlog-fixture.ts'
import type { Node } from '../support/node.ts'
import type { Client } from './fixture.ts'
import { ManualClock, turns } from './world.ts'

const bytesMax = 1_048_576
const slowCount = 6
const largeBatch = [200_000, 200_000]

const start = (t: Test, batches = [[10], largeBatch]) =>
  startWithBacklog(t, {
    partitions: 1,
    batches,
    settings: { 'lograft.responses.bytes.max': bytesMax, 'offsets.topic.num.partitions': 1 },
  })

const spooled = (node: Node) => node.files(/spool\/\d+$/)
const heldBytes = (node: Node) => node.broker.figures().outboundBytes
const compact = (node: Node) => node.alter({ topic }, { 'cleanup.policy': 'compact' })
const fetchLarge = (client: Client) => client.ask(Fetch, fetchVersion, fetchFrom([1]))

async function stall(node: Node, ask: (client: Client, index: number) => void): Promise<Client[]> {
  const clients: Client[] = []
  for (let index = 0; index < slowCount; index++) {
    const { frames } = await node.connect()
    frames.pause()
    ask(frames, index)
    clients.push(frames)
    await turns()
  }
  return clients
}

function finish(clients: readonly Client[]) {
  for (const client of clients) client.resume()
  return Promise.all(clients.map(async (client) => (await client.answer(Fetch, fetchVersion))?.response))
}

for (const [what, request, isCompacted] of [
  ['a large batch after a small one', fetchFrom([0]), false],
  ['the middle of a batch', fetchFrom([2]), false],
  ['a batch above the limit of the fetch', fetchFrom([1], { partitionMaxBytes: 20_000 }), false],
  ['a compacted topic', fetchFrom([1]), true],
] as const) {
  t.test(`slow consumers of ${what}`, async (t) => {
    const { node } = await start(t)
    if (isCompacted) await compact(node)
    const expected = await node.ask(Fetch, request, fetchVersion)
    const slow = await stall(node, (client) => client.ask(Fetch, fetchVersion, request))
    t.ok(heldBytes(node) < bytesMax)
    t.equal(
      spooled(node).length > slowCount / 2,
      isCompacted,
      'once memory is short, other records are read from the log again',
    )
    t.ok(isDeepStrictEqual(await node.ask(Fetch, request, fetchVersion), expected))
    await node.deleteTopic(topic)
    t.ok((await finish(slow)).every((response) => isDeepStrictEqual(response, expected)))
    await turns()
    t.strictSame([heldBytes(node), spooled(node)], [0, []])
  })
}

t.test('slow share consumers', async (t) => {
  const { node, topicId } = await start(
    t,
    Array.from({ length: slowCount + 1 }, () => largeBatch),
  )
  await node.ask(FindCoordinator, { keyType: 0, coordinatorKeys: ['workers'] })
  await node.ask(AlterShareGroupOffsets, { groupId: 'workers', topics: [] })
  await alterGroup(node, 'workers', { 'share.auto.offset.reset': 'earliest' })
  const topics = [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches: [] }] }]
  const limits = { maxWaitMs: 60_000, minBytes: 1, maxRecords: 1, batchSize: 1 }
  const requestOf = (memberId: string) => ({
    groupId: 'workers',
    memberId,
    shareSessionEpoch: 0,
    ...limits,
    topics,
    forgottenTopicsData: [],
  })
  await node.inTime(node.ask(ShareFetch, requestOf('first'), 1))
  const slow = await stall(node, (client, index) => client.ask(ShareFetch, 1, requestOf(`member-${index}`)))
  t.ok(heldBytes(node) < bytesMax)
  t.ok(spooled(node).length > 1)
  for (const client of slow) {
    client.resume()
    const run = (await client.answer(ShareFetch, 1))?.response.responses[0]?.partitions[0]?.records?.[0]
    t.ok(run !== undefined && verifyCrc(run, 0))
  }
})

t.test('a response whose bytes change on the disk is never completed', async (t) => {
  const { node, topicId } = await start(t)
  const slow = await stall(node, fetchLarge)
  node.disk.damage(`${node.directoryOf(topicId, 0)}/${'0'.repeat(20)}.log`, (bytes) =>
    bytes.fill(1, 300_000, 300_001),
  )
  const completed = (await finish(slow)).filter((response) => response !== undefined)
  t.equal(completed.length, 1, 'only the first was read before memory was short')
  t.ok(node.eventNames('info').includes('response.aborted'))
})

t.test('without a spool, fetches of large batches wait for memory, and others do not', async (t) => {
  const { node } = await start(t, [[10], largeBatch, [10]])
  await compact(node)
  node.onDisk = ({ kind, path }) =>
    kind === 'write' && path.includes('/spool/') ? { code: 'ENOSPC' } : undefined
  const slow = await stall(node, fetchLarge)
  t.ok(heldBytes(node) < bytesMax + 500_000)
  t.ok(node.eventNames('warn').includes('spool.unavailable'))
  const small = await node.ask(Fetch, fetchFrom([3]), fetchVersion)
  t.equal(small.responses[0]?.partitions[0]?.records.length, 1)
  for (const response of await finish(slow))
    t.ok(sizeOf(response?.responses[0]?.partitions[0]?.records ?? []) > 400_000)
  t.strictSame(spooled(node), [])
})

t.test('a fetch whose topic is deleted while it waits for memory reports no storage error', async (t) => {
  const { node } = await start(t)
  await compact(node)
  node.onDisk = ({ kind, path }) =>
    kind === 'write' && path.includes('/spool/') ? { code: 'ENOSPC' } : undefined
  const slow = await stall(node, fetchLarge)
  await node.deleteTopic(topic)
  const codes = (await finish(slow)).map((response) => response?.responses[0]?.partitions[0]?.errorCode)
  t.strictSame(new Set(codes), new Set([0]))
  t.strictSame([heldBytes(node), node.eventNames('error')], [0, []])
})

t.test('a slow consumer gets a large batch in which the log begins', async (t) => {
  const { node } = await start(t)
  const partitions = [{ partitionIndex: 0, offset: 2 }]
  await node.inTime(node.ask(DeleteRecords, { topics: [{ name: topic, partitions }], timeoutMs: 1000 }))
  const expected = await node.ask(Fetch, fetchFrom([2]), fetchVersion)
  t.equal(expected.responses[0]?.partitions[0]?.logStartOffset, 2)
  const slow = await stall(node, (client) => client.ask(Fetch, fetchVersion, fetchFrom([2])))
  t.ok((await finish(slow)).every((response) => isDeepStrictEqual(response, expected)))
})

t.test('spooled responses are removed with their connections', async (t) => {
  const { node } = await start(t)
  await compact(node)
  for (const client of await stall(node, fetchLarge)) client.destroy()
  await node.clock.advance(70_000)
  t.strictSame([heldBytes(node), spooled(node)], [0, []])
})

t.test('the newest waiting fetch is admitted first, and a wait ends after five seconds', async (t) => {
  const clock = new ManualClock()
  const memory = new ResponseMemory(bytesMax, clock)
  memory.reserve(bytesMax)
  const [older, newer] = [memory.untilAdmitted(), memory.untilAdmitted()]
  memory.release(bytesMax)
  t.equal(await newer, true)
  memory.reserve(bytesMax)
  await clock.advance(5000)
  t.equal(await older, false)
})

t.test('a fast client keeps a large window beside 5,000 slow ones', async (t) => {
  const MiB = 1024 * 1024
  const memory = new ResponseMemory(128 * MiB, new ManualClock())
  for (let count = 0; count < 5000; count++) memory.countSocket(0, Math.min(MiB, memory.windowFor(2 * MiB)))
  t.notOk(memory.isFull)
  t.ok(memory.windowFor(32 * MiB) >= MiB)
})
