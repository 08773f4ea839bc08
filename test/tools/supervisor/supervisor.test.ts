/** The supervisor's decisions, with imitated processes on a virtual clock. */
import t from 'tap'
import type { Readiness } from '../../../src/broker/readiness/readiness.ts'
import { VirtualClock } from '../../../src/testkit/world/virtual-clock.ts'
import type { ChildBroker } from '../../../src/tools/supervisor/child-broker.ts'
import { sortStored } from '../../../src/tools/supervisor/layout.ts'
import type { BrokerEnding } from '../../../src/tools/supervisor/messages.ts'
import { Supervisor } from '../../../src/tools/supervisor/supervisor.ts'
import { whole } from '../../support/whole.ts'

const crash: BrokerEnding = { kind: 'failed', reason: 'a crash', isPermanent: false }
const fenced: BrokerEnding = { kind: 'failed', reason: 'fenced', isPermanent: true }
const removed: BrokerEnding = { kind: 'removed', reason: 'removed' }

class FakeProcess {
  readonly nodeId: number
  readonly servesHttp: boolean
  readonly cluster: Cluster
  readonly pid = 1
  readonly ended: Promise<BrokerEnding>
  end: (ending: BrokerEnding) => void = () => {}
  hangs = false
  readiness: Readiness = { isReady: true, status: 'ready' }
  hostReadiness: unknown = null

  constructor(nodeId: number, servesHttp: boolean, cluster: Cluster) {
    this.nodeId = nodeId
    this.servesHttp = servesHttp
    this.cluster = cluster
    this.ended = new Promise((resolve) => (this.end = resolve))
  }

  async call(name: string, argument: unknown): Promise<unknown> {
    if (this.hangs) return await new Promise(() => {})
    if (name === 'stop') this.end({ kind: 'stopped' })
    if (name === 'setHostReadiness') this.hostReadiness = argument
    const { unusableIds = [], holding = [] } = this.cluster
    const started = { nodeId: this.nodeId }
    const removeBrokers = { holding, unknown: [] }
    return { started, readiness: this.readiness, metrics: 'text', unusableIds, removeBrokers }[name]
  }

  kill(): void {
    this.end(crash)
  }
}

interface Cluster {
  readonly unusableIds?: number[]
  readonly holding?: number[]
  /** How the processes of these brokers end, without having started. */
  readonly endings?: Map<number, BrokerEnding>
}

async function supervise(count: number, storedIds: number[] = [], cluster: Cluster = {}) {
  const clock = new VirtualClock()
  const launched: FakeProcess[] = []
  const setAside: number[] = []
  const delays: unknown[] = []
  const messages: string[] = []
  const outcome: { ready?: number[]; ending?: BrokerEnding } = {}
  const supervisor = new Supervisor({
    firstId: 1,
    count,
    stored: sortStored(storedIds, count),
    clock,
    launch: (nodeId, servesHttp) => {
      const child = new FakeProcess(nodeId, servesHttp, cluster)
      const ending = cluster.endings?.get(nodeId)
      child.hangs = ending !== undefined
      if (ending !== undefined) child.end(ending)
      launched.push(child)
      return child as ChildBroker
    },
    setAside: (nodeId) => setAside.push(nodeId),
    onEvent: ({ delayMs, message }) => {
      delays.push(delayMs)
      messages.push(message)
    },
  })
  void supervisor.ready.then((brokers) => (outcome.ready = brokers.map(({ nodeId }) => nodeId)))
  void supervisor.ended.then((ending) => (outcome.ending = ending))
  supervisor.start()
  await clock.advance(200)
  const processOf = (nodeId: number) => launched.findLast((one) => one.nodeId === nodeId) as FakeProcess
  return { supervisor, clock, launched, setAside, delays, messages, outcome, processOf }
}

t.test('new brokers skip the ids of removed brokers and of other hosts', async (t) => {
  const { outcome, launched } = await supervise(3, [], { unusableIds: [1001] })
  t.strictSame(outcome, { ready: [1, 101_001, 2001] })
  t.strictSame(
    launched.map(({ servesHttp }) => servesHttp),
    [true, false, false],
  )
})

