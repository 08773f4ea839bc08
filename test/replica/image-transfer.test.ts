/**
 * A follower that needs what its leader has trimmed begins anew from an image, whole also where the log
 * start lies inside a batch.
 */
import t from 'tap'
import type { BrokerEvent } from '../../src/base/event.ts'
import { BatchBuilder, readRecords } from '../../src/records/records.ts'
import { batchPositions } from '../../src/records/scan.ts'
import type { QuorumMember } from '../../src/replica/quorum-member.ts'
import { openCounters } from '../executor/counters.ts'
import { whole } from '../support/whole.ts'
import { Cluster } from './cluster.ts'
import { type Broker, propose, valuesOf } from './fixture.ts'

/**
 * Three voters and a fourth broker. One voter is down while batches of three records arrive and the log start
 * advances into the last one.
 */
class Trimmed {
  readonly cluster = new Cluster(4)
  leader!: QuorumMember
  away = 0

  async open(): Promise<void> {
    this.cluster.voters = [1, 2, 3]
    for (const id of this.cluster.voters) await this.cluster.start(id)
    this.leader = await this.cluster.leader()
    this.away = this.cluster.voters.find((id) => id !== this.cluster.idOf(this.leader)) ?? 0
    this.propose(5)
    await this.cluster.clock.advance(50)
  }

  propose(rounds: number): void {
    const { end } = this.leader.log
    for (let at = end; at < end + 3 * rounds; at += 3) {
      propose(this.leader, [], ...[at, at + 1, at + 2].map((offset) => `${offset} ${'.'.repeat(40)}`))
    }
  }

  /**
   * Trims what the voter that is down still needs. Returns the new start, the second
   * record of a batch of three.
   */
  async trim(rounds: number): Promise<number> {
    this.propose(rounds)
    await this.cluster.clock.advance(50)
    const start = this.leader.log.end - 2
    await Promise.all([this.leader.advanceLogStart(start), this.cluster.clock.advance(50)])
    return start
  }

  get broker(): Broker {
    return this.cluster.brokers[this.away - 1] as Broker
  }

  starts(): number[] {
    return this.cluster.members.map(({ log }) => log.start)
  }
}

const isInstall = ({ event }: BrokerEvent): boolean => event === 'replica.installed'

/** The offsets of the records that a consumer reads from `offset` on. */
async function offsetsFrom({ log, highWatermark }: QuorumMember, offset: number): Promise<number[]> {
  const { batches } = await log.read(offset, { boundOffset: highWatermark, maxBytes: 1 << 20, minOne: true })
  const records = batches.flatMap((run) =>
    [...batchPositions(run)].flatMap((at) => readRecords(run, at, { maxExpandedBytes: 1 << 20 })),
  )
  return records.map(({ offset: at }) => at).filter((found) => found >= offset)
}

/** A batch of one record, as an idempotent producer sends it. */
function sent(producerId: number, baseSequence: number): Buffer {
  const builder = new BatchBuilder({ codec: 'none', producerId, producerEpoch: 0, baseSequence })
  builder.append({
    timestamp: 1000,
    key: null,
    value: Buffer.from(`${producerId} ${baseSequence}`),
    headers: [],
  })
  return builder.build()
}

t.test('a follower behind the start of a log begins anew there (R-22, R-27)', async (t) => {
  const cluster = new Cluster()
  await cluster.open()
  const leader = await cluster.leader()
  const fates: string[] = []
  for (let round = 0; round < 5; round++) propose(leader, fates, `early ${round}`)
  await cluster.clock.advance(50)
  cluster.brokers[2]?.kill()
  for (let round = 0; round < 60; round++) propose(leader, fates, `value ${round} ${'.'.repeat(60)}`)
  await cluster.clock.advance(50)
  await Promise.all([leader.advanceLogStart(40), cluster.clock.advance(50)])
  const back = await cluster.start(3)
  await cluster.clock.advance(500)
  t.equal(back.log.start, 40)
  t.equal(back.highWatermark, 65)
  t.same(await valuesOf(back), await valuesOf(leader))
  t.ok(cluster.brokers[2]?.events.some(({ event }) => event === 'replica.installed'))
  propose(leader, fates, 'later')
  await cluster.clock.advance(100)
  t.same((await valuesOf(back)).at(-1), 'later')

  // The installed member is a full voter: one other voter and it are a majority, also after a power failure.
  cluster.brokers[2]?.losePower(3)
  const again = await cluster.start(3)
  cluster.isolate(1)
  const next = await cluster.leader([1])
  await cluster.clock.advance(100)
  t.equal(next.highWatermark, 66)
  t.equal(again.log.start, 40)
})

