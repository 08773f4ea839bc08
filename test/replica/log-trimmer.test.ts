/** The log start moves by a replicated decision, on every member. */
import t from 'tap'
import { Cluster } from './cluster.ts'
import { Broker, propose, valuesOf } from './fixture.ts'

t.test('the log start moves on every member, by one decision', async (t) => {
  const cluster = new Cluster()
  await cluster.open()
  const leader = await cluster.leader()
  for (let round = 0; round < 60; round++) propose(leader, [], `value ${round} ${'.'.repeat(60)}`)
  await cluster.clock.advance(50)
  const [start] = await Promise.all([leader.advanceLogStart(45), cluster.clock.advance(50)])
  t.equal(start, 45)
  t.same(
    cluster.members.map(({ log }) => log.start),
    [45, 45, 45],
  )
})

t.test('the log start moves by a decision that is on disk before a file goes', async (t) => {
  const broker = new Broker()
  let replica = await broker.open()
  await broker.clock.advance(0)
  for (let round = 0; round < 60; round++) propose(replica, [], `value ${round} ${'.'.repeat(60)}`)
  await broker.clock.advance(0)
  t.ok(replica.log.segmentSummaries.length > 3)
  await t.rejects(replica.advanceLogStart(61), { code: 'OFFSET_OUT_OF_RANGE' })

  const removed: string[] = []
  broker.fault = ({ kind, path }) => {
    if (kind === 'remove' && path.endsWith('.log')) removed.push(path)
    return undefined
  }
  const starts: number[] = []
  replica.onChange(({ log }) => starts.push(log.start))
  const [start, lower] = await Promise.all([
    replica.advanceLogStart(40),
    replica.advanceLogStart(20),
    broker.clock.advance(0),
  ])
  t.equal(start, 40)
  t.equal(lower, 40)
  t.equal(starts.at(-1), 40)
  t.ok(removed.length > 0)
  t.equal(await replica.advanceLogStart(10), 40, 'lower than it is: nothing happens')
  t.equal(replica.highWatermark, 60)
  await t.rejects(async () => await replica.log.read(39, { boundOffset: 60, maxBytes: 100, minOne: true }), {
    code: 'OFFSET_OUT_OF_RANGE',
  })

  broker.losePower()
  broker.fault = () => undefined
  replica = await broker.open()
  await broker.clock.advance(0)
  t.equal(replica.log.start, 40)
  t.equal(replica.highWatermark, 60)
  propose(replica, [], 'next')
  await broker.clock.advance(0)
  t.equal((await valuesOf(replica)).at(-1), 'next')
})

t.test(
  'a committed move of the log start that was not carried out is carried out after a restart',
  async (t) => {
    const broker = new Broker()
    let replica = await broker.open()
    await broker.clock.advance(0)
    for (let round = 0; round < 60; round++) propose(replica, [], `value ${round} ${'.'.repeat(60)}`)
    await broker.clock.advance(0)
    void replica.advanceLogStart(50).catch(() => {})
    replica.retainFrom(30)
    await broker.clock.advance(0)
    await t.rejects(replica.advanceLogStart(40), { code: 'POLICY_VIOLATION' })
    t.equal(replica.log.start, 30, 'not beyond what this member needs itself')
    broker.losePower()
    replica = await broker.open()
    await broker.clock.advance(0)
    t.equal(replica.log.start, 50)
  },
)

t.test('listeners hear of a new log start while its files are still being removed', async (t) => {
  const broker = new Broker()
  const replica = await broker.open()
  await broker.clock.advance(0)
  for (let round = 0; round < 60; round++) propose(replica, [], `value ${round} ${'.'.repeat(60)}`)
  await broker.clock.advance(0)
  const starts: number[] = []
  replica.onChange(({ log }) => starts.push(log.start))
  const held: (() => void)[] = []
  broker.device = () =>
    replica.log.start === 0 ? Promise.resolve() : new Promise((resolve) => held.push(resolve))
  const advanced = replica.advanceLogStart(40)
  await broker.clock.advance(0)
  t.ok(held.length > 0, 'the removal waits for the disk')
  t.equal(replica.log.start, 40)
  t.equal(starts.at(-1), 40)

  broker.device = () => Promise.resolve()
  for (const release of held) release()
  await Promise.all([advanced, broker.clock.advance(0)])
})
