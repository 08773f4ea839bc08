/** When a log is synced: group commit, flush.messages and flush.ms. */
import t from 'tap'
import { nextTurn } from '../../src/io/waiting.ts'
import type { LogEntries } from '../../src/replica/log-entries.ts'
import { batchAt } from '../log/fixture.ts'
import { Broker, holdSyncs, propose, synced } from './fixture.ts'

t.test('what arrives during a sync shares the next: group commit', async (t) => {
  const broker = new Broker()
  const replica = await broker.open()
  await broker.clock.advance(0)
  const { waiting: _, ...disk } = holdSyncs(broker)
  const syncs = broker.syncs
  const fates: string[] = []
  propose(replica, fates, 'a')
  propose(replica, fates, 'b')
  await broker.clock.advance(0)
  for (const value of ['c', 'd', 'e']) {
    propose(replica, fates, value)
    await broker.clock.advance(0)
  }
  t.same(fates, [], 'nothing is acknowledged before its sync has ended')
  t.equal(broker.syncs - syncs, 1)
  await disk.release()
  t.same(fates, ['a committed', 'b committed'])
  await disk.release()
  t.same(fates, ['a committed', 'b committed', 'c committed', 'd committed', 'e committed'])
  t.equal(broker.syncs - syncs, 2, 'five batches, two syncs')
})

t.test('so many syncs at a time, whatever the number of logs', async (t) => {
  const broker = new Broker({ settings: { syncsInFlightMax: 2 } })
  const replicas = await Promise.all([0, 1, 2, 3, 4].map((index) => broker.open(`t-${index}`)))
  await broker.clock.advance(0)
  const disk = holdSyncs(broker)
  const fates: string[] = []
  for (const replica of replicas) propose(replica, fates, replica.name)
  await broker.clock.advance(0)
  t.equal(disk.waiting, 2)
  await disk.release()
  t.equal(disk.waiting, 2)
  t.equal(fates.length, 2)
  await disk.release()
  t.equal(disk.waiting, 1)
  await disk.release()
  t.equal(fates.length, 5)
})

t.test('flush.messages above 1: written counts, a sync follows by count and by time', async (t) => {
  const broker = new Broker()
  const replica = await broker.open('t-0', [1], { flushMessages: 5, flushMs: 100 })
  await broker.clock.advance(0)
  const fates: string[] = []
  propose(replica, [], 'the first of its epoch, which has to be durable')
  await broker.clock.advance(0)
  const syncs = broker.syncs
  propose(replica, fates, 'a', 'b')
  await broker.clock.advance(0)
  t.same(fates, ['a committed'])
  t.equal(broker.syncs, syncs)
  propose(replica, fates, 'c', 'd', 'e')
  await broker.clock.advance(0)
  t.equal(broker.syncs, syncs + 1, 'five records: a sync')
  propose(replica, fates, 'f')
  await broker.clock.advance(50)
  t.equal(broker.syncs, syncs + 1)
  await broker.clock.advance(100)
  t.equal(broker.syncs, syncs + 2, 'flush.ms: a sync')
  await broker.clock.advance(1000)
  t.equal(broker.syncs, syncs + 2)
  t.equal(broker.clock.pendingTimers, 0, 'nothing to flush, no timer')

  replica.configure({ ...synced, flushMessages: Infinity })
  for (let round = 0; round < 10; round++) {
    propose(replica, fates, `${round}`)
    await broker.clock.advance(1000)
  }
  t.equal(broker.syncs, syncs + 2)
  t.equal(replica.highWatermark, 17)
  replica.configure(synced)
  await broker.clock.advance(0)
  t.equal(broker.syncs, syncs + 3, 'made strict again, it syncs what is not')
})

