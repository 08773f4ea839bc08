/** Producers wait while a leader is busy, so its listeners must hear when that ends. */
import t from 'tap'
import { Cluster } from './cluster.ts'

t.test('a leader is busy during a transfer, and announces that it has abandoned it', async (t) => {
  const cluster = new Cluster()
  await cluster.open()
  const leader = await cluster.leader()
  await cluster.clock.advance(500)
  const target = (cluster.idOf(leader) % 3) + 1
  t.same([leader.isBusy(1), cluster.member(target).isBusy(1)], [false, false])
  const heard: boolean[] = []
  leader.onChange(() => heard.push(leader.isBusy(1)))
  cluster.isolate(target)
  leader.transferLeadership(target)
  await cluster.clock.advance(3000)
  t.same([heard, leader.role], [[true, false], 'leader'])
})
