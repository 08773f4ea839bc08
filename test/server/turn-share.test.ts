import t from 'tap'
import { LoopBudget } from '../../src/io/loop-budget.ts'
import { TurnShare } from '../../src/server/turn-share.ts'

/** A clock and turns that the test moves. */
class TurnClock {
  nowMs = 0
  readonly #soon: (() => void)[] = []

  monotonic(): number {
    return this.nowMs
  }
  soon(callback: () => void): void {
    this.#soon.push(callback)
  }
  next(): void {
    for (const callback of this.#soon.splice(0)) callback()
  }
}

function begin(limits: { ms?: number; requests?: number; bytes?: number; allBytes?: number }): {
  clock: TurnClock
  share: (onResume: () => void) => TurnShare
} {
  const clock = new TurnClock()
  const budget = new LoopBudget(clock, limits.ms ?? 1000, limits.allBytes)
  const connectionLimits = {
    connectionTurnRequestsMax: limits.requests ?? 1000,
    connectionTurnBytesMax: limits.bytes ?? 1000,
  }
  return { clock, share: (onResume) => new TurnShare(budget, connectionLimits, onResume) }
}

/** A client that always has another request to start. */
class GreedyClient {
  readonly onStart: () => void
  started = 0
  readonly share: TurnShare
  constructor(shareOf: (onResume: () => void) => TurnShare, onStart: () => void) {
    this.onStart = onStart
    this.share = shareOf(() => this.startAll())
  }
  startAll(): void {
    while (this.share.tryStart()) {
      this.started++
      this.onStart()
    }
  }
}

t.test('a connection that has used up its requests or bytes waits for the next turn', async (t) => {
  const { clock, share } = begin({ requests: 3, bytes: 100 })
  const one = new GreedyClient(share, () => {})
  one.startAll()
  t.equal(one.started, 3)
  const other = new GreedyClient(share, () => {})
  other.startAll()
  t.equal(other.started, 3, 'each connection has a share of its own')
  clock.next()
  t.equal(one.started, 6)

  const reader = share(() => {})
  reader.countRead(60)
  t.notOk(reader.isWaiting)
  reader.countRead(60)
  t.ok(reader.isWaiting)
  t.notOk(reader.tryStart())
  clock.next()
  t.notOk(reader.isWaiting)
  t.ok(reader.tryStart())
})

t.test(
  'a turn that is over is over for all connections, and the next ones begin with those that waited',
  async (t) => {
    const { clock, share } = begin({ ms: 5 })
    const order: string[] = []
    const greedy = ['a', 'b', 'c'].map(
      (name) =>
        new GreedyClient(share, () => {
          order.push(name)
          clock.nowMs += 3
        }),
    )
    for (const one of greedy) one.startAll()
    t.same(order, ['a', 'a'], 'two of 3 ms, and the turn is over')
    const patient = share(() => order.push('patient'))
    t.notOk(patient.tryStart(), 'nor may a connection that has started nothing')
    order.length = 0
    for (let turn = 0; turn < 4; turn++) clock.next()
    t.same(order, ['a', 'a', 'b', 'b', 'c', 'c', 'patient', 'a', 'a'], 'it waits for one round of the line')
  },
)

t.test(
  'in a full turn only connections that read much wait, and as many resume as the next has room for',
  async (t) => {
    const much = 256 * 1024
    const { clock, share } = begin({ ms: 5, bytes: 4 * much, allBytes: 2 * much })
    const order: string[] = []
    const readers = ['a', 'b', 'c', 'd', 'e'].map((name) => share(() => order.push(name)))
    const isWaiting = () => readers.map((reader) => reader.isWaiting)
    for (const reader of readers) reader.countRead(much)
    t.same(isWaiting(), [false, true, true, true, true])
    clock.next()
    t.same(order, ['b', 'c'])
    clock.next()
    t.same(order, ['b', 'c', 'd', 'e'])

    const [one, other] = readers
    clock.nowMs += 10
    one?.countRead(much)
    clock.nowMs += 10
    one?.countRead(much)
    other?.countRead(100)
    t.same(isWaiting(), [true, false, false, false, false], 'a connection that reads little does not wait')
  },
)

t.test(
  'one request starts in every turn, however long it takes, and a closed connection does not resume',
  async (t) => {
    const { clock, share } = begin({ ms: 5 })
    const slow = new GreedyClient(share, () => {
      clock.nowMs += 100
    })
    const gone = new GreedyClient(share, () => t.fail('it is closed'))
    slow.startAll()
    gone.startAll()
    gone.share.close()
    for (let turn = 0; turn < 10; turn++) clock.next()
    t.equal(slow.started, 11)
  },
)
