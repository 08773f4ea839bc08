/** Tests that a replica resumes pending work, such as advancing its log start, even if its Raft group is idle. */
import t from 'tap'
import { Cluster } from './cluster.ts'
import { type Broker, type Fate, propose, valuesOf } from './fixture.ts'

async function idle(cluster = new Cluster()) {
  await cluster.open()
  const leader = await cluster.leader()
  for (let round = 0; round < 60; round++) propose(leader, [], `value ${round} ${'.'.repeat(60)}`)
  await cluster.clock.advance(1000)
  const id = cluster.idOf(leader)
  return { cluster, leader, id, other: (id % 3) + 1 }
}

function fill(broker: Broker): void {
  broker.fault = ({ kind, path }) =>
    kind === 'write' && path.endsWith('.log') ? { code: 'ENOSPC', written: 0 } : undefined
}

t.test('a follower that was given an image carries out a later advance of the log start', async (t) => {
  const { cluster, leader, other } = await idle()
  cluster.isolate(other)
  for (let round = 0; round < 40; round++) propose(leader, [], `more ${round} ${'.'.repeat(60)}`)
  await cluster.clock.advance(50)
  await Promise.all([leader.advanceLogStart(80), cluster.clock.advance(50)])
  cluster.heal()
  await cluster.clock.advance(1000)
  t.ok(cluster.brokers[other - 1]?.events.some(({ event }) => event === 'replica.installed'))
  await Promise.all([leader.advanceLogStart(95), cluster.clock.advance(200)])
  t.same([cluster.member(other).log.start, cluster.member(other).highWatermark], [95, 100])
})

t.test('a stalled leader that is deposed never serves the batch that it could not write', async (t) => {
  const { cluster, leader, id } = await idle()
  const broker = cluster.brokers[id - 1] as Broker
  const fates: Fate[] = []
  fill(broker)
  cluster.isolate(id)
  propose(leader, fates, 'lost')
  await cluster.clock.advance(10)
  t.not(leader.log.writeStall, null)
  propose(await cluster.leader([id]), fates, 'kept')
  cluster.heal()
  await cluster.clock.advance(2000)
  t.notOk((await valuesOf(leader)).includes('lost'))
  broker.fault = () => undefined
  await cluster.clock.advance(2000)
  t.equal(leader.log.writeStall, null)
  t.same((await valuesOf(leader)).slice(60), ['kept'])
  t.notOk(fates.includes('lost committed'))
})

t.test('a stalled follower replaces its log by an image, and catches up when it has space', async (t) => {
  const { cluster, leader, other } = await idle()
  const broker = cluster.brokers[other - 1] as Broker
  fill(broker)
  for (let round = 0; round < 40; round++) {
    propose(leader, [], `more ${round} ${'.'.repeat(60)}`)
    await cluster.clock.advance(5)
  }
  await Promise.all([leader.advanceLogStart(90), cluster.clock.advance(2000)])
  broker.fault = () => undefined
  await cluster.clock.advance(3000)
  t.same(await valuesOf(cluster.member(other)), await valuesOf(leader))
  t.equal(cluster.member(other).log.writeStall, null)
})

t.test('followers learn of the last commit although its notification was suppressed', async (t) => {
  const { cluster, leader } = await idle(new Cluster(3, { limitsCommitNotifications: true }))
  for (let round = 0; round < 5; round++) {
    propose(leader, [], 'late')
    await cluster.clock.advance(1)
  }
  await cluster.clock.advance(100)
  t.same(
    cluster.members.map(({ highWatermark }) => highWatermark),
    [65, 65, 65],
  )
})

t.test('a record in a quiet group takes one append and one heartbeat for each follower', async (t) => {
  for (const hasMachine of [false, true]) {
    const cluster = new Cluster(3, { limitsCommitNotifications: true })
    cluster.hasMachine = hasMachine
    const { leader } = await idle(cluster)
    cluster.sent.clear()
    propose(leader, [], 'alone')
    await cluster.clock.advance(1000)
    t.same(Object.fromEntries(cluster.sent), {
      appendRequest: 2,
      appendReply: 2,
      heartbeatRequest: 2,
      heartbeatReply: 2,
    })
    t.same(
      cluster.members.map(({ highWatermark }) => highWatermark),
      [61, 61, 61],
    )
  }
})

t.test('a quiescent leader hands over when its broker runs out of space', async (t) => {
  const { cluster, leader, id } = await idle()
  for (const { host } of cluster.brokers) host.setOutOfSpace(id, true)
  await cluster.clock.advance(100)
  t.equal(leader.role, 'follower')
  t.ok(cluster.members.some(({ isReady }) => isReady))
})
