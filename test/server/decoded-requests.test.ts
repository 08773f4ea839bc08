import t, { type Test } from 'tap'
import { errorName } from '../../src/base/error-codes.ts'
import { entryLimitsOf } from '../../src/config/request-entries.ts'
import { unrestricted } from '../../src/handlers/access.ts'
import { type ApiHandler, handler } from '../../src/handlers/handler.ts'
import { DescribeGroups } from '../../src/protocol/apis/describe-groups.ts'
import { Fetch } from '../../src/protocol/apis/fetch.ts'
import { FindCoordinator } from '../../src/protocol/apis/find-coordinator.ts'
import { JoinGroup } from '../../src/protocol/apis/join-group.ts'
import { SyncGroup } from '../../src/protocol/apis/sync-group.ts'
import { DecodedRequests } from '../../src/server/decoded-requests.ts'
import { startQueue } from '../handlers/share/queue.ts'
import { Node } from '../support/node.ts'
import { settingsOf } from '../support/settings.ts'
import { whole } from '../support/whole.ts'
import { startServer } from './fixture.ts'
import { turns } from './world.ts'

/** With this heap, a request may have 10,000 entries. So may all waiting fetches, and other requests twice as many. */
const smallHeap = { heapBytesMax: 50_000_000 }
const names = (count: number, length = 1) => Array.from({ length: count }, () => 'g'.repeat(length))

t.test('the limit follows the heap, and admits every partition of the cluster', async (t) => {
  const limitOf = (heapBytesMax: number, partitions: number) =>
    entryLimitsOf(settingsOf({ heapBytesMax }), partitions).request
  t.equal(limitOf(2 ** 29, 10), 55_924)
  t.equal(limitOf(2 ** 30, 10), 111_848)
  t.equal(limitOf(2 ** 36, 10), 1_000_000)
  t.equal(limitOf(2 ** 29, 200_000), 2_400_000)
})

/** A server whose DescribeGroups completes when the test says so. */
async function startHolding() {
  const started: { size: number; complete(): void; fail(): void }[] = []
  const holding: ApiHandler = handler(
    DescribeGroups,
    unrestricted,
    ({ groups }) =>
      new Promise((resolve, reject) => {
        const [complete, fail] = [() => resolve({ groups: [] }), () => reject(new Error('planned'))]
        started.push({ size: groups.length, complete, fail })
      }),
  )
  const fixture = await startServer([holding], smallHeap)
  const ask = async (groups: string[]) => {
    const client = await fixture.client()
    client.ask(DescribeGroups, 0, { groups })
    await turns(100)
    return client
  }
  const usedBytes = () => fixture.server.memoryUses['decoded requests'].bytes
  return { ...fixture, started, ask, usedBytes, sizes: () => started.map(({ size }) => size) }
}

t.test('a request with too many entries or too much text closes its connection', async (t) => {
  const { ask, sizes, events } = await startHolding()
  await (await ask(names(10_001))).closed
  await (await ask(names(130, 32_000))).closed
  t.strictSame(sizes(), [])
  t.match(
    events.filter(({ event }) => event === 'request.refused'),
    whole([
      { message: /10001 in groups, .* more than 10000 entries/ },
      { message: /bytes of text up to groups/ },
    ]),
  )
})

t.test('wide requests wait for the heap, while narrower ones pass them', async (t) => {
  const { ask, started, sizes, usedBytes } = await startHolding()
  await ask(names(9000))
  const leaving = await ask(names(8000))
  await ask(names(7000))
  await ask(names(6000))
  await ask(names(1000))
  t.strictSame(sizes(), [9000, 1000])
  // A request counts until its handler ends, whatever has become of its client.
  leaving.destroy()
  for (let next = 0; next < started.length; next++) {
    if (next === 1) started[next]?.fail()
    else started[next]?.complete()
    await turns(100)
  }
  t.strictSame(sizes().slice(-2), [7000, 6000])
  t.equal(usedBytes(), 0)
})

t.test(
  'above the budget, a wide fetch waits without its partitions, and a narrow one as usual',
  async (t) => {
    const node = await Node.start(t, { settings: smallHeap })
    const admin = await node.connect()
    await admin.createTopic('prices', 2)
    const fetchOf = (entries: number, fetchOffset = 0) => ({
      maxWaitMs: 40_000,
      minBytes: 1,
      topics: [
        {
          topic: 'prices',
          partitions: Array.from({ length: entries - 1 }, (_, at) => ({
            partition: at % 2,
            fetchOffset,
            partitionMaxBytes: 1_000_000,
          })),
        },
      ],
    })
    const answered: string[] = []
    const follow = async (name: string, entries: number) => {
      const client = await node.connect()
      client.ask(Fetch, fetchOf(entries), 12).then(({ responses }) => {
        const hasRecords = responses[0]?.partitions.some(({ records }) => (records?.length ?? 0) > 0)
        answered.push(`${name} ${hasRecords ? 'records' : 'empty'}`)
      })
      await turns(100)
    }
    for (const name of ['first', 'second', 'third']) await follow(name, 2000)
    await follow('narrow', 100)

    await node.clock.advance(499)
    t.strictSame(answered, [], 'nobody spins')
    await node.clock.advance(1)
    t.strictSame(answered.splice(0), ['third empty'])

    await node.inTime(admin.produce('prices', ['1']))
    await turns(100)
    t.strictSame(answered.splice(0).sort(), ['first records', 'narrow records', 'second records'])
    await follow('third', 2000)
    t.strictSame(answered, ['third records'])
  },
)

