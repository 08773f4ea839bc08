import assert from 'node:assert/strict'
import t from 'tap'
import {
  chooseSuccessor,
  controllerTarget,
  nextQuorumStep,
  type QuorumFacts,
} from '../../../src/broker/controller/quorum-step.ts'
import fc from '../../support/fast-check.ts'

const ids = [1, 2, 3, 4, 5, 6]
const few = fc.subarray(ids, { maxLength: 2 })
const some = fc.subarray(ids, { minLength: 1 })
const anyFacts = fc
  .record({
    stored: fc.subarray(ids),
    founders: some,
    voters: some,
    retired: few,
    down: few,
    leaving: few,
    mayShrink: fc.boolean(),
  })
  .map(({ retired, down, ...rest }): QuorumFacts => {
    const connected = ids.filter((id) => !down.includes(id) && !retired.includes(id))
    const brokers = new Map(ids.map((id) => [id, { id, rack: null }]))
    return {
      ...rest,
      brokers,
      retired: new Set(retired),
      connected,
      inSync: connected,
      outdated: [],
      rebuilt: [],
    }
  })

function settle(facts: QuorumFacts, stepsLeft = 5): QuorumFacts {
  assert(stepsLeft > 0, 'the steps end')
  const step = nextQuorumStep(facts)
  if (step.type === 'storeTarget') return settle({ ...facts, stored: step.target }, stepsLeft - 1)
  if (step.type !== 'changeVoters') return facts
  const down = step.voters.filter((id) => !facts.connected.includes(id))
  assert(down.length < step.voters.length / 2, 'a majority is connected')
  assert(
    down.every((id) => facts.voters.includes(id)),
    'no dead broker is added',
  )
  assert(!step.voters.some((id) => facts.retired.has(id) || facts.leaving.includes(id)))
  return settle({ ...facts, voters: step.voters }, stepsLeft - 1)
}

t.test(
  'the steps end, keep a majority, and leave the target intact after an abandoned decommission',
  async (t) => {
    const property = fc.property(anyFacts, (facts) => {
      const present = ids.filter((id) => !facts.retired.has(id))
      const after = settle({ ...settle(facts), leaving: [], connected: present, inSync: present })
      const target = controllerTarget(facts)
      assert.equal(after.voters.length, Math.min(target.length, present.length))
      assert(target.every((id) => facts.retired.has(id) || after.voters.includes(id)))
    })
    await t.resolves(fc.assert(property, { numRuns: 2000 }))
  },
)

t.test('outdated voters never lower the majority, and are not counted on for it', async (t) => {
  const property = fc.property(anyFacts, some, (drawn, outdated) => {
    const facts = { ...drawn, stored: drawn.voters, retired: new Set<number>(), leaving: [], outdated }
    const needed = Math.floor(facts.voters.length / 2) + 1
    const able = facts.voters.filter((id) => facts.connected.includes(id) && !outdated.includes(id))
    const after = settle(facts)
    assert.equal(Math.floor(after.voters.length / 2) + 1, needed)
    if (facts.voters.some((id) => outdated.includes(id)))
      assert.equal(nextQuorumStep(after).type, able.length < needed ? 'blocked' : 'wait')
  })
  await t.resolves(fc.assert(property, { numRuns: 2000 }))
})

t.test(
  'a decommission during a disk replacement keeps a majority of the remaining controllers',
  async (t) => {
    const [facts] = await fc.sample(anyFacts, { numRuns: 1 })
    const stepOf = (stored: number[], voters: number[], connected: number[]) =>
      nextQuorumStep({
        ...facts!,
        ...{ stored, voters, connected, inSync: connected },
        ...{ retired: new Set<number>(), leaving: [3], outdated: [4] },
      })
    const four = [1, 2, 3, 4]
    t.strictSame(
      stepOf(four, four, [1, 2, 3, 5]),
      { type: 'changeVoters', voters: [1, 2, 5, 4] },
      'a successor',
    )
    t.strictSame(stepOf(four, four, [1, 2, 3]), { type: 'changeVoters', voters: [1, 2] }, 'two of three')
    t.equal(stepOf([1, 3, 4], [1, 3], [1, 3]).type, 'blocked', 'one of two')
  },
)

t.test('a successor needs its own host, and preferably is not draining and has its own rack', async (t) => {
  const brokers = [
    { id: 1, rack: 'a', hostName: 'one' },
    { id: 2, rack: 'b', hostName: 'one' },
    { id: 3, rack: 'b', isDraining: true },
    { id: 4, rack: 'a' },
    { id: 5, rack: 'b' },
  ]
  const byId = new Map(brokers.map((broker) => [broker.id, broker]))
  t.strictSame(
    [2, 3, 4, 5].map((count) => chooseSuccessor(byId, [1], ids.slice(0, count))),
    [undefined, 3, 4, 5],
  )
})
