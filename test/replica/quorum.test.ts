/** A quorum of three: replication, crashes and failed disks. */
import t from 'tap'
import type { QuorumMember } from '../../src/replica/quorum-member.ts'
import { Cluster } from './cluster.ts'
import { type Broker, propose, valuesOf } from './fixture.ts'

t.test('three elect a leader, replicate, and hold the same bytes', async (t) => {
  const cluster = new Cluster()
  await cluster.open()
  const leader = await cluster.leader()
  const fates: string[] = []
  for (const value of ['a', 'b', 'c']) propose(leader, fates, value, `${value}2`)
  await cluster.clock.advance(100)
  t.same(fates, ['a committed', 'b committed', 'c committed'])
  const id = cluster.idOf(leader)
  for (const member of cluster.members) {
    t.equal(member.highWatermark, 6)
    t.equal(member.leaderId, id)
    t.equal(member.epoch, leader.epoch)
    t.same(await valuesOf(member), ['a', 'a2', 'b', 'b2', 'c', 'c2'])
  }
  const bytes = cluster.brokers.map(({ disk }) =>
    disk.bytesOf(`/data/t-0/${'0'.repeat(20)}.log`).toString('hex'),
  )
  t.equal(new Set(bytes).size, 1)
  t.throws(() => cluster.members.find((member) => member !== leader)?.propose(Buffer.alloc(61)))
})

t.test('an acknowledged batch survives its leader; the others go on without it', async (t) => {
  const cluster = new Cluster()
  await cluster.open()
  const first = await cluster.leader()
  const id = cluster.idOf(first)
  const fates: string[] = []
  propose(first, fates, 'kept')
  await cluster.clock.advance(50)
  t.same(fates, ['kept committed'])

  cluster.isolate(id)
  propose(first, fates, 'alone')
  await cluster.clock.advance(100)
  const second = await cluster.leader([id])
  t.ok(second.epoch > first.epoch)
  propose(second, fates, 'goes on')
  await cluster.clock.advance(300)
  t.not(first.role, 'leader', 'who hears nobody stops leading (R-05)')
  t.same(fates.toSorted(), ['alone REQUEST_TIMED_OUT', 'goes on committed', 'kept committed'])

  cluster.heal()
  await cluster.clock.advance(500)
  for (const member of cluster.members) t.same(await valuesOf(member), ['kept', 'goes on'])
  t.equal(first.epoch, second.epoch)
})

t.test('who leads is not ready in the middle of the turn that makes it so (R-08)', async (t) => {
  const cluster = new Cluster()
  await cluster.open()
  const first = await cluster.leader()
  // The others hold the batch, and do not learn that it is committed.
  first.onChange(() => {
    if (first.highWatermark === 1) cluster.isolate(cluster.idOf(first))
  })
  const early: number[] = []
  for (const { id, host } of cluster.brokers) {
    const receive = host.receive.bind(host)
    host.receive = (from, message) => {
      const isHere = receive(from, message)
      const { isReady, highWatermark } = cluster.member(id)
      if (isReady && highWatermark < 1 && first.highWatermark === 1) early.push(id)
      return isHere
    }
  }
  propose(first, [], 'told by the first')
  await cluster.clock.advance(50)
  t.equal(first.highWatermark, 1)
  const second = await cluster.leader([cluster.idOf(first)])
  t.equal(second.highWatermark, 1)
  t.same(early, [], 'nobody would have been answered with less')
})

t.test('all lose power at once: what was acknowledged is there (R-14, T-16)', async (t) => {
  const cluster = new Cluster()
  await cluster.open()
  const leader = await cluster.leader()
  const fates: string[] = []
  for (let round = 0; round < 20; round++) {
    propose(leader, fates, `v${round}`)
    await cluster.clock.advance(round % 3)
  }
  await cluster.clock.advance(20)
  propose(leader, fates, 'perhaps')
  for (const broker of cluster.brokers) broker.losePower(broker.id)
  await cluster.open()
  const next = await cluster.leader()
  await cluster.clock.advance(100)
  const committed = fates.filter((fate) => fate.endsWith(' committed')).map((fate) => fate.split(' ')[0])
  t.equal(committed.length, 20)
  for (const member of cluster.members) {
    const values = await valuesOf(member)
    t.same(values.slice(0, 20), committed)
    t.ok(values.length <= 21)
  }
  t.ok(next.epoch > leader.epoch)
})

