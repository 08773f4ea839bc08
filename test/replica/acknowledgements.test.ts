/** When producers are answered: written (acks=1) or committed (acks=all), and min.insync.replicas. */
import t from 'tap'
import type { Refused } from '../../src/base/errors.ts'
import { Cluster } from './cluster.ts'
import { Broker, batchOf, propose, valuesOf } from './fixture.ts'

t.test('min.insync.replicas is a floor above the majority', async (t) => {
  const cluster = new Cluster()
  cluster.settings = { minInsyncReplicas: 3 }
  await cluster.open()
  const leader = await cluster.leader()
  await cluster.clock.advance(100)
  t.same(leader.inSync, [1, 2, 3])
  const fates: string[] = []
  cluster.isolate(3)
  propose(leader, fates, 'a')
  await cluster.clock.advance(100)
  t.same(fates, [])
  t.equal(leader.highWatermark, 1, 'committed all the same: consumers see it')
  await cluster.clock.advance(200)
  t.same(leader.inSync, [1, 2])
  cluster.heal()
  await cluster.clock.advance(500)
  t.same(fates, ['a committed'])
})

t.test('callers are called in the order of offsets; what is committed calls back at once', async (t) => {
  const broker = new Broker()
  const replica = await broker.open()
  await broker.clock.advance(0)
  const order: number[] = []
  const ends = ['a', 'b', 'c'].map((value) => replica.propose(batchOf(value)).endOffset)
  for (const end of [ends[2], ends[0], ends[1], ends[0]]) {
    replica.onCommitted(end ?? 0, replica.epoch, () => order.push(end ?? 0))
  }
  await broker.clock.advance(0)
  t.same(order, [1, 1, 2, 3])
  let refused: Refused | null | undefined
  replica.onCommitted(2, replica.epoch, (answer) => {
    refused = answer
  })
  t.equal(refused, null)
  replica.onCommitted(2, replica.epoch - 1, (answer) => {
    refused = answer
  })
  t.match(refused, { code: 'REQUEST_TIMED_OUT' }, 'another epoch has committed another record there')
})

t.test(
  'written is what a kill of the process leaves: not what waits behind a move of the start',
  async (t) => {
    const broker = new Broker()
    let replica = await broker.open()
    await broker.clock.advance(0)
    propose(replica, [], 'trimmed')
    await broker.clock.advance(0)
    let controlLogSynced = (): void => {}
    broker.device = ({ kind, path }) =>
      kind === 'sync' && path.endsWith('/journal')
        ? new Promise((resolve) => {
            controlLogSynced = resolve
          })
        : Promise.resolve()
    const raised = replica.advanceLogStart(1)
    const { endOffset, epoch } = replica.propose(batchOf('kept'))
    const fates: string[] = []
    replica.onWritten(endOffset, epoch, (refused) => fates.push(refused?.code ?? 'written'))
    await broker.clock.advance(10)
    t.same(fates, [], 'it is in memory')
    controlLogSynced()
    broker.device = () => Promise.resolve()
    await Promise.all([raised, broker.clock.advance(10)])
    t.same(fates, ['written'])
    let answer: Refused | null | undefined
    replica.onWritten(endOffset, epoch, (refused) => {
      answer = refused
    })
    t.equal(answer, null, 'what is written calls back at once')
    broker.kill()
    replica = await broker.open()
    await broker.clock.advance(0)
    t.same(await valuesOf(replica), ['kept'])

    broker.device = ({ kind, path }) =>
      kind === 'sync' && path.endsWith('/journal') ? new Promise(() => {}) : Promise.resolve()
    propose(replica, [], 'next')
    await broker.clock.advance(10)
    replica.advanceLogStart(2).catch(() => {}) // the process dies before
    const late = replica.propose(batchOf('late'))
    replica.onWritten(late.endOffset, late.epoch, (refused) => fates.push(refused?.code ?? 'written'))
    await broker.clock.advance(10)
    broker.kill()
    broker.device = () => Promise.resolve()
    replica = await broker.open()
    await broker.clock.advance(0)
    t.same(await valuesOf(replica), ['next'], 'late was in no file')
    t.same(fates, ['written'], 'and nobody was told that it was')
  },
)
