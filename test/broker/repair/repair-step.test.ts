import t from 'tap'
import {
  nextRepairStep,
  type PeerState,
  type RepairFacts,
  roundsOfPatience,
} from '../../../src/broker/repair/repair-step.ts'

/** The step of broker 2, which has asked brokers 1 and 3 in vain. */
function stepWith(first: PeerState, third: PeerState, facts: Partial<RepairFacts> = {}): string {
  const peers = new Map([
    [1, first],
    [3, third],
  ])
  const usual = { isUnavailable: true, isLeader: false, canBeSpared: true, hasSpaceForCopy: true }
  return nextRepairStep({ broker: 2, failedRounds: roundsOfPatience, peers, ...usual, ...facts }).type
}

t.test('a replica is copied again only if that helps, and the quorum and the disk allow it', async (t) => {
  t.equal(stepWith('whole', 'whole'), 'copy')
  t.equal(stepWith('behind', 'behind'), 'copy', 'the range was never committed')
  t.equal(stepWith('damaged', 'damaged'), 'retry')
  t.equal(stepWith('behind', 'damaged'), 'retry')
  for (const facts of [
    { failedRounds: 1 },
    { canBeSpared: false },
    { hasSpaceForCopy: false },
    { isUnavailable: false },
  ])
    t.equal(stepWith('whole', 'whole', facts), 'retry', JSON.stringify(facts))
})

t.test('damaged replicas leave in the order of their ids', async (t) => {
  t.equal(stepWith('whole', 'damaged'), 'copy')
  t.equal(stepWith('damaged', 'whole'), 'retry')
})

t.test(
  'a leader that has to wait gives up its leadership only if another replica can do better',
  async (t) => {
    const waiting = { isLeader: true, hasSpaceForCopy: false }
    t.equal(stepWith('damaged', 'whole', waiting), 'handOver')
    t.equal(stepWith('behind', 'behind', waiting), 'stepDown')
    t.equal(stepWith('damaged', 'unavailable', waiting), 'retry')
  },
)
