// @slow simulates an outage for eight seconds
/** A leader accepts a bounded number of uncommitted bytes. */
import t from 'tap'
import { Refused } from '../../src/base/errors.ts'
import { Cluster } from './cluster.ts'
import { Broker, batchOf, type Fate, holdSyncs, propose } from './fixture.ts'

t.test('uncommitted bytes are bounded (R-30)', async (t) => {
  const broker = new Broker()
  const replica = await broker.open('t-0', [1], { uncommittedBytesMax: 300 })
  await broker.clock.advance(0)
  const disk = holdSyncs(broker)
  const fates: string[] = []
  propose(replica, fates, 'x'.repeat(1000))
  t.throws(() => replica.propose(batchOf('y')), { code: 'NOT_ENOUGH_REPLICAS' }, 'one batch may be larger')
  await broker.clock.advance(0)
  t.throws(() => replica.propose(batchOf('y')), { code: 'NOT_ENOUGH_REPLICAS' })
  await disk.release()
  t.equal(fates.length, 1)
  for (const value of ['a', 'b', 'c']) propose(replica, fates, value)
  t.throws(() => replica.propose(batchOf('x'.repeat(200))), { code: 'NOT_ENOUGH_REPLICAS' })
  await broker.clock.advance(0)
  await disk.release()
  propose(replica, fates, 'd')
  await broker.clock.advance(0)
  await disk.release()
  t.equal(fates.length, 5)
})

t.test(
  'R-30: the majority is away for ten minutes: what is taken is bounded, nothing is acknowledged',
  async (t) => {
    const cluster = new Cluster()
    cluster.settings = { uncommittedBytesMax: 20_000 }
    await cluster.open()
    const leader = await cluster.leader()
    const { end } = leader.log
    cluster.isolate(cluster.idOf(leader))
    const refusals = new Map<string, number>()
    const fates: Fate[] = []
    let taken = 0
    for (let step = 0; step < 6000; step++) {
      try {
        const bytes = batchOf('x'.repeat(500))
        const { endOffset, epoch } = leader.propose(bytes)
        taken += bytes.length
        leader.onCommitted(endOffset, epoch, (refused) => fates.push(refused?.code ?? 'committed'))
      } catch (error) {
        if (!(error instanceof Refused)) throw error
        refusals.set(error.code, (refusals.get(error.code) ?? 0) + 1)
      }
      // Batches come faster at first, so that the limit is reached before the leader steps down.
      await cluster.clock.advance(step < 100 ? 1 : 100)
    }
    t.ok(taken <= 20_600, `${taken} bytes`)
    t.ok((refusals.get('NOT_ENOUGH_REPLICAS') ?? 0) > 10, 'full')
    t.ok((refusals.get('NOT_LEADER_OR_FOLLOWER') ?? 0) > 5000, 'and then no leader any more')
    t.ok(fates.length > 10 && fates.every((fate) => fate === 'REQUEST_TIMED_OUT'))
    t.ok(leader.log.end - end <= 40)
  },
)
