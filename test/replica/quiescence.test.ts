// @slow
/** An idle quorum sends no messages, and still notices every failure that a busy one does. */
import t from 'tap'
import type { QuorumMember } from '../../src/replica/quorum-member.ts'
import { Cluster } from './cluster.ts'
import { type Fate, propose } from './fixture.ts'

const quorums = 20

/** Opens many quorums; each has a leader, and all are quiescent. */
async function quiet(cluster: Cluster): Promise<QuorumMember[][]> {
  const all: QuorumMember[][] = []
  for (let index = 0; index < quorums; index++) {
    const members: QuorumMember[] = []
    // Every broker leads some of the quorums.
    const first = index % 3
    cluster.voters = [1, 2, 3].map((_, at) => ((first + at) % 3) + 1)
    for (const id of [1, 2, 3]) members.push(await cluster.start(id, `t-${index}`))
    all.push(members)
  }
  await cluster.clock.advance(1000)
  for (const members of all) if (!members.some(({ isReady }) => isReady)) throw new Error('all have leaders')
  return all
}

const leaderOf = (members: readonly QuorumMember[]): QuorumMember => {
  const leader = members.find(({ isReady }) => isReady)
  if (leader === undefined) throw new Error('it has a leader')
  return leader
}
const epochsOf = (all: readonly QuorumMember[][]): number[] =>
  all.flatMap((members) => members.map(({ epoch }) => epoch))

t.test('quorums that wake at different times share the frames of their heartbeats', async (t) => {
  const cluster = new Cluster(3, { tickMs: 50, heartbeatMs: 150, electionTimeoutMs: 1500 })
  const leaders = (await quiet(cluster)).filter((_, at) => at % 3 === 0).map(leaderOf)
  await cluster.clock.advance(5000)
  const { frames } = cluster
  const records = 60
  for (let count = 0; count < records; count++) {
    propose(leaders[count % leaders.length] as QuorumMember, [], 'a')
    await cluster.clock.advance(50)
  }
  // Each follower exchanges an append, its reply and a commit notification for a record, and two frames for a round.
  const rounds = (cluster.frames - frames - 6 * records) / 4
  t.equal(rounds, records / 3)
})

t.test(
  'records do not make the host search its members for neighbors, but a new observer does',
  async (t) => {
    const cluster = new Cluster()
    const leader = leaderOf((await quiet(cluster))[0] ?? [])
    const neighbors = () => cluster.brokers[0]?.host.neighbors()
    const before = neighbors()
    propose(leader, [], 'a')
    await cluster.clock.advance(1000)
    t.equal(neighbors(), before)
    cluster.cut(1, 4)
    for (const observers of [[4], []]) {
      leader.observe(observers)
      await cluster.clock.advance(1)
      t.same(neighbors(), new Set([2, 3, ...observers]))
    }
  },
)

t.test('the slower follower stays in sync when a batch ends a long rest', async (t) => {
  const cluster = new Cluster()
  const leader = leaderOf((await quiet(cluster))[0] ?? [])
  await cluster.clock.advance(5000)
  cluster.isolate(3)
  propose(leader, [], 'a')
  await cluster.clock.advance(5)
  t.equal(leader.highWatermark, 1)
  t.same(leader.inSync, [1, 2, 3])
})

t.test(
  'two minutes in which nothing happens: only broker heartbeats are sent, and nobody is elected',
  async (t) => {
    const cluster = new Cluster()
    const all = await quiet(cluster)
    const epochs = epochsOf(all)
    const { frames, brokerHeartbeats } = cluster
    await cluster.clock.advance(60_000)
    t.equal(cluster.frames - frames, 0, 'no heartbeat of any quorum')
    t.ok(
      cluster.brokerHeartbeats - brokerHeartbeats <= 6 * (60_000 / 30 + 1),
      `${cluster.brokerHeartbeats - brokerHeartbeats} heartbeats`,
    )
    await cluster.clock.advance(60_000)
    t.same(epochsOf(all), epochs)
    for (const members of all) {
      t.same(leaderOf(members).inSync.toSorted(), [1, 2, 3], 'all are in sync')
      t.equal(leaderOf(members).replicationStatus().length, 3)
    }

    // A batch wakes the quorum, which becomes quiescent again.
    const fates: Fate[] = []
    for (const members of all) propose(leaderOf(members), fates, 'a')
    await cluster.clock.advance(5)
    t.equal(fates.filter((fate) => fate === 'a committed').length, quorums)
    await cluster.clock.advance(200)
    for (const members of all) for (const { highWatermark } of members) t.equal(highWatermark, 1)
    const after = cluster.frames
    await cluster.clock.advance(10_000)
    t.equal(cluster.frames, after)
    t.same(epochsOf(all), epochs, 'silence is not taken for a lost majority')
  },
)

