/** A replicated state machine when the leadership of its partition moves. */
import t from 'tap'
import type { QuorumMember } from '../../src/replica/quorum-member.ts'
import { Cluster } from '../replica/cluster.ts'
import { openCounters } from './counters.ts'

t.test(
  'a machine moves with the leadership: nothing answered is lost, nothing open is answered',
  async (t) => {
    const cluster = new Cluster()
    await cluster.open()
    const executors = await Promise.all(cluster.ids.map((id) => openCounters(cluster, id)))
    const executorOf = (member: QuorumMember) =>
      executors[cluster.idOf(member) - 1] as (typeof executors)[number]
    const add = (by: number, executor: (typeof executors)[number]) =>
      executor.execute({ type: 'add', name: 'x', by })
    const heard = executors.map((executor) => {
      const totals: number[] = []
      executor.onApplied((change) => totals.push(change.type === 'set' ? change.total : -1))
      return totals
    })

    const first = await cluster.leader()
    await cluster.clock.advance(10)
    for (let round = 0; round < 25; round++) {
      const added = add(1, executorOf(first))
      await cluster.clock.advance(5)
      t.equal(await added, round + 1)
    }
    await cluster.clock.advance(100)
    t.same(
      heard.map((totals) => totals.at(-1)),
      [25, 25, 25],
      'the others follow',
    )
    for (const { log } of cluster.members) t.ok(log.images.newest() !== null, 'each has an image of its own')
    t.ok(
      cluster.members.every(({ log }) => log.start >= 10 && log.start <= (log.images.newest()?.offset ?? 0)),
    )

    cluster.isolate(cluster.idOf(first))
    const lonely = executorOf(first).execute({ type: 'add', name: 'lonely', by: 1 })
    const open = t.rejects(lonely, { code: 'NOT_COORDINATOR' })
    const waiting = t.rejects(executorOf(first).execute({ type: 'waitFor', name: 'x', atLeast: 1e6 }), {
      code: 'NOT_COORDINATOR',
    })
    const second = await cluster.leader([cluster.idOf(first)])
    await cluster.clock.advance(300)
    await Promise.all([open, waiting])
    const more = add(1, executorOf(second))
    await cluster.clock.advance(20)
    t.equal(await more, 26)
    await t.rejects(add(1, executorOf(first)), { code: 'NOT_COORDINATOR' })

    cluster.heal()
    await cluster.clock.advance(500)
    first.campaign()
    for (let round = 0; round < 50 && !first.isReady; round++) {
      second.transferLeadership(cluster.idOf(first))
      await cluster.clock.advance(20)
    }
    await cluster.clock.advance(20)
    t.same(
      executorOf(first).query(({ totals }) => [...totals]),
      [['x', 26]],
      'what it had decided alone is gone from its state',
    )
    for (const totals of heard)
      t.same(
        totals,
        Array.from({ length: 26 }, (_, index) => index + 1),
      )
  },
)

for (const isReplicated of [true, false]) {
  t.test(
    `a deposed leader's change is logged ${isReplicated ? 'once if it commits' : 'never if it is lost'}`,
    async (t) => {
      const cluster = new Cluster()
      await cluster.open()
      const executors = await Promise.all(cluster.ids.map((id) => openCounters(cluster, id)))
      const add = async (id: number, by: number) =>
        await executors[id - 1]?.execute({ type: 'add', name: 'logged', by })
      const first = cluster.idOf(await cluster.leader())
      await cluster.clock.advance(10)
      if (isReplicated) for (const id of cluster.ids) cluster.cut(id, first)
      else cluster.isolate(first)
      const open = t.rejects(add(first, 1), { code: 'NOT_COORDINATOR' })
      await cluster.clock.advance(20)
      cluster.isolate(first)
      const second = cluster.idOf(await cluster.leader([first]))
      await cluster.clock.advance(300)
      await open
      const total = add(second, 2)
      cluster.heal()
      await cluster.clock.advance(500)
      t.equal(await total, isReplicated ? 3 : 2)
      const logged = cluster.brokers
        .flatMap(({ events }) => events)
        .filter(({ event }) => event === 'config.changed')
      t.strictSame(logged.map(({ message }) => message).sort(), isReplicated ? ['1', '2'] : ['2'])
    },
  )
}
