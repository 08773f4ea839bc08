/** A replica sends a vote or a vote request only after its hard state is durable. */
import t from 'tap'
import { diskFault } from '../../src/base/errors.ts'
import { Cluster } from './cluster.ts'
import { type Broker, propose, valuesOf } from './fixture.ts'

t.test('a vote is on disk before it leaves: a crash in between elects nobody twice (R-07)', async (t) => {
  const cluster = new Cluster()
  await cluster.open()
  const leader = await cluster.leader()
  const hardStates = cluster.brokers.map(({ disk }) => disk.mount().stat('/data/t-0/vote')?.size)
  t.same(hardStates, [1024, 1024, 1024])
  for (const broker of cluster.brokers) {
    broker.losePower(7)
    await cluster.start(broker.id)
    t.ok(cluster.member(broker.id).epoch >= leader.epoch, 'the epoch is not forgotten')
  }
})

t.test('no candidacy and no vote leaves before its hard state is on disk (R-07)', async (t) => {
  const cluster = new Cluster()
  const held: (() => void)[] = []
  for (const broker of cluster.brokers) {
    broker.device = ({ kind, path }) =>
      kind === 'sync' && path.includes('/vote')
        ? new Promise((resolve) => held.push(resolve))
        : Promise.resolve()
  }
  await cluster.open()
  await cluster.clock.advance(2000)
  t.ok((cluster.sent.get('pre-voteReply') ?? 0) > 0, 'pre-votes promise nothing')
  t.equal(cluster.sent.get('voteRequest'), undefined)
  t.equal(cluster.sent.get('voteReply'), undefined)
  for (const broker of cluster.brokers) broker.device = () => Promise.resolve()
  for (const resolve of held.splice(0)) resolve()
  t.ok((await cluster.leader()).epoch > 0)
})

/**
 * Two ways to make a broker fail to save its Raft hard state: when it writes the file, or when it adds the file to its
 * list of required files. `codeOf` returns the error code to fail with, or null for no failure.
 */
const failures: Record<string, (broker: Broker, codeOf: () => string | null) => void> = {
  written(broker, codeOf) {
    broker.fault = ({ kind, path }) => {
      const code = codeOf()
      return code !== null && kind === 'write' && path.includes('/vote') ? { code } : undefined
    }
  },
  'recorded as required'(broker, codeOf) {
    broker.requiredFiles = {
      has: (file) => file !== 'vote',
      async add() {
        const code = codeOf()
        if (code !== null) throw diskFault('write the inventory', Object.assign(new Error(code), { code }))
      },
    }
  },
}

for (const [step, fail] of Object.entries(failures)) {
  t.test(`a hard state that cannot be ${step} is retried on a full disk, and never after EIO`, async (t) => {
    for (const code of ['ENOSPC', 'EIO']) {
      const cluster = new Cluster(2)
      let isFailing = true
      for (const broker of cluster.brokers) fail(broker, () => (isFailing ? code : null))
      await cluster.open()
      await cluster.clock.advance(2000)
      t.equal(cluster.sent.get('voteRequest'), undefined)
      isFailing = false
      await cluster.clock.advance(2000)
      t.equal(cluster.sent.has('voteRequest'), code === 'ENOSPC', code)
      t.equal(cluster.members.filter(({ isReady }) => isReady).length, code === 'ENOSPC' ? 1 : 0)
    }
  })
}

t.test('a bounded number of replies wait for a hard state, and the follower then catches up', async (t) => {
  const cluster = new Cluster()
  for (const id of [1, 2]) await cluster.start(id)
  const leader = await cluster.leader()
  const broker = cluster.brokers[2] as Broker
  broker.fault = ({ kind, path }) =>
    kind === 'write' && path.includes('/vote') ? { code: 'ENOSPC' } : undefined
  const follower = await cluster.start(3)
  await cluster.clock.advance(60_000)
  broker.fault = () => undefined
  cluster.sent.clear()
  await cluster.clock.advance(600)
  const sent = [...cluster.sent.values()].reduce((sum, count) => sum + count, 0)
  t.ok(sent < 400, `${sent} messages`)
  propose(leader, [], 'value')
  await cluster.clock.advance(500)
  t.same(await valuesOf(follower), ['value'])
})
