import t from 'tap'
import { BacklogWindow, claimMs } from '../../src/replica/backlog-window.ts'
import { Cluster } from './cluster.ts'
import { propose } from './fixture.ts'

function windowOf(bytes: number) {
  const clock = { nowMs: 0, monotonic: () => clock.nowMs }
  const window = new BacklogWindow(bytes, clock)
  const woken: string[] = []
  const ask = (name: string, isOpen = true) => {
    const claim = { wake: () => isOpen && woken.push(name) > 0 }
    window.acquire(claim, 10)
    return claim
  }
  return { clock, window, woken, ask }
}

t.test('claims are granted in order, except those that have left or closed', async (t) => {
  const { window, woken, ask } = windowOf(10)
  const [a, left, , b, c] = [ask('a'), ask('left'), ask('closed', false), ask('b'), ask('c')]
  t.notOk(window.acquire(b, 10), 'asking again keeps the place in the line')
  window.release(left)
  window.release(a)
  t.strictSame(woken, ['b'], 'a claim that is granted at once is not woken')
  window.resize(b, 1)
  t.ok(window.acquire(c, 10), 'a short read returns the rest')
})

t.test('a claim that is never released lapses, and its late release frees nothing', async (t) => {
  const { clock, window, woken, ask } = windowOf(10)
  const [stuck, next] = [ask('stuck'), ask('next'), ask('last')]
  clock.nowMs = claimMs
  t.ok(window.acquire(next, 10))
  window.release(stuck)
  t.strictSame(woken, [], 'the last claim still waits')
})

/** Broker 1 leads 20 partitions, and broker 3 has missed their 10 batches each. A window holds four batches. */
async function withBacklog() {
  const cluster = new Cluster(3, { appendBytesMax: 1100, inflightBytesMax: 4000 })
  const partitions = []
  for (let index = 0; index < 20; index++) {
    await cluster.open(`t-${index}`)
    partitions.push({ leader: await cluster.leader([2, 3]), follower: cluster.member(3) })
  }
  cluster.isolate(3)
  for (const { leader } of partitions) for (let i = 0; i < 10; i++) propose(leader, [], 'x'.repeat(1000))
  await cluster.clock.advance(5000)
  cluster.latencyMs = 5
  cluster.heal()
  const followers = partitions.map(({ follower }) => follower)
  const ends = () => followers.map(({ log }) => log.end)
  for (let ms = 0; ms < 10_000 && ends().every((end) => end === 0); ms++) await cluster.clock.advance(1)
  return { cluster, partitions, ends }
}

t.test('partitions share one window, take turns, and never wait for a claim to lapse', async (t) => {
  const { cluster, ends } = await withBacklog()
  await cluster.clock.advance(100)
  t.ok(ends().reduce((sum, end) => sum + end) <= 11 * 4, 'a round trip carries four batches')
  t.ok(Math.min(...ends()) > 0, 'each partition has had a turn')
  await cluster.clock.advance(claimMs / 2)
  t.strictSame(ends(), Array(20).fill(10))
})

t.test('appends that were lost unnoticed leave no claims behind that would block the window', async (t) => {
  const { cluster, ends } = await withBacklog()
  await cluster.clock.advance(60)
  cluster.isolate(3)
  await cluster.clock.advance(4.5 * claimMs)
  cluster.heal()
  await cluster.clock.advance(claimMs)
  t.strictSame(ends(), Array(20).fill(10))
})

for (const side of ['leader', 'follower'] as const)
  t.test(`a partition catches up although the ${side}s of all others have closed`, async (t) => {
    const { cluster, partitions, ends } = await withBacklog()
    const closed = Promise.all(partitions.slice(0, -1).map((one) => one[side].close()))
    await cluster.clock.advance(30 * claimMs)
    await closed
    t.equal(ends().at(-1), 10)
  })
