/** The voters of a quorum change while it serves. */
import t from 'tap'
import { Cluster } from './cluster.ts'
import { propose, valuesOf } from './fixture.ts'

/** Three voters, and a fourth broker that has a replica and is no voter. */
async function fourBrokers(): Promise<Cluster> {
  const cluster = new Cluster(4)
  cluster.voters = [1, 2, 3]
  await cluster.open()
  return cluster
}

/** Lets time pass; returns whether the change has completed by then. */
async function isDone(cluster: Cluster, change: Promise<void>, withinMs: number): Promise<boolean> {
  let done = false
  change.then(
    () => {
      done = true
    },
    () => {},
  )
  await cluster.clock.advance(withinMs)
  return done
}

t.test('a voter is replaced under load: nothing waits for long, nothing is lost (R-31)', async (t) => {
  const cluster = await fourBrokers()
  const leader = await cluster.leader()
  const fates: string[] = []
  const count = 40
  const changed = leader.changeVoters([1, 2, 4], 0)
  t.rejects(leader.changeVoters([1, 2], 0), { code: 'REASSIGNMENT_IN_PROGRESS' })
  for (let round = 0; round < count; round++) {
    propose(leader, fates, `v${round}`)
    await cluster.clock.advance(3)
  }
  await changed
  await cluster.clock.advance(50)
  t.equal(fates.filter((fate) => fate.endsWith(' committed')).length, count)
  t.same(leader.voters, [1, 2, 4])
  t.same(cluster.member(4).voters, [1, 2, 4])
  t.same(await valuesOf(cluster.member(4)), await valuesOf(leader))

  // Without broker 2, the new voter 4 is needed for a majority. The removed voter 3 does not count.
  cluster.isolate(2)
  propose(leader, fates, 'with 4')
  await cluster.clock.advance(50)
  t.equal(fates.at(-1), 'with 4 committed')
  await cluster.clock.advance(2000)
  t.equal(cluster.member(3).role, 'follower', 'who left does not campaign')
  t.equal(leader.role, 'leader')
})

t.test('a leader that is not to vote any more hands over', async (t) => {
  const cluster = await fourBrokers()
  const leader = await cluster.leader()
  t.equal(cluster.idOf(leader), 1)
  const changed = leader.changeVoters([2, 3, 4], 0)
  await cluster.clock.advance(100)
  await changed
  const next = await cluster.leader()
  t.not(next, leader)
  t.same(next.voters, [2, 3, 4])
  t.equal(leader.role, 'follower')
  const fates: string[] = []
  propose(next, fates, 'a')
  await cluster.clock.advance(50)
  t.same(fates, ['a committed'])
})

t.test('a change that cannot go on is given up; one whose leader goes is refused', async (t) => {
  const cluster = await fourBrokers()
  const leader = await cluster.leader()
  await t.rejects(leader.changeVoters([], 0), { code: 'INVALID_REPLICA_ASSIGNMENT' })
  await t.rejects(leader.changeVoters([1, 1], 0), { code: 'INVALID_REPLICA_ASSIGNMENT' })
  await t.rejects(cluster.member(2).changeVoters([1, 2], 0), { code: 'NOT_LEADER_OR_FOLLOWER' })
  await leader.changeVoters([3, 2, 1], 0)
  cluster.isolate(4)
  const hopeless = t.rejects(leader.changeVoters([1, 2, 4], 0), { code: 'NO_REASSIGNMENT_IN_PROGRESS' })
  await cluster.clock.advance(500)
  t.same(leader.observers, [4])
  leader.cancelVoterChange()
  await cluster.clock.advance(20)
  await hopeless
  t.same(leader.voters, [1, 2, 3])
  const cut = t.rejects(leader.changeVoters([1, 2, 4], 0), { code: 'REQUEST_TIMED_OUT' })
  cluster.isolate(1)
  await cluster.clock.advance(600)
  await cut
})