t.test('a machine is installed: its image, chunk by chunk, and the log from there on (R-27)', async (t) => {
  const cluster = new Cluster(3, { appendBytesMax: 16 })
  cluster.hasMachine = true
  await cluster.open()
  const openExecutor = (id: number) => openCounters(cluster, id)
  const leader = await cluster.leader()
  const [executor] = await Promise.all([openExecutor(1), openExecutor(2), openExecutor(3)])
  cluster.brokers[2]?.kill()
  for (let round = 0; round < 35; round++) {
    const added = executor.execute({ type: 'add', name: `x${round % 3}`, by: 1 })
    await cluster.clock.advance(5)
    await added
  }
  await cluster.clock.advance(100)
  t.ok(leader.log.start > 10)
  const back = await cluster.start(3)
  const installed = await openExecutor(3)
  await cluster.clock.advance(500)
  t.equal(back.highWatermark, 35)
  t.ok((back.log.images.newest()?.offset ?? 0) >= leader.log.start)
  t.ok((cluster.sent.get('installRequest') ?? 0) > 1, `${cluster.sent.get('installRequest')} chunks`)

  // Its machine has the same state, and serves when the member leads.
  leader.transferLeadership(3)
  await cluster.clock.advance(200)
  t.equal(back.isReady, true)
  t.same(
    installed.query(({ totals }) => [...totals].sort()),
    [
      ['x0', 12],
      ['x1', 12],
      ['x2', 11],
    ],
  )
})

t.test('who is installed at such a start has all records that the others have', async (t) => {
  const trimmed = new Trimmed()
  const { cluster } = trimmed
  await trimmed.open()
  trimmed.broker.kill()
  const start = await trimmed.trim(40)
  t.equal(start, 133)
  await cluster.start(trimmed.away)
  await cluster.clock.advance(500)
  t.ok(trimmed.broker.events.some(isInstall))
  t.same(trimmed.starts(), [start, start, start])

  for (const how of ['now', 'after a loss of power'] as const) {
    if (how === 'after a loss of power') {
      for (const broker of cluster.brokers) broker.losePower(broker.id)
      for (const id of cluster.voters) await cluster.start(id)
      t.same(trimmed.starts(), [start, start, start], how)
      const leader = await cluster.leader()
      if (cluster.idOf(leader) !== trimmed.away) leader.transferLeadership(trimmed.away)
    } else trimmed.leader.transferLeadership(trimmed.away)
    await cluster.clock.advance(300)
    const installed = cluster.member(trimmed.away)
    t.equal(installed.isReady, true, how)
    t.same(await offsetsFrom(installed, start), [133, 134], how)
    t.same(await offsetsFrom(installed, 134), [134], how)
    await t.rejects(offsetsFrom(installed, start - 1), { code: 'OFFSET_OUT_OF_RANGE' }, how)
    for (const member of cluster.members) t.same(await valuesOf(member), await valuesOf(installed), how)
  }

  // The installed member can install another one.
  const next = cluster.member(trimmed.away)
  const observer = await cluster.start(4)
  next.observe([4])
  await cluster.clock.advance(500)
  t.equal(observer.log.start, start)
  t.same(await offsetsFrom(observer, start), [133, 134])
})

