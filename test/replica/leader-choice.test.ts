import assert from 'node:assert/strict'
import t from 'tap'
import { majority } from '../../src/raft/quorum.ts'
import {
  type BrokerCondition,
  chooseLeader,
  type InSyncVoter,
  type LeaderFacts,
} from '../../src/replica/leader-choice.ts'
import fc from '../support/fast-check.ts'

const fit: BrokerCondition[] = ['healthy', 'justStarted', 'catchingUp', 'suspect']

function successor(broker: number, condition: BrokerCondition, more: Partial<InSyncVoter> = {}): InSyncVoter {
  return { broker, condition, hasWholeLog: true, failures: 0, received: 0, ...more }
}

function choose(condition: BrokerCondition, successors: InSyncVoter[], more: Partial<LeaderFacts> = {}) {
  const usual = {
    isStalled: false,
    hasSlowDisk: false,
    isPinned: false,
    mayUseReserve: false,
    voters: 3,
    survivors: [],
    offer: null,
    defect: null,
  }
  return chooseLeader({ ...usual, condition, successors, ...more })
}

const voter = fc.record({
  condition: fc.constantFrom<BrokerCondition>(...fit, 'degraded', 'outOfSpace', 'stopping'),
  isInSync: fc.nat(4).map((n) => n > 0),
  hasWholeLog: fc.boolean(),
  stallsWhenFull: fc.boolean(),
  hasSlowDisk: fc.boolean(),
  failures: fc.nat(2),
  received: fc.nat(3),
})
const scene = fc.record({
  voters: fc.array(voter, { minLength: 1, maxLength: 5 }),
  first: fc.nat(4),
  requested: fc.option(fc.nat(4)),
  reason: fc.constantFrom('preferred' as const, 'joined' as const),
  mayUseReserve: fc.boolean(),
})

t.test('under unchanged conditions the transfers end, and each goes to a broker that can lead', async (t) => {
  const reasons = new Set<string>()
  const property = fc.property(scene, ({ voters, first, requested, reason, mayUseReserve }) => {
    const all = voters.map((one, broker) => ({ ...one, broker }))
    let leader = all[first % all.length]
    let isPinned = false
    for (let transfers = 0; ; transfers++) {
      assert.ok(leader !== undefined && transfers <= 4)
      const { condition, broker, hasSlowDisk, stallsWhenFull } = leader
      const successors = all.filter((one) => one.isInSync && one.broker !== broker)
      const isStalled = condition === 'outOfSpace' && stallsWhenFull
      // An operator asks once, and the offer to the preferred leader is repeated for ever.
      const isRequest = transfers === 0 && requested !== null
      const offer = isRequest ? { to: requested, reason: 'requested' as const } : { to: 0, reason }
      const transfer = choose(condition, successors, {
        voters: all.length,
        isStalled,
        hasSlowDisk,
        isPinned,
        mayUseReserve,
        offer,
      })
      if (transfer === null) {
        const able = successors.filter((one) => fit.includes(one.condition) && one.hasWholeLog)
        assert.ok(
          fit.includes(condition) || isPinned || able.length < majority(all.length),
          'an unfit leader stays',
        )
        return
      }
      reasons.add(transfer.reason)
      leader = successors.find((one) => one.broker === transfer.to)
      assert.ok(leader !== undefined && leader.condition !== 'stopping')
      assert.ok(leader.condition !== 'outOfSpace' || condition === 'stopping')
      // A resignation cannot be taken back, so the others must be able to elect the successor.
      if (transfer.reason === 'stalled')
        assert.ok(leader.hasWholeLog && successors.length >= majority(all.length))
      isPinned = transfer.reason === 'requested' && leader.condition === 'degraded'
    }
  })
  await fc.assert(property, { numRuns: 3000 })
  t.equal(reasons.size, 7, 'every rule that the scenes can reach has fired')
})

t.test(
  'partitions are spread, with a smaller share for a cold broker and none for a worse one',
  async (t) => {
    const conditions = ['healthy', 'healthy', 'justStarted', 'catchingUp'] as const
    const targets: (number | undefined)[] = []
    const received = (broker: number) => targets.filter((to) => to === broker).length
    for (let n = 0; n < 50; n++) {
      const successors = conditions.map((one, broker) =>
        successor(broker, one, { received: received(broker) }),
      )
      targets.push(choose('stopping', successors)?.to)
    }
    t.same([0, 1, 2, 3].map(received), [20, 20, 10, 0])
  },
)

t.test('after a failed transfer the next successor is tried', async (t) => {
  t.equal(choose('stopping', [successor(1, 'healthy', { failures: 1 }), successor(2, 'degraded')])?.to, 2)
})

t.test('a slow disk neither gets its partitions back, nor gives them to an unfit broker', async (t) => {
  for (const reason of ['preferred', 'joined', 'fasterDisk'] as const)
    for (const condition of ['suspect', 'degraded', 'outOfSpace', 'stopping'] as const)
      t.equal(choose('healthy', [successor(1, condition)], { offer: { to: 1, reason } }), null)
})

t.test('a degraded leader stays if the election would need its slow disk', async (t) => {
  t.equal(choose('degraded', [successor(1, 'healthy')], { hasSlowDisk: true }), null)
  t.equal(choose('degraded', [successor(1, 'healthy')])?.to, 1)
})

t.test(
  'a damaged leader leaves only for an intact replica whose broker would keep the partition',
  async (t) => {
    const defect = { reason: 'damaged', intact: [1, 3] } as const
    for (const condition of ['degraded', 'outOfSpace', 'stopping'] as const) {
      const unfit = [successor(1, condition), successor(2, 'healthy')]
      t.equal(choose('healthy', unfit, { defect }), null)
      t.same(choose('healthy', [...unfit, successor(3, 'suspect')], { defect }), { to: 3, reason: 'damaged' })
    }
    t.equal(choose('outOfSpace', [successor(1, 'degraded')], { defect })?.to, 1)
  },
)

t.test('a replica that is set aside leaves for the best broker that is not stopping', async (t) => {
  const more = { defect: { reason: 'quarantined' }, isPinned: true } as const
  t.equal(choose('degraded', [successor(1, 'outOfSpace'), successor(2, 'healthy')], more)?.to, 2)
  t.equal(choose('degraded', [successor(1, 'stopping'), successor(2, 'outOfSpace')], more)?.to, 2)
})

t.test('a leader leaves a hung disk for the longest log, if the survivors can elect it', async (t) => {
  const behind = [2, 1].map((broker) => successor(broker, 'healthy', { hasWholeLog: false }))
  for (const inSync of [[], behind])
    t.same(choose('healthy', inSync, { isStalled: true, survivors: behind }), { to: 2, reason: 'hung' })
  const survivors = [successor(1, 'healthy'), successor(2, 'outOfSpace')]
  t.equal(choose('healthy', [], { isStalled: true, survivors }), null)
})
