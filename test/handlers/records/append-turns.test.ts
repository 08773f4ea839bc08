import t from 'tap'
import { takeTurn } from '../../../src/handlers/records/append-turns.ts'

const writer = (writerId: number, waitedMs = 0) => ({
  writerId,
  waitedMs,
  turnMs: 1e9,
  pausesProducers: true,
})
const free = { mustYield: false, turn: null }

t.test('the loser of a race reserves one attempt, for a bounded time', async (t) => {
  t.strictSame(takeTurn(null, writer(1), true, 0), free)
  const { turn } = takeTurn(null, writer(2), false, 0)
  t.strictSame(takeTurn(turn, writer(1), true, 2_999), { mustYield: true, turn })
  t.strictSame(takeTurn(turn, writer(1), true, 3_000), free)
  for (const isAtEnd of [true, false]) t.strictSame(takeTurn(turn, writer(2), isAtEnd, 1), free)
  t.equal(
    takeTurn(turn, writer(3, 5), false, 1).turn?.writerId,
    3,
    'a writer that has waited longer goes first',
  )
})