t.test('a change to voters who are not there waits, and nobody else does', async (t) => {
  const cluster = new Cluster()
  await cluster.open()
  const leader = await cluster.leader()
  const fates: string[] = []
  propose(leader, fates, 'before')
  await cluster.clock.advance(50)
  cluster.isolate(3)
  await cluster.clock.advance(500)
  const changed = leader.changeVoters([3], 0)
  await cluster.clock.advance(500)
  propose(leader, fates, 'meanwhile')
  await cluster.clock.advance(50)
  t.same(fates, ['before committed', 'meanwhile committed'])
  t.same(leader.voters, [1, 2, 3])
  cluster.heal()
  await Promise.all([changed, cluster.clock.advance(1000)])
  const last = await cluster.leader()
  t.equal(cluster.idOf(last), 3)
  t.same(last.voters, [3])
  t.same(await valuesOf(last), ['before', 'meanwhile'])
})

t.test('a single voter becomes one of three, and one of three the only one', async (t) => {
  const cluster = new Cluster()
  cluster.voters = [1]
  await cluster.open()
  const first = await cluster.leader()
  const fates: string[] = []
  propose(first, fates, 'alone')
  await cluster.clock.advance(10)
  const grown = first.changeVoters([1, 2, 3], 0)
  await cluster.clock.advance(200)
  await grown
  propose(first, fates, 'together')
  await cluster.clock.advance(50)
  cluster.brokers[0]?.losePower(1)
  const second = await cluster.leader([1])
  t.same(await valuesOf(second), ['alone', 'together'])
  t.ok(second.epoch > first.epoch, 'although it never wrote a hard state as long as it was alone')
  await cluster.start(1)
  await cluster.clock.advance(300)
  const shrunk = second.changeVoters([cluster.idOf(second)], 0)
  await cluster.clock.advance(200)
  await shrunk
  for (const id of cluster.ids) cluster.isolate(id)
  propose(second, fates, 'alone again')
  await cluster.clock.advance(1000)
  t.same(fates, ['alone committed', 'together committed', 'alone again committed'])
})

t.test('an observer has it all and counts for nothing', async (t) => {
  const cluster = await fourBrokers()
  const leader = await cluster.leader()
  leader.observe([4])
  const fates: string[] = []
  propose(leader, fates, 'a')
  await cluster.clock.advance(100)
  t.same(await valuesOf(cluster.member(4)), ['a'])
  cluster.isolate(2)
  cluster.isolate(3)
  propose(leader, fates, 'b')
  await cluster.clock.advance(100)
  t.same(fates, ['a committed'])
})

t.test('voters survive restarts, and a trimmed log', async (t) => {
  const cluster = await fourBrokers()
  const leader = await cluster.leader()
  const changed = leader.changeVoters([1, 2, 4], 0)
  await cluster.clock.advance(100)
  await changed
  for (let round = 0; round < 60; round++) propose(leader, [], `value ${round} ${'.'.repeat(60)}`)
  await cluster.clock.advance(50)
  await Promise.all([leader.advanceLogStart(50), cluster.clock.advance(50)])
  for (const broker of cluster.brokers) broker.losePower(broker.id)
  await cluster.open()
  const next = await cluster.leader()
  t.same(next.voters, [1, 2, 4])
  t.equal(next.log.start, 50)
})

t.test(
  'a single voter that has been idle gives its place to newcomers whose replicas open late',
  async (t) => {
    const cluster = new Cluster(3)
    cluster.voters = [1]
    await cluster.start(1)
    const leader = await cluster.leader()
    await cluster.clock.advance(5_000)
    const changed = leader.changeVoters([2, 3], 0)
    await cluster.clock.advance(3000)
    await cluster.start(2)
    await cluster.start(3)
    t.ok(await isDone(cluster, changed, 1000))
    t.same((await cluster.leader([1])).voters, [2, 3])
  },
)

t.test('an observer that has everything becomes a voter of an idle quorum', async (t) => {
  const cluster = new Cluster(4)
  cluster.voters = [1, 2, 3]
  await cluster.open()
  const leader = await cluster.leader()
  leader.observe([4])
  await cluster.clock.advance(5_000)
  t.ok(await isDone(cluster, leader.changeVoters([1, 2, 4], 0), 1000))
  t.same(leader.voters, [1, 2, 4])
})
