import t from 'tap'
import { PeerRuns } from '../../src/peers/peer-runs.ts'

t.test('a new run waits until the connection of a dead one has closed', async (t) => {
  const runs = new PeerRuns()
  for (const nowMs of [100, 3000])
    t.equal(runs.judge('new', { runId: 'old', aliveAtMs: 90 }, nowMs), 'contested')
  t.equal(runs.judge('new', null, 4000), 'accepted')
})

t.test('a duplicate does not take over while the original restarts', async (t) => {
  const runs = new PeerRuns()
  t.equal(runs.judge('copy', { runId: 'original', aliveAtMs: 90 }, 100), 'contested')
  t.equal(runs.judge('copy', { runId: 'original', aliveAtMs: 800 }, 900), 'duplicate')
  t.equal(runs.judge('copy', null, 2000), 'duplicate')
  t.equal(runs.judge('restarted', null, 2000), 'accepted')
  t.equal(
    runs.judge('copy', { runId: 'copy', aliveAtMs: 3000 }, 3000),
    'accepted',
    'unless it is at the known address',
  )
})