t.test('a broker dies: all that it led has another leader in time, and the rest goes on', async (t) => {
  const cluster = new Cluster()
  const all = await quiet(cluster)
  const led = all.filter((members) => members[0]?.isReady === true)
  const others = all.filter((members) => members[0]?.isReady !== true)
  t.ok(led.length >= 5 && others.length >= 10)
  const epochs = epochsOf(others)
  cluster.brokers[0]?.kill()
  let waitedMs = 0
  for (; !led.every((members) => members.slice(1).some(({ isReady }) => isReady)); waitedMs += 10) {
    if (waitedMs > 2000) t.fail('not in time')
    await cluster.clock.advance(10)
  }
  t.ok(waitedMs >= 150 && waitedMs <= 700, `${waitedMs} ms`)
  await cluster.clock.advance(2000)
  t.same(epochsOf(others), epochs, 'with two of three alive nobody is elected anew')
  const heartbeats = cluster.sent.get('heartbeatRequest') ?? 0
  await cluster.clock.advance(1000)
  const sent = (cluster.sent.get('heartbeatRequest') ?? 0) - heartbeats
  t.ok(
    sent >= quorums && sent <= 11 * quorums,
    `who is missing is looked for now and then: ${sent} heartbeats`,
  )

  for (const [index, members] of all.entries()) {
    const first = index % 3
    cluster.voters = [1, 2, 3].map((_, at) => ((first + at) % 3) + 1)
    members[0] = await cluster.start(1, `t-${index}`)
  }
  const fates: Fate[] = []
  for (const members of all) propose(leaderOf(members), fates, 'a')
  await cluster.clock.advance(150)
  for (const members of all) t.equal(members[0]?.log.end, 1, 'who is back is looked after at once')
})

t.test(
  'a leader that is cut off gives up; its quorums go on without it, and it follows when it is back',
  async (t) => {
    const cluster = new Cluster()
    const all = await quiet(cluster)
    cluster.isolate(2)
    await cluster.clock.advance(700)
    for (const members of all) {
      t.not(members[1]?.role, 'leader', 'within an election timeout and a little more (R-05)')
      t.not(leaderOf(members), members[1])
    }
    const epochs = all.map((members) => leaderOf(members).epoch)
    cluster.heal()
    await cluster.clock.advance(500)
    t.same(
      all.map((members) => leaderOf(members).epoch),
      epochs,
      'nobody is disturbed by who was away (R-01)',
    )
    for (const members of all) for (const { leaderId } of members) t.not(leaderId, -1)
  },
)

t.test('half of a way is none: who hears and is not heard (R-06)', async (t) => {
  for (const [from, to] of [
    [1, 2],
    [2, 1],
    [3, 1],
  ] as const) {
    const cluster = new Cluster()
    const all = await quiet(cluster)
    cluster.cut(from, to)
    await cluster.clock.advance(3000)
    const fates: Fate[] = []
    for (const members of all) propose(leaderOf(members), fates, 'a')
    await cluster.clock.advance(100)
    t.equal(fates.filter((fate) => fate === 'a committed').length, quorums, `${from} does not reach ${to}`)
    const epochs = epochsOf(all.map((members) => [leaderOf(members)]))
    await cluster.clock.advance(3000)
    t.same(epochsOf(all.map((members) => [leaderOf(members)])), epochs, 'nobody is elected again and again')
  }
})

t.test(
  'one replica is gone and its broker lives: its quorum goes on, though broker heartbeats arrive',
  async (t) => {
    const cluster = new Cluster()
    const all = await quiet(cluster)
    const members = all[0] as QuorumMember[]
    const leader = leaderOf(members)
    const others = members.filter((member) => member !== leader)
    const epochs = epochsOf(all.slice(1))
    const closed = leader.close()
    await cluster.clock.advance(1)
    await closed
    await cluster.clock.advance(600)
    t.ok(
      others.some(({ isReady }) => isReady),
      'another leads',
    )
    t.same(epochsOf(all.slice(1)), epochs, 'all others are as they were')
    await cluster.clock.advance(500)
    const { frames } = cluster
    // A follower closes as well: the leader has no majority any more, and must notice.
    const next = others.find(({ isReady }) => isReady) as QuorumMember
    const last = others.find((member) => member !== next) as QuorumMember
    const gone = last.close()
    await cluster.clock.advance(1)
    await gone
    await cluster.clock.advance(400)
    t.not(next.role, 'leader')
    t.ok(cluster.frames > frames)
  },
)

