import t from 'tap'
import { BrokerHeartbeats } from '../../src/replica/broker-heartbeats.ts'
import { SeededRandom } from '../../src/testkit/world/seeded-random.ts'

/** Ticks every 50 ms for ten seconds, and returns the times at which a session has ended. */
function sessionEnds(sessionMsMin: number, breaksAtMs: readonly number[]): number[] {
  const ends: number[] = []
  let nowMs = 0
  const heartbeats = new BrokerHeartbeats({
    random: new SeededRandom(1),
    everyMs: 150,
    silenceMs: 750,
    sessionMsMin: () => sessionMsMin,
    outbox: {},
    listener: { stepLiveness: () => ends.push(nowMs), peers: () => new Set() },
  })
  for (; nowMs < 10_000; nowMs += 50) {
    if (breaksAtMs.includes(nowMs)) heartbeats.endSession()
    heartbeats.tick(nowMs)
  }
  return ends
}

t.test('without a minimum, each broken promise ends the session at once', async (t) => {
  t.strictSame(sessionEnds(0, [100, 150, 200]), [100, 150, 200])
})

t.test('promises that break in a young session end it together, and none is forgotten', async (t) => {
  t.strictSame(sessionEnds(1000, [100, 150, 200, 1200, 5000]), [100, 1100, 2100, 5000])
})
