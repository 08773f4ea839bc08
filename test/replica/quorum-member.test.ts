/** A quorum of one: the same code path that a quorum of three takes. */
import t from 'tap'
import { whole } from '../support/whole.ts'
import { Broker, batchOf, propose, valuesOf } from './fixture.ts'

t.test('a single voter serves at once, and writes nothing as long as it is given nothing', async (t) => {
  const broker = new Broker()
  const replica = await broker.open()
  t.equal(replica.role, 'leader')
  const { syncs } = broker
  const ready = replica.whenReady()
  await broker.clock.advance(1000)
  await ready
  t.equal(replica.isReady, true)
  t.equal(broker.syncs, syncs)
  t.equal(replica.log.endPosition, 0)
  t.equal(replica.epoch, 1)
  t.equal(replica.leaderId, 1)
  t.equal(broker.clock.pendingTimers, 0, 'a single voter sets no timer')
  t.equal(broker.disk.mount().stat('/data/t-0/vote'), null, 'and writes no hard state')
})

t.test('offsets are dense from 0, over restarts and new epochs', async (t) => {
  const broker = new Broker()
  let replica = await broker.open()
  await broker.clock.advance(0)
  const fates: string[] = []
  t.equal(propose(replica, fates, 'a', 'b'), 2)
  t.same(fates, [])
  t.equal(replica.highWatermark, 0)
  await broker.clock.advance(0)
  t.same(fates, ['a committed'])
  t.equal(replica.highWatermark, 2)

  for (const restart of ['close', 'kill', 'power'] as const) {
    if (restart === 'close') await Promise.all([replica.close(), broker.clock.advance(0)])
    if (restart === 'power') broker.losePower()
    else broker.kill()
    const { epoch } = replica
    replica = await broker.open()
    await broker.clock.advance(0)
    t.equal(replica.epoch, epoch + 1, `a new epoch after ${restart}`)
    t.equal(replica.highWatermark, replica.log.end)
    propose(replica, fates, restart)
    await broker.clock.advance(0)
  }
  t.same(await valuesOf(replica), ['a', 'b', 'close', 'kill', 'power'])
  t.equal(replica.log.epochOf(4), 4)
})

t.test('a failed sync: never acknowledged, never tried again, offline (R-15)', async (t) => {
  const broker = new Broker()
  const replica = await broker.open()
  await broker.clock.advance(0)
  const fates: string[] = []
  propose(replica, fates, 'safe')
  await broker.clock.advance(0)

  let failures = 0
  broker.fault = ({ kind, path }) => {
    if (kind !== 'sync' || !path.endsWith('.log')) return undefined
    failures++
    return { code: 'EIO' }
  }
  let advances = 0
  replica.onChange(() => advances++)
  propose(replica, fates, 'lost')
  const raised = replica.advanceLogStart(1)
  await t.rejects(Promise.all([raised, broker.clock.advance(0)]), { code: 'KAFKA_STORAGE_ERROR' })
  t.same(fates, ['safe committed', 'lost KAFKA_STORAGE_ERROR'])
  t.equal(replica.isReady, false)
  t.equal(replica.role, 'follower')
  t.equal(replica.leaderId, -1)
  t.equal(replica.highWatermark, 1, 'what was committed stays readable')
  t.same(await valuesOf(replica), ['safe'])
  t.match(replica.fault, { source: 'disk' })
  t.match(replica, { leaderId: -1, lastLeaderId: 1 }, 'it remembers the leader that clients were told of')
  t.equal(advances, 1, 'listeners hear of it')
  t.match(
    broker.events.filter(({ event }) => event === 'replica.faulted'),
    whole([{ level: 'error', replica: 't-0' }]),
  )

  broker.fault = () => undefined
  t.throws(() => replica.propose(batchOf('more')), { code: 'KAFKA_STORAGE_ERROR' })
  await t.rejects(replica.whenReady(), { code: 'KAFKA_STORAGE_ERROR' })
  await broker.clock.advance(1000)
  t.equal(failures, 1)

  broker.losePower()
  const again = await broker.open()
  await broker.clock.advance(0)
  t.same(await valuesOf(again), ['safe'], 'after a restart it serves what it had acknowledged')
})

t.test('a full disk: the batch waits, and is committed when there is room', async (t) => {
  const broker = new Broker()
  const replica = await broker.open()
  await broker.clock.advance(0)
  broker.fault = ({ kind }) => (kind === 'write' ? { code: 'ENOSPC', written: 10 } : undefined)
  const fates: string[] = []
  propose(replica, fates, 'a')
  await broker.clock.advance(5000)
  t.same(fates, [])
  t.equal(replica.fault, null)
  broker.fault = () => undefined
  await broker.clock.advance(1000)
  t.same(fates, ['a committed'])
})

t.test('closing finishes what was begun, and refuses the rest', async (t) => {
  const broker = new Broker()
  const replica = await broker.open()
  await broker.clock.advance(0)
  const fates: string[] = []
  propose(replica, fates, 'a')
  const closed = replica.close()
  t.throws(() => replica.propose(batchOf('b')), { code: 'NOT_LEADER_OR_FOLLOWER' })
  await Promise.all([closed, replica.close(), broker.clock.advance(0)])
  t.same(fates, ['a committed'])
  t.equal(replica.isReady, false)
  await t.rejects(replica.whenReady(), { code: 'NOT_LEADER_OR_FOLLOWER' })
  await t.rejects(replica.advanceLogStart(1), { code: 'NOT_LEADER_OR_FOLLOWER' })

  const alone = await broker.open('t-1', [1, 2, 3])
  const ready = t.rejects(alone.whenReady(), { code: 'NOT_LEADER_OR_FOLLOWER' }, 'it will never be')
  await Promise.all([broker.host.close(), broker.clock.advance(0)])
  await ready
  t.equal(broker.clock.pendingTimers, 0)
})

t.test('listeners hear of a turn once', async (t) => {
  const broker = new Broker()
  const replica = await broker.open()
  const heard: number[] = []
  const unsubscribe = replica.onChange(({ highWatermark }) => heard.push(highWatermark))
  await broker.clock.advance(0)
  t.same(heard, [0], 'it leads')
  for (const value of ['a', 'b', 'c']) propose(replica, [], value)
  await broker.clock.advance(0)
  t.same(heard, [0, 3])
  unsubscribe()
  propose(replica, [], 'd')
  await broker.clock.advance(0)
  t.same(heard, [0, 3])
})
