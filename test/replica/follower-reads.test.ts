/** The reads of a leader for its followers. */
import t from 'tap'
import { diskFault } from '../../src/base/errors.ts'
import { Cluster } from './cluster.ts'
import { propose } from './fixture.ts'

t.test('the leader of a machine repeats a read that found no descriptor, and stays online', async (t) => {
  const cluster = new Cluster()
  cluster.hasMachine = true
  await cluster.open()
  const leader = await cluster.leader()
  await cluster.clock.advance(50)
  const { log } = leader
  const read = log.read.bind(log)
  let failures = 0
  log.read = () => {
    failures++
    return Promise.reject(diskFault('open', Object.assign(new Error('EMFILE'), { code: 'EMFILE' })))
  }
  propose(leader, [], 'value')
  await cluster.clock.advance(100)
  t.equal(leader.fault, null)
  t.ok(failures > 0 && failures < 50, `${failures} attempts are no busy loop`)
  t.equal(leader.highWatermark, 0)

  log.read = read
  await cluster.clock.advance(200)
  t.equal(leader.highWatermark, 1)
  t.same(
    cluster.members.map((member) => member.log.end),
    [1, 1, 1],
  )
})
