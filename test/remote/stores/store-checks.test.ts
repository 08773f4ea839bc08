/** What a broker says about its object store when it starts, and about those of the other brokers. */
import t from 'tap'
import type { BrokerEvent } from '../../../src/base/event.ts'
import { checkStoreAccess, SharedStore } from '../../../src/remote/stores/store-checks.ts'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { SimObjectStore, type StoreFaults } from '../../../src/testkit/world/sim-object-store.ts'
import { VirtualClock } from '../../../src/testkit/world/virtual-clock.ts'
import { ManualClock } from '../../server/world.ts'
import { Node } from '../../support/node.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'
import { whole } from '../../support/whole.ts'

const settings = { 'remote.log.storage.system.enable': true, 'lograft.remote.url': 'file:///srv/tier' }

t.test('a store that is down or silent gets a warning, and one that works is left empty', async (t) => {
  const check = async (state: StoreFaults['state']) => {
    const world = { clock: new ManualClock(), random: new SeededRandom(1) }
    const store = new SimObjectStore(world)
    store.faults.state = state
    const events: BrokerEvent[] = []
    const checked = checkStoreAccess(store, world, (event) => events.push(event))
    for (const ms of [...Array(20).fill(1), 5000]) await world.clock.advance(ms)
    await checked
    t.equal(store.objects.size, 0)
    return events
  }
  t.strictSame(await check('up'), [])
  t.match(await check('down'), whole([{ event: 'remote.store.unreachable', message: /the store is down/ }]))
  t.match(await check('hanging'), whole([{ level: 'warn', message: /no response within 5 s/ }]))
})

t.test('a broker does not start with a store that refuses it, and does with one that fails', async (t) => {
  const node = new Node({ settings })
  t.teardown(() => node.stop())
  const failWith = (code: string) => {
    node.onDisk = ({ path }) => (path.startsWith('/srv/tier') ? { code } : undefined)
  }
  failWith('EACCES')
  await t.rejects(node.start(), {
    code: 'INVALID_CONFIG',
    detail: /file:\/\/\/srv\/tier cannot be used.*EACCES/,
  })
  failWith('EIO')
  await node.start()
  t.strictSame(node.eventNames('warn'), ['remote.store.unreachable'])
})

t.test('a store that has worked does not stop a restart, but a new one that refuses does', async (t) => {
  const node = new Node({ settings })
  t.teardown(() => node.stop())
  await node.start()
  await node.stop()
  node.onDisk = ({ path }) => (path.startsWith('/srv/tier') ? { code: 'EACCES' } : undefined)
  await node.start()
  t.strictSame(node.eventNames('warn'), ['remote.store.unreachable'])
  await node.stop()
  Object.assign(node.settings, { 'lograft.remote.url': 'file:///srv/tier2' })
  await t.rejects(node.start(), { code: 'INVALID_CONFIG' })
})

t.test("a store without the cluster's markers is accepted only if it has its objects", async (t) => {
  const clock = new VirtualClock()
  const store = new SimObjectStore({ clock, random: new SeededRandom(1) })
  const members = { nodeId: 1, running: () => [] }
  const sampleKeys = () => ['ours/a/0/1.log', 'ours/b/0/1.log']
  const shared = new SharedStore({
    store,
    members,
    clusterId: 'ours',
    onEvent() {},
    sampleKeys,
    async onUsed() {},
  })
  const check = () => Promise.all([shared.checkUsedBy([1]), clock.advance(1000)])
  store.objects.set('ours/b/0/1.log', Buffer.alloc(1))
  await t.resolves(check())
  store.objects.clear()
  await t.rejects(check(), { failure: 'missing', message: /Correct lograft.remote.url/ })
  t.equal(store.objects.size, 0)
})

t.test('the same directory on the disks of different machines is reported', async (t) => {
  await SimulatedCluster.run({ brokers: 2, settings }, async (cluster) => {
    await cluster.start()
    await cluster.pass(70_000)
    const reported = cluster.events.filter(({ event }) => event === 'remote.store.mismatch')
    t.strictSame(reported.map(({ broker }) => broker).sort(), [1, 2])
  })
})

t.test('a store is refused unless more than half of the replicas use it', async (t) => {
  const clock = new VirtualClock()
  const store = new SimObjectStore({ clock, random: new SeededRandom(1) })
  const members = { nodeId: 1, running: () => [] }
  const shared = new SharedStore({
    store,
    members,
    clusterId: 'ours',
    onEvent() {},
    sampleKeys: () => [],
    async onUsed() {},
  })
  const check = (...replicas: number[]) => Promise.all([shared.checkUsedBy(replicas), clock.advance(1000)])
  for (const key of ['ours/brokers/20', 'theirs/brokers/2']) store.objects.set(key, Buffer.alloc(1))
  await t.rejects(check(1, 2, 3), { failure: 'refused', message: /only 1 of its 3 replicas/ })
  store.objects.set('ours/brokers/2', Buffer.alloc(1))
  await t.resolves(check(1, 2, 3))
  await t.rejects(check(1, 2, 3, 4), { message: /only 2 of its 4 replicas/ })
})
