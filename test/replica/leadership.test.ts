/** Elections and transfers of leadership among whole members. */
import t from 'tap'
import { Refused } from '../../src/base/errors.ts'
import { Cluster } from './cluster.ts'
import { type Broker, type Fate, holdSyncs, propose } from './fixture.ts'

t.test('a new quorum has a leader after a heartbeat: the first voter', async (t) => {
  const cluster = new Cluster()
  await cluster.open()
  await cluster.clock.advance(60)
  t.equal(cluster.member(1).isReady, true)
  t.equal(cluster.member(1).epoch, 1)
})

t.test('leadership is handed over within a few messages', async (t) => {
  const cluster = new Cluster()
  await cluster.open()
  const leader = await cluster.leader()
  const to = cluster.ids.find((id) => id !== cluster.idOf(leader)) ?? 0
  const fates: string[] = []
  propose(leader, fates, 'before')
  leader.transferLeadership(to)
  t.throws(() => propose(leader, fates, 'during'), { code: 'NOT_LEADER_OR_FOLLOWER' })
  await cluster.clock.advance(20)
  t.equal(cluster.member(to).isReady, true)
  propose(cluster.member(to), fates, 'after')
  await cluster.clock.advance(20)
  t.same(fates, ['before committed', 'after committed'])
})

t.test('a full leader whose transfer has timed out leaves within a few election timeouts', async (t) => {
  const cluster = new Cluster(3, { electionTimeoutMs: 100 })
  await cluster.open()
  const leader = await cluster.leader()
  await cluster.clock.advance(50)
  const [full, ...others] = cluster.brokers
  const holds = others.map(holdSyncs)
  propose(leader, [], 'before')
  full!.host.setOutOfSpace(full!.id, true)
  await cluster.clock.advance(120)
  t.ok(leader.isReady, 'the first transfer has failed')
  for (const broker of others) broker.device = () => Promise.resolve()
  for (const hold of holds) await hold.release()
  await cluster.clock.advance(200)
  t.ok(others.some(({ id }) => cluster.member(id).isReady))
})

t.test('who stood still hears the others before judging them (R-43)', async (t) => {
  const cluster = new Cluster()
  await cluster.open()
  const leader = await cluster.leader()
  await cluster.clock.advance(100)
  const { epoch } = leader
  const follower = cluster.brokers.find(({ id }) => id !== cluster.idOf(leader)) as Broker
  const votes = cluster.sent.get('pre-voteRequest')
  follower.process.pause()
  await cluster.clock.advance(1000)
  follower.process.resume()
  cluster.deliverHeld()
  await cluster.clock.advance(300)
  t.equal(cluster.sent.get('pre-voteRequest'), votes, 'it did not even ask')
  t.equal((await cluster.leader()).epoch, epoch)
})

t.test('brokers that stood still together elect nobody (R-43)', async (t) => {
  for (const isLoaded of [false, true]) {
    const cluster = new Cluster()
    await cluster.open()
    const leader = await cluster.leader()
    if (isLoaded) propose(leader, [], 'pending')
    else await cluster.clock.advance(1000)
    const { epoch } = leader
    const votes = cluster.sent.get('pre-voteRequest')
    for (let round = 0; round < 20; round++) {
      for (const { process } of cluster.brokers) process.pause()
      await cluster.clock.advance(1000)
      for (const { process } of cluster.brokers) process.resume()
      cluster.deliverHeld()
      await cluster.clock.advance(20)
    }
    t.equal((await cluster.leader()).epoch, epoch)
    t.equal(cluster.sent.get('pre-voteRequest'), votes)
  }
})

t.test('R-34: 200 transfers under load: nothing waits for long, and nothing is lost', async (t) => {
  const cluster = new Cluster()
  await cluster.open()
  await cluster.leader()
  const fates: Fate[] = []
  const gaps: number[] = []
  let transfers = 0
  for (; transfers < 200; transfers++) {
    const from = await cluster.leader()
    const fromMs = cluster.clock.monotonic()
    from.transferLeadership(1 + (cluster.idOf(from) % 3))
    const committed = (): number => fates.filter((fate) => fate.startsWith(`t${transfers} `)).length
    for (let waitedMs = 0; waitedMs < 1000 && committed() === 0; waitedMs++) {
      const leader = cluster.members.find((member) => member.isReady && member !== from)
      if (leader !== undefined) propose(leader, fates, `t${transfers}`)
      else if (from.isReady) {
        try {
          propose(from, fates, 'meanwhile')
        } catch (error) {
          if (!(error instanceof Refused)) throw error
        }
      }
      await cluster.clock.advance(1)
    }
    gaps.push(cluster.clock.monotonic() - fromMs)
  }
  gaps.sort((a, b) => a - b)
  const p99 = gaps[Math.floor(gaps.length * 0.99)] ?? Infinity
  t.ok(p99 <= 100, `p99 ${p99} ms, longest ${gaps.at(-1)} ms`)
  t.equal(Math.max(...cluster.members.map(({ epoch }) => epoch)), transfers + 1, 'each at the first attempt')
})

t.test('R-43: a leader that stood still for five timeouts is replaced once, and follows', async (t) => {
  const cluster = new Cluster()
  await cluster.open()
  const leader = await cluster.leader()
  const id = cluster.idOf(leader)
  await cluster.clock.advance(300)
  const before = leader.epoch
  cluster.brokers[id - 1]?.process.pause()
  await cluster.clock.advance(1000)
  cluster.brokers[id - 1]?.process.resume()
  cluster.deliverHeld()
  await cluster.clock.advance(1000)
  const next = await cluster.leader()
  t.not(next, leader)
  t.equal(next.epoch, before + 1)
  t.equal(leader.leaderId, cluster.idOf(next))
})

t.test('R-01, R-04: who was away, or let go and does not know it, deposes nobody', async (t) => {
  const cluster = new Cluster()
  await cluster.open()
  const leader = await cluster.leader()
  const id = cluster.idOf(leader)
  const other = 1 + (id % 3)
  const { epoch } = leader
  cluster.isolate(other)
  await cluster.clock.advance(60_000)
  cluster.heal()
  await cluster.clock.advance(2000)
  t.equal(await cluster.leader(), leader)
  t.same(
    cluster.members.map((member) => member.epoch),
    [epoch, epoch, epoch],
    'it asked for a minute, and no epoch has changed',
  )

  cluster.isolate(other)
  const change = leader.changeVoters(
    cluster.ids.filter((one) => one !== other),
    0,
  )
  await cluster.clock.advance(500)
  await change
  cluster.heal()
  const before = cluster.sent.get('pre-voteRequest') ?? 0
  await cluster.clock.advance(60_000)
  t.ok((cluster.sent.get('pre-voteRequest') ?? 0) > before + 100, 'it goes on asking')
  t.same([leader.role, leader.epoch], ['leader', epoch])
})