t.test(
  'the delay grows with the entries that are delayed, up to five seconds or the maximum wait',
  async (t) => {
    const delayOf = async (othersEntries: number, maxWaitMs: number) => {
      const decoded = new DecodedRequests({ soon: () => {} }, () => ({ request: 0, decoded: 0, waiting: 0 }))
      return await decoded.delay(othersEntries, maxWaitMs, () =>
        decoded.delay(2000, maxWaitMs, async (ms) => ms),
      )
    }
    t.equal(await delayOf(0, 100), 100)
    t.equal(await delayOf(0, 40_000), 500)
    t.equal(await delayOf(78_000, 500), 2000, 'a short wait is stretched')
    t.equal(await delayOf(798_000, 500), 5000)
    t.equal(await delayOf(798_000, 40_000), 20_000)
    t.equal(await delayOf(3_000_000, 40_000), 40_000)
  },
)

t.test('a waiting ShareFetch counts the partitions of its session, even if it lists none', async (t) => {
  const queue = await startQueue(t, { settings: smallHeap })
  const opener = await queue.member('a')
  opener.partitions = Array.from({ length: 1999 }, (_, at) => at)
  await opener.fetch({ maxWaitMs: 0 })
  const answered: number[] = []
  for (const epoch of [1, 2, 3]) {
    const member = Object.assign(await queue.member('a', { isPatient: true }), { epoch, partitions: [] })
    member.fetch({ maxWaitMs: 40_000 }).then(() => answered.push(epoch))
    await turns(100)
  }
  await queue.node.clock.advance(500)
  t.strictSame(answered, [3])
})

/** A group whose rebalance waits for a leader that does nothing. */
async function startRebalance(t: Test) {
  const settings = {
    ...smallHeap,
    'offsets.topic.num.partitions': 1,
    'group.initial.rebalance.delay.ms': 100,
  }
  const node = await Node.start(t, { settings })
  await node.createTopic('events')
  await node.ask(FindCoordinator, { keyType: 0, coordinatorKeys: ['slow'] })
  const none = Buffer.alloc(0)
  const join = async (protocols: number) => {
    const client = await node.connect()
    const request = {
      ...{ groupId: 'slow', memberId: '', sessionTimeoutMs: 60_000, rebalanceTimeoutMs: 60_000 },
      protocolType: 'custom',
      protocols: Array.from({ length: protocols }, (_, at) => ({ name: `${at}`, metadata: none })),
    }
    return { client, ...(await client.ask(JoinGroup, request, 3)) }
  }
  const joined = await node.inTime(Promise.all([join(1), join(1), join(1)]))
  const sync = ({ client, memberId, generationId }: (typeof joined)[number], count: number) => {
    const assignments = Array.from({ length: count }, () => ({ memberId: '', assignment: none }))
    return client.ask(SyncGroup, { groupId: 'slow', memberId, generationId, assignments }, 2)
  }
  /** Whether the widest request is served at once. */
  const servesOthers = async () => {
    let isServed = false
    const topics = Array.from({ length: 9000 }, () => 'events')
    ;(await node.connect()).metadata(topics, false).then(
      () => (isServed = true),
      () => {},
    )
    await turns(200)
    return isServed
  }
  return { node, join, joined, sync, servesOthers }
}

t.test('a wide SyncGroup does not wait for its leader, whose own is always admitted', async (t) => {
  const { joined, sync, servesOthers } = await startRebalance(t)
  const [leader, wide, ordinary] = joined.toSorted((one, other) => other.members.length - one.members.length)
  if (leader === undefined || wide === undefined || ordinary === undefined)
    throw new Error('three have joined')
  const synced = [sync(wide, 9000), sync(ordinary, 0)]
  await turns(100)
  t.ok(await servesOthers())
  synced.push(sync(leader, 9000))
  t.strictSame(
    (await Promise.all(synced)).map(({ errorCode }) => errorName(errorCode)),
    ['REBALANCE_IN_PROGRESS', 'NONE', 'NONE'],
  )
})

t.test('a wide JoinGroup does not wait for its group', async (t) => {
  const { node, join } = await startRebalance(t)
  t.equal(errorName((await node.inTime(join(2600))).errorCode), 'COORDINATOR_NOT_AVAILABLE')
})