t.test('flush.messages above 1: an epoch is durable before anything is served in it', async (t) => {
  const broker = new Broker()
  const held: (() => void)[] = []
  broker.device = ({ kind }) =>
    kind === 'sync' ? new Promise((resolve) => held.push(resolve)) : Promise.resolve()
  const replica = await broker.open('t-0', [1], { flushMessages: Infinity })
  await broker.clock.advance(0)
  const fates: string[] = []
  propose(replica, fates, 'a')
  await broker.clock.advance(100)
  t.same(fates, [])
  t.equal(replica.highWatermark, 0, 'nobody reads it yet')
  broker.device = () => Promise.resolve()
  for (const resolve of held) resolve()
  await broker.clock.advance(0)
  t.same(fates, ['a committed'])
  t.equal(replica.highWatermark, 1)
  broker.losePower(3)
  const again = await broker.open('t-0', [1], { flushMessages: Infinity })
  await broker.clock.advance(0)
  t.equal(again.epoch, 2, 'records may be lost, their epoch is not used twice')
})

t.test('flush.messages above 1: a complete segment is synced', async (t) => {
  const broker = new Broker()
  const replica = await broker.open('t-0', [1], { flushMessages: Infinity })
  await broker.clock.advance(0)
  const fates: string[] = []
  while (replica.log.segmentSummaries.length < 3) {
    propose(replica, fates, 'x'.repeat(200))
    await broker.clock.advance(0)
  }
  const active = replica.log.segmentSummaries.at(-1)
  t.ok(replica.log.offsetAt(replica.log.durablePosition) >= (active?.baseOffset ?? Infinity))
})

t.test(
  'the first records commit when their sync had to wait and another caller has completed it',
  async (t) => {
    const broker = new Broker()
    const required = new Set<string>()
    broker.requiredFiles = { has: (file) => required.has(file), add: async (file) => void required.add(file) }
    const replica = await broker.open()
    await broker.clock.advance(0)
    const fates: string[] = []
    broker.fault = ({ kind }) => (kind === 'syncFolder' ? { code: 'EMFILE' } : undefined)
    propose(replica, fates, 'a')
    await broker.clock.advance(0)
    t.same(fates, [])
    broker.fault = () => undefined
    // As a checkpoint of the write-ahead log does.
    await replica.log.sync()
    await broker.clock.advance(1000)
    t.same(fates, ['a committed'])
    t.ok(required.has('barrier'))
  },
)

t.test('a sync between the arrival of a truncation and the end of that turn does not count', async (t) => {
  const durable: number[] = []
  const broker = new Broker({
    settings: { syncsInFlightMax: 1 },
    send(_from, _to, messages) {
      for (const { message } of messages) if (message.type === 'appendReply') durable.push(message.durable)
    },
  })
  const follower = await broker.open('t-0', [1, 2, 3])
  const receive = (epoch: number, from: number, until: number, entries: LogEntries) =>
    follower.receive(epoch, {
      ...{ type: 'appendRequest', epoch, from, fromEpoch: from === 0 ? 0 : 2, entries },
      ...{ epochRanges: [{ epoch, until }], highWatermark: 0, attempt: 0 },
    })
  // Each leader's id equals its epoch.
  const epochStart = (epoch: number, position: number) =>
    ({ controlEntry: { kind: 'epochStart', leaderId: epoch }, position, offset: 0, epoch }) as const
  receive(2, 0, 1, { controlEntries: [epochStart(2, 0)], batches: [] })
  await broker.clock.advance(0)

  // The follower's sync waits behind that of another log, while a checkpoint leaves it nothing to do.
  let endOtherSync = (): void => {}
  broker.host.syncs.request({ sync: () => new Promise((resolve) => (endOtherSync = resolve)) })
  receive(2, 1, 3, { controlEntries: [], batches: [batchAt(0, 2), batchAt(1, 2)] })
  await broker.clock.advance(0)
  await follower.log.shortenRecovery(true)
  await broker.clock.advance(0)

  durable.length = 0
  const disk = holdSyncs(broker)
  receive(3, 1, 3, { controlEntries: [epochStart(3, 1)], batches: [batchAt(0, 3)] })
  endOtherSync()
  await nextTurn({ soon: setImmediate })
  await broker.clock.advance(0)
  t.notOk(durable.includes(3), 'the new entries are not reported as durable before their sync')
  await disk.release()
  t.equal(durable.at(-1), 3)
})