t.test(
  'the power goes at every step of the install: the old start or the new one, then all of it',
  async (t) => {
    const trimmed = new Trimmed()
    const { cluster } = trimmed
    await trimmed.open()
    const found = { old: 0, new: 0 }
    for (let powerOffAt = 1, isOver = false; !isOver; powerOffAt++) {
      const { broker, away } = trimmed
      const before = cluster.member(away).log.start
      const installs = broker.events.filter(isInstall).length
      broker.kill()
      const start = await trimmed.trim(4)
      let left = powerOffAt
      broker.fault = ({ kind }) => (kind === 'read' || --left > 0 ? undefined : 'powerOff')
      // The promise of a process that has lost power never settles.
      const starting = cluster.start(away)
      starting.catch(() => {})
      await cluster.clock.advance(300)
      broker.fault = () => undefined
      isOver = left > 0
      broker.losePower(powerOffAt)
      const back = await cluster.start(away)
      const isInstalled = broker.events.filter(isInstall).length > installs
      if (back.log.start === before && !isInstalled) found.old++
      else if (back.log.start === start) found.new++
      else t.fail(`at ${powerOffAt}: starts at ${back.log.start}, not at ${before} or ${start}`)
      const { leader } = trimmed
      for (let ms = 0; back.highWatermark < leader.highWatermark && ms < 1000; ms += 100)
        await cluster.clock.advance(100)
      if (back.log.start !== start || back.highWatermark !== leader.highWatermark)
        t.fail(`at ${powerOffAt}: ${back.log.start} to ${back.highWatermark}`)
      const values = await valuesOf(back)
      if (values.join() !== (await valuesOf(leader)).join()) t.fail(`at ${powerOffAt}: ${values.join()}`)
    }
    t.ok(found.old > 5 && found.new > 5, JSON.stringify(found))
  },
)

t.test(
  'who is installed knows a batch that is sent again, although its first copy was trimmed',
  async (t) => {
    const trimmed = new Trimmed()
    const { cluster } = trimmed
    await trimmed.open()
    trimmed.broker.kill()
    for (const sequence of [0, 1]) trimmed.leader.propose(sent(7, sequence))
    const first = trimmed.leader.log.end - 2
    await trimmed.trim(40)
    trimmed.leader.propose(sent(8, 0))
    await cluster.clock.advance(50)
    const installed = await cluster.start(trimmed.away)
    await cluster.clock.advance(500)
    t.ok(trimmed.broker.events.some(isInstall))
    const knows = ({ log }: QuorumMember): void => {
      t.match(log.producers.check(sent(7, 0)), { baseOffset: first })
      t.match(log.producers.check(sent(7, 1)), { baseOffset: first + 1 })
      t.equal(log.producers.check(sent(7, 2)), 'append', 'what follows is new')
      t.match(log.producers.check(sent(7, 4)), { refused: 'OUT_OF_ORDER_SEQUENCE_NUMBER' })
      t.match(log.producers.check(sent(8, 0)), { baseOffset: log.end - 1 })
    }
    knows(trimmed.leader)
    knows(installed)
    trimmed.broker.losePower()
    knows(await cluster.start(trimmed.away))
  },
)

for (const [problem, change] of Object.entries({
  'arrived damaged': { crc: 1 },
  'larger than allowed': { size: 2 ** 40 },
})) {
  t.test(
    `a bad image is reported, and the log is kept until an intact one arrives: ${problem}`,
    async (t) => {
      const trimmed = new Trimmed()
      await trimmed.open()
      const { cluster, broker, leader } = trimmed
      broker.kill()
      const start = await trimmed.trim(30)
      const receive = broker.host.receive.bind(broker.host)
      const starts: number[] = []
      broker.host.receive = (from, received) => {
        const { message } = received
        if (message.type !== 'installRequest') return receive(from, received)
        starts.push(cluster.member(trimmed.away).log.start)
        return receive(
          from,
          starts.length === 1 ? { ...received, message: { ...message, ...change } } : received,
        )
      }
      const follower = await cluster.start(trimmed.away)
      await cluster.clock.advance(2000)
      t.match(
        broker.events.filter(({ event }) => event.startsWith('replica.install')),
        whole([{ event: 'replica.install.failed', message: problem }, { event: 'replica.installed' }]),
      )
      t.same(starts.slice(0, 2), [0, 0])
      t.equal(follower.log.start, start)
      t.same(await valuesOf(follower), await valuesOf(leader))
    },
  )
}

t.test('an installed log that leads without its first batch stores no record below its start', async (t) => {
  const cluster = new Cluster()
  const log = await cluster.brokers[0]!.openLog('t-0')
  const voters = { kind: 'voters', voters: cluster.ids, outgoing: [], revision: 0 } as const
  await log.reset({ offset: 6, start: 8, position: 9, epoch: 1, voters, producers: Buffer.alloc(0) })
  await log.close()
  await cluster.open()
  const leader = await cluster.leader()
  t.ok(leader.highWatermark >= leader.log.start)
  propose(leader, [], 'new')
  await cluster.clock.advance(500)
  for (const member of cluster.members) t.strictSame(await offsetsFrom(member, 8), [9])
})