t.test('a broker that crashes in a loop is restarted ever later, and the others keep running', async (t) => {
  const endings = new Map<number, BrokerEnding>()
  const { clock, delays, outcome, launched, processOf } = await supervise(2, [], { endings })
  endings.set(1001, crash)
  processOf(1001).end(crash)
  await clock.advance(90_000)
  t.strictSame(delays, [100, 200, 400, 800, 1600, 3200, 6400, 12_800, 25_600, 30_000, 30_000])
  t.strictSame(processOf(1).hostReadiness, { isReady: false, status: 'broker 1001: down' })
  t.equal(launched.filter(({ nodeId }) => nodeId === 1).length, 1)
  endings.clear()
  await clock.advance(100_000)
  t.match(processOf(1).hostReadiness, { isReady: true })
  processOf(1001).end(crash)
  await clock.advance(0)
  t.equal(delays.at(-1), 100, 'a minute without a crash resets the delay')
  t.equal(outcome.ending, undefined)
})

t.test(
  'a broker that hangs makes the host unready, costs only its own metrics, and is replaced',
  async (t) => {
    const { supervisor, clock, processOf } = await supervise(2)
    const hanging = processOf(1001)
    hanging.hangs = true
    const scraped = supervisor.scrape()
    t.equal(supervisor.scrape(), scraped, 'concurrent scrapes are one')
    await clock.advance(10_000)
    t.strictSame(
      (await scraped).map(({ text }) => text),
      ['text', null],
    )
    t.match(processOf(1).hostReadiness, { status: 'broker 1001: not responding' })
    await clock.advance(52_000)
    t.not(processOf(1001), hanging)
    t.match(supervisor.readiness, { isReady: true })
  },
)

t.test('the host is unready while one broker catches up', async (t) => {
  const { clock, processOf } = await supervise(2)
  processOf(1001).readiness = { isReady: false, status: 'catching up' }
  await clock.advance(1000)
  t.strictSame(processOf(1).hostReadiness, { isReady: false, status: 'broker 1001: catching up' })
})

t.test('a failure before the ready line ends the host', async (t) => {
  const { outcome } = await supervise(2, [], { endings: new Map([[1001, fenced]]) })
  t.strictSame(outcome, { ending: { ...fenced, reason: 'broker 1001: fenced' } })
})

t.test('a running host ends only when no restart can help any broker', async (t) => {
  const endings = new Map<number, BrokerEnding>()
  const { clock, outcome, processOf } = await supervise(2, [], { endings })
  for (const nodeId of [1, 1001]) {
    t.equal(outcome.ending, undefined)
    endings.set(nodeId, fenced)
    processOf(nodeId).end(fenced)
    await clock.advance(5000)
  }
  t.match(outcome.ending, { isPermanent: true })
})

t.test('surplus brokers are not started, and are set aside unless they hold replicas', async (t) => {
  const drained = await supervise(2, [1001, 2001])
  t.strictSame([drained.outcome, drained.setAside], [{ ready: [1, 1001] }, [2001]])
  const undrained = await supervise(1, [1001, 2001], { holding: [2001] })
  t.match(undrained.outcome, { ready: undefined, ending: { isPermanent: true, reason: /--brokers 3/ } })
  t.strictSame(undrained.setAside, [])
})

t.test('a broker that was removed while it was down is replaced at the start', async (t) => {
  const endings = new Map([[1001, removed]])
  const { outcome, setAside } = await supervise(2, [1001], { endings, unusableIds: [1001] })
  t.strictSame([outcome, setAside], [{ ready: [1, 101_001] }, [1001]])
})

t.test('without its first broker a host gets no new ones, moves HTTP, and ends with its last', async (t) => {
  const { clock, outcome, processOf, setAside, messages } = await supervise(3, [1001], {
    endings: new Map([[1, removed]]),
  })
  t.strictSame(outcome, { ready: [1001] })
  t.match(
    messages,
    whole([
      /broker 1 has left the cluster\. Keep the data directory/,
      /broker 1001 has stopped\. It is restarted/,
    ]),
  )
  t.ok(processOf(1001).servesHttp)
  processOf(1001).end(removed)
  await clock.advance(0)
  t.strictSame([outcome.ending, setAside], [removed, [1001]])
})

t.test('a stop cancels restarts, and kills a broker that takes too long', async (t) => {
  const { supervisor, clock, launched, processOf } = await supervise(3)
  processOf(1001).end(crash)
  processOf(2001).hangs = true
  await clock.advance(0)
  const stopped = supervisor.stop(9500)
  await clock.advance(9500)
  t.match(await stopped, whole([/^broker 2001 was killed/]))
  t.equal(launched.length, 3)
  t.equal(clock.pendingTimers, 0)
})