t.test(
  'written counts as durable: what a majority lost with its power is cut where it is left, and all go on',
  async (t) => {
    const cluster = new Cluster()
    cluster.settings = { flushMessages: Infinity, flushMs: Infinity }
    await cluster.open()
    const leader = await cluster.leader()
    const fates: string[] = []
    propose(leader, fates, 'before')
    await cluster.clock.advance(50)
    for (const { log } of cluster.members) await log.sync()
    const last = cluster.ids.find((id) => id !== cluster.idOf(leader)) ?? 0
    cluster.isolate(last)
    for (let round = 0; round < 5; round++) propose(leader, fates, `v${round}`)
    await cluster.clock.advance(50)
    t.equal(fates.length, 6, 'acknowledged by two')
    // One of these two loses the batches in a power failure, and forms a majority with the
    // member that never had them.
    const loser = cluster.ids.find((id) => id !== last && id !== cluster.idOf(leader)) ?? 0
    cluster.brokers[loser - 1]?.losePower(3)
    cluster.heal()
    cluster.isolate(cluster.idOf(leader))
    await cluster.start(loser)
    await cluster.clock.advance(5000)
    const next = [last, loser].map((id) => cluster.member(id)).find(({ isReady }) => isReady)
    if (next === undefined) throw new Error('two of three elect one')
    propose(next, fates, 'after')
    await cluster.clock.advance(50)
    cluster.heal()
    await cluster.clock.advance(5000)
    const values = await valuesOf(next)
    t.ok(values.includes('after'))
    for (const member of cluster.members) t.same(await valuesOf(member), values)
  },
)

t.test('a member that was away catches up, in appends of bounded size', async (t) => {
  const cluster = new Cluster()
  await cluster.open()
  const leader = await cluster.leader()
  const away = cluster.ids.find((id) => id !== cluster.idOf(leader)) ?? 0
  cluster.brokers[away - 1]?.kill()
  const fates: string[] = []
  for (let round = 0; round < 100; round++) {
    propose(leader, fates, `value ${round} ${'.'.repeat(100)}`)
    await cluster.clock.advance(1)
  }
  await cluster.clock.advance(20)
  t.equal(fates.length, 100)
  const back = await cluster.start(away)
  await cluster.clock.advance(400)
  t.equal(back.highWatermark, 100)
  t.same(await valuesOf(back), await valuesOf(leader))
  t.equal(cluster.idOf(await cluster.leader()), cluster.idOf(leader), 'and nobody had to be elected for it')
})

t.test(
  'who begins anew and lacks nothing hears what is committed, also when no connection broke',
  async (t) => {
    const cluster = new Cluster()
    await cluster.open()
    const leader = await cluster.leader()
    propose(leader, [], 'a')
    await cluster.clock.advance(2000)
    const id = cluster.ids.find((one) => one !== cluster.idOf(leader)) ?? 0
    for (let seed = 1; seed < 6; seed++) {
      cluster.brokers[id - 1]?.losePower(seed)
      const back = await cluster.start(id)
      await cluster.clock.advance(1000)
      t.equal(back.highWatermark, 1)
      t.equal(cluster.idOf(await cluster.leader()), cluster.idOf(leader))
    }
  },
)

t.test(
  'a disk that fails on the leader: another takes over, nothing acknowledged is lost (R-15)',
  async (t) => {
    const cluster = new Cluster()
    await cluster.open()
    const leader = await cluster.leader()
    const id = cluster.idOf(leader)
    const fates: string[] = []
    propose(leader, fates, 'a')
    await cluster.clock.advance(50)
    const broker = cluster.brokers[id - 1] as Broker
    broker.fault = ({ kind }) => (kind === 'sync' ? { code: 'EIO' } : undefined)
    propose(leader, fates, 'b')
    await cluster.clock.advance(50)
    t.same(fates, ['a committed', 'b KAFKA_STORAGE_ERROR'])
    const next = await cluster.leader([id])
    await cluster.clock.advance(100)
    t.equal((await valuesOf(next))[0], 'a')
    t.notSame(cluster.idOf(next), id)
  },
)

t.test('what arrives damaged is dropped, said, and sent again', async (t) => {
  const cluster = new Cluster()
  await cluster.open()
  const leader = await cluster.leader()
  await cluster.clock.advance(50)
  const follower = cluster.members.find((member) => member !== leader) as QuorumMember
  const { epoch, log } = leader
  const bytes = Buffer.alloc(61, 1)
  follower.receive(cluster.idOf(leader), {
    type: 'appendRequest',
    epoch,
    from: log.endPosition,
    fromEpoch: epoch,
    epochRanges: [{ epoch, until: log.endPosition + 1 }],
    entries: { controlEntries: [], batches: [bytes] },
    highWatermark: 0,
    attempt: 0,
  })
  const events = cluster.brokers.flatMap((broker) => broker.events)
  t.equal(events.filter(({ event }) => event === 'replica.append.damaged').length, 1)
  propose(leader, [], 'whole')
  await cluster.clock.advance(50)
  t.same(await valuesOf(follower), ['whole'])
})
