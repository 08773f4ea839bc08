import t from 'tap'
import { FollowerLag } from '../../src/raft/follower.ts'

t.test("a follower keeps up while it reaches each of the leader's high watermarks in time", async (t) => {
  const lag = new FollowerLag(100)
  const steps: [own: number, leader: number, nowMs: number, keepsUp: boolean, why: string][] = [
    [0, 10, 0, false, 'it has never caught up'],
    [5, 10, 10, false, 'nor has it now'],
    [10, 20, 20, true, 'it is one step behind'],
    [20, 20, 30, true, 'it has everything'],
    [20, 30, 9000, true, 'an idle time does not count'],
    [25, 40, 9100, false, 'it is too slow'],
    [30, 50, 9200, false, 'it was late'],
    [50, 60, 9250, true, 'it was in time'],
  ]
  for (const [own, leader, nowMs, keepsUp, why] of steps) {
    lag.update(own, leader, nowMs)
    t.equal(lag.keepsUp, keepsUp, why)
  }
})
