import assert from 'node:assert/strict'
import t from 'tap'
import { runSteps } from '../../../../src/base/steps.ts'
import type { Assignor, Cohort } from '../../../../src/machines/groups/assignors/assignor.ts'
import { rangeAssignor } from '../../../../src/machines/groups/assignors/range.ts'
import { assignedPairsMax, shareAssignor } from '../../../../src/machines/groups/assignors/share.ts'
import { uniformAssignor } from '../../../../src/machines/groups/assignors/uniform.ts'
import type { Assignment } from '../../../../src/machines/groups/modern/partitions.ts'
import fc from '../../../support/fast-check.ts'

type Targets = ReadonlyMap<string, Assignment>

/** The partition counts of topics, and for each member the topics that it subscribes to, as a bit mask. */
interface Shape {
  readonly counts: readonly number[]
  readonly masks: readonly number[]
}

function cohortsOf({ counts, masks }: Shape, previous: Targets = new Map()): Cohort[] {
  const topics = counts.map((partitions, at) => ({ name: `t${at}`, topicId: `t${at}`, partitions }))
  return [...new Set(masks)]
    .filter((mask) => mask !== 0)
    .map((mask) => ({
      topics: topics.filter((_, at) => mask === -1 || (mask >> at) & 1),
      members: masks.flatMap((own, at) =>
        own === mask ? { id: `m${at}`, instanceId: null, target: previous.get(`m${at}`) ?? new Map() } : [],
      ),
    }))
}

const listOf = (target: Assignment | undefined) =>
  [...(target ?? [])].flatMap(([topicId, all]) => all.map((index) => `${topicId}-${index}`))
const partitionsOf = ({ topics }: Pick<Cohort, 'topics'>) =>
  topics.flatMap(({ topicId, partitions }) =>
    Array.from({ length: partitions }, (_, index) => `${topicId}-${index}`),
  )
const spread = (numbers: readonly number[]) => Math.max(...numbers) - Math.min(...numbers)

/** Mask 0 is a member that is absent, and -1 one that subscribes to everything. */
const shapes = (mask: fc.Arbitrary<number>) =>
  fc.record({
    counts: fc.array(fc.integer({ min: 1, max: 12 }), { minLength: 1, maxLength: 4 }),
    masks: fc.array(mask, { minLength: 1, maxLength: 14 }),
  })
const anyShape = shapes(fc.integer({ min: -1, max: 15 }))
const homogeneous = shapes(fc.constantFrom(-1, -1, 0))

/** Runs the assignor on a sequence of groups, each with the targets of the one before. */
function forHistories(
  assignor: Assignor,
  shape: fc.Arbitrary<Shape>,
  check: (cohorts: Cohort[], targets: Targets) => void,
): void {
  const property = fc.property(fc.array(shape, { minLength: 1, maxLength: 4 }), (history) => {
    let targets: Targets = new Map()
    for (const next of history) {
      const cohorts = cohortsOf(next, targets)
      targets = runSteps(assignor(cohorts))
      for (const cohort of cohorts) {
        const subscribed = partitionsOf(cohort)
        for (const { id } of cohort.members)
          assert.ok(listOf(targets.get(id)).every((one) => subscribed.includes(one)))
      }
      check(cohorts, targets)
      assert.deepEqual(runSteps(assignor(cohortsOf(next, targets))), targets, 'a second run changes nothing')
    }
  })
  fc.assert(property, { numRuns: Number(process.env.LOGRAFT_MODEL_SEEDS ?? 100) })
}

function assertOneOwner(cohorts: readonly Cohort[], targets: Targets): void {
  assert.deepEqual(
    [...targets.values()].flatMap(listOf).sort(),
    [...new Set(cohorts.flatMap(partitionsOf))].sort(),
  )
}

t.test('uniform: each partition has one owner, and no subscriber with two partitions fewer', async (t) => {
  forHistories(uniformAssignor, anyShape, (cohorts, targets) => {
    assertOneOwner(cohorts, targets)
    for (const cohort of cohorts) {
      const subscribed = partitionsOf(cohort)
      const least = Math.min(...cohort.members.map(({ id }) => listOf(targets.get(id)).length))
      for (const owned of [...targets.values()].map(listOf)) {
        assert.ok(owned.length <= least + 1 || !owned.some((one) => subscribed.includes(one)))
      }
    }
  })
  t.pass()
})

