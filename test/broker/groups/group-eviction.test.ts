// @slow
/** Offsets outlast a pause, and make room for new groups before the alert on memory fires. */
import t, { type Test } from 'tap'
import { GroupEviction } from '../../../src/broker/groups/group-eviction.ts'
import type { GroupExecutor } from '../../../src/broker/groups/group-executor.ts'
import { groupsTopicName } from '../../../src/broker/partitions/internal-topics.ts'
import { ListGroups } from '../../../src/protocol/apis/list-groups.ts'
import { Node } from '../../support/node.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'

const day = 86_400_000
const pin = { 'cleanup.policy': 'snapshot', 'lograft.snapshot.pin.groups': 'other, pinned' }

async function start(t: Test, settings: Record<string, number>): Promise<Node> {
  const node = await Node.start(t, { settings: { 'offsets.topic.num.partitions': 1, ...settings } })
  await node.createTopic('events', 1, pin)
  await node.produce('events', ['a', 'b'])
  await node.commit('pinned', 'events', 2)
  await node.commit('behind', 'events', 1)
  await node.commit('done', 'events', 2)
  return node
}

const committed = async (node: Node) => ({
  pinned: await node.committed('pinned', 'events'),
  behind: await node.committed('behind', 'events'),
  done: await node.committed('done', 'events'),
})

t.test('a retention that is set applies, except to a pinned group', async (t) => {
  const node = await start(t, { 'offsets.retention.minutes': 10_080 })
  await node.stall(8 * day)
  t.strictSame(await committed(node), { pinned: 2, behind: -1, done: -1 })
})

// Each limit has room for 200 groups.
for (const limit of [{ heapBytesMax: 3_000_000 }, { 'lograft.groups.max': 200 }]) {
  t.test(`new groups displace idle ones at ${Object.keys(limit)}`, async (t) => {
    const node = await start(t, limit)
    for (let n = 0; n < 130; n++) await node.commit(`old-${n}`, 'events', 2)
    await node.restart()
    await node.clock.advance(1000)
    await node.commit('done', 'events', 2)
    await node.stall(8 * day)
    t.strictSame(await committed(node), { pinned: 2, behind: 1, done: 2 })
    let groups = 0
    const add = async (count: number) => {
      for (const end = groups + count; groups < end; groups++) {
        t.equal(await node.commit(`new-${groups}`, 'events', 2), 'NONE')
        await node.clock.advance(1)
      }
    }
    await add(120)
    t.ok((await node.ask(ListGroups, {})).groups.length < 160, 'below 80%')
    t.strictSame(await committed(node), { pinned: 2, behind: -1, done: 2 })
    await add(50)
    t.strictSame(await committed(node), { pinned: 2, behind: -1, done: -1 })
    const warnings = node.events.filter(({ event, level }) => event === 'group.evicted' && level === 'warn')
    t.strictSame(
      warnings.map(({ groupId }) => groupId),
      ['behind', ...Array.from({ length: 130 }, (_, n) => `old-${n}`), 'done'],
    )
  })
}

t.test('an eviction is logged although its coordinator loses the leadership before the commit', async (t) => {
  const settings = { 'offsets.topic.num.partitions': 1, 'lograft.groups.max': 4 }
  const growths = t.capture(GroupEviction.prototype, 'noteGrowth', GroupEviction.prototype.noteGrowth)
  await SimulatedCluster.run({ brokers: 3, settings }, async (cluster) => {
    await cluster.start()
    await cluster.createTopic('events', 3)
    await cluster.withClient(async (client) => {
      for (const groupId of ['a', 'b', 'c', 'd'])
        await client.admin().resetOffsets(groupId, { topics: ['events'], to: 'end' })
    })
    const topics = await cluster.withClient((client) => client.admin().listTopics({ internal: true }))
    const leader = cluster.machine(topics.find(({ name }) => name === groupsTopicName)!.partitions[0]!.leader)
    const coordinator = growths().at(-1)!.args[0] as GroupExecutor
    coordinator.query((state) => Object.assign(state, { timeZeroMs: state.timeZeroMs + 8 * day }))
    // The followers get the eviction, but the leader does not hear of that.
    for (const { host } of cluster.machines) if (host !== leader.host) cluster.net.cut(host, leader.host)
    await t.rejects(coordinator.execute({ type: 'evict' }), { code: 'NOT_COORDINATOR' })
    cluster.net.healAll()
    await cluster.untilInSync()
    await cluster.pass(1000)
    const left = await cluster.withClient((client) => client.admin().listGroups())
    const warnings = cluster.events.filter(({ event }) => event === 'group.evicted')
    t.strictSame(
      [warnings, left].map((list) => list.map(({ groupId }) => groupId)),
      [
        ['a', 'b'],
        ['c', 'd'],
      ],
    )
  })
})