t.test('leadership is handed over while all is quiet', async (t) => {
  const cluster = new Cluster()
  const all = await quiet(cluster)
  for (const members of all) {
    const leader = leaderOf(members)
    leader.transferLeadership(1 + ((members.indexOf(leader) + 1) % 3))
  }
  await cluster.clock.advance(300)
  for (const members of all) t.ok(leaderOf(members).isReady)
  const epochs = epochsOf(all)
  await cluster.clock.advance(5000)
  t.same(epochsOf(all), epochs)
  const { frames } = cluster
  await cluster.clock.advance(5000)
  t.equal(cluster.frames, frames, 'and it is quiet again')
})

t.test(
  'who stood still is not deposed for less than half an election timeout, and elects nobody (R-43)',
  async (t) => {
    const cluster = new Cluster()
    const all = await quiet(cluster)
    const epochs = epochsOf(all)
    for (const id of [1, 2, 3]) {
      cluster.brokers[id - 1]?.process.pause()
      await cluster.clock.advance(150)
      cluster.brokers[id - 1]?.process.resume()
      cluster.deliverHeld()
      await cluster.clock.advance(500)
    }
    t.same(epochsOf(all), epochs)
    const { frames } = cluster
    await cluster.clock.advance(5000)
    t.equal(cluster.frames, frames)
  },
)

t.test('a broker that restarts begins another session: what it said before counts no more', async (t) => {
  const cluster = new Cluster()
  const all = await quiet(cluster)
  const broker = cluster.brokers[1]
  // The restart is too fast for any timeout.
  broker?.kill()
  for (const [index, members] of all.entries()) {
    const first = index % 3
    cluster.voters = [1, 2, 3].map((_, at) => ((first + at) % 3) + 1)
    members[1] = await cluster.start(2, `t-${index}`)
  }
  await cluster.clock.advance(1000)
  const fates: Fate[] = []
  for (const members of all) propose(leaderOf(members), fates, 'a')
  await cluster.clock.advance(100)
  t.equal(fates.filter((fate) => fate === 'a committed').length, quorums)
})

t.test('broker heartbeats end between brokers that no longer lead or follow each other', async (t) => {
  const cluster = new Cluster()
  await cluster.open()
  const former = await cluster.leader()
  await cluster.clock.advance(200)
  former.transferLeadership(2)
  await cluster.clock.advance(31_000)
  const { frames, brokerHeartbeats } = cluster
  await cluster.clock.advance(3000)
  t.ok(cluster.member(2).isReady)
  t.equal(cluster.brokerHeartbeats - brokerHeartbeats, 4 * (3000 / 30), 'from and to the new leader only')
  t.equal(cluster.frames, frames, 'the quorum stays quiescent')
})

t.test('the survivors of a split vote do not wait another timeout for the dead voter', async (t) => {
  const cluster = new Cluster()
  await cluster.open()
  await cluster.leader()
  await cluster.clock.advance(200)
  cluster.brokers[0]?.kill()
  // Keep the survivors from electing, until both have given up on broker 1.
  cluster.isolate(2)
  await cluster.clock.advance(1000)
  cluster.heal()
  const { epoch } = cluster.member(2)
  for (const id of [2, 3]) cluster.member(id).campaign()
  await cluster.clock.advance(150)
  const leader = [2, 3].map((id) => cluster.member(id)).find(({ isReady }) => isReady)
  t.ok(leader !== undefined && leader.epoch >= epoch + 2, 'a later election than the split one has succeeded')
})

t.test('on a slow network they do wait, because early attempts would split again and again', async (t) => {
  const cluster = new Cluster()
  await cluster.open()
  await cluster.leader()
  await cluster.clock.advance(200)
  cluster.brokers[0]?.kill()
  cluster.isolate(2)
  await cluster.clock.advance(1000)
  cluster.heal()
  cluster.latencyMs = 75
  const { epoch } = cluster.member(2)
  for (const id of [2, 3]) cluster.member(id).campaign()
  const leader = await cluster.leader([1])
  t.ok(leader.epoch > epoch + 1, 'the first vote is split')
  t.ok(leader.epoch <= epoch + 4, `${leader.epoch - epoch} elections`)
})