t.test(
  'uniform: with equal subscriptions, members keep as many partitions as the balance allows',
  async (t) => {
    forHistories(uniformAssignor, homogeneous, ([cohort], targets) => {
      if (cohort === undefined) return
      const all = partitionsOf(cohort)
      const { members } = cohort
      const before = members
        .map(({ target }) => listOf(target).filter((one) => all.includes(one)).length)
        .sort((a, b) => b - a)
      const quota = (rank: number) =>
        Math.floor(all.length / members.length) + (rank < all.length % members.length ? 1 : 0)
      const kept = members.flatMap(({ id, target }) =>
        listOf(targets.get(id)).filter((one) => listOf(target).includes(one)),
      )
      assert.equal(
        kept.length,
        before.reduce((sum, count, rank) => sum + Math.min(count, quota(rank)), 0),
      )
    })
    t.pass()
  },
)

t.test(
  'range: each partition has one owner, and each topic is split into equal contiguous ranges',
  async (t) => {
    forHistories(rangeAssignor, anyShape, (cohorts, targets) => {
      assertOneOwner(cohorts, targets)
      for (const topic of new Set(cohorts.flatMap(({ topics }) => topics))) {
        const subscribers = cohorts
          .filter(({ topics }) => topics.includes(topic))
          .flatMap(({ members }) => members)
        const ranges = subscribers.map(({ id }) => targets.get(id)?.get(topic.topicId) ?? [])
        assert.ok(spread(ranges.map(({ length }) => length)) <= 1)
        for (const range of ranges) assert.ok(range.length === 0 || spread(range) === range.length - 1)
      }
    })
    t.pass()
  },
)

t.test('range: topics are co-partitioned, and static members are ordered by instance id', async (t) => {
  const topics = ['x', 'y'].map((name) => ({ name, topicId: name, partitions: 3 }))
  const members = [
    { id: 'a', instanceId: 'second', target: new Map() },
    { id: 'b', instanceId: 'first', target: new Map() },
  ]
  const targets = runSteps(rangeAssignor([{ topics, members }]))
  t.strictSame(
    [listOf(targets.get('b')), listOf(targets.get('a'))],
    [
      ['x-0', 'x-1', 'y-0', 'y-1'],
      ['x-2', 'y-2'],
    ],
  )
})

t.test('share: every member has all partitions of its topics', async (t) => {
  forHistories(shareAssignor, fc.oneof(anyShape, homogeneous), (cohorts, targets) => {
    for (const cohort of cohorts)
      for (const { id } of cohort.members) assert.deepEqual(listOf(targets.get(id)), partitionsOf(cohort))
  })
  t.pass()
})

t.test('share: a group beyond the bound covers all partitions evenly', async (t) => {
  for (const [members, partitions, width] of [
    [200, 100, 100],
    [200, 101, 100],
    [1000, 21, 20],
    [7, 9001, 2857],
    [3, 30_001, 10_001],
  ] as const) {
    const targets = runSteps(
      shareAssignor(cohortsOf({ counts: [partitions], masks: Array(members).fill(-1) })),
    )
    const sharing = Array<number>(partitions).fill(0)
    for (const target of targets.values()) {
      assert.equal(new Set(target.get('t0')).size, width)
      for (const index of target.get('t0') ?? []) sharing[index] = (sharing[index] ?? 0) + 1
    }
    t.ok(Math.min(...sharing) >= 1 && spread(sharing) <= 1, `${members} members, ${partitions} partitions`)
    t.ok(members * width <= Math.max(assignedPairsMax, partitions + members))
  }
})

t.test('the assignors yield regularly while they assign 50,000 partitions', async (t) => {
  const cohorts = cohortsOf({ counts: Array(50).fill(1000), masks: Array(500).fill(-1) })
  for (const assignor of [uniformAssignor, rangeAssignor, shareAssignor]) {
    t.ok([...assignor(cohorts)].length >= 4, assignor.name)
  }
})
