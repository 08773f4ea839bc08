// @slow
import assert from 'node:assert/strict'
import t from 'tap'
import { runSteps } from '../../../../src/base/steps.ts'
import type { Assignor, Cohort } from '../../../../src/machines/groups/assignors/assignor.ts'
import { rangeAssignor } from '../../../../src/machines/groups/assignors/range.ts'
import {
  assignedPairsMax,
  everyPartition,
  shareAssignor,
} from '../../../../src/machines/groups/assignors/share.ts'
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
async function forHistories(
  assignor: Assignor,
  shape: fc.Arbitrary<Shape>,
  check: (cohorts: Cohort[], targets: Targets) => void,
): Promise<void> {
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
  await fc.assert(property, { numRuns: Number(process.env.LOGRAFT_MODEL_SEEDS ?? 100) })
}

function assertOneOwner(cohorts: readonly Cohort[], targets: Targets): void {
  assert.deepEqual(
    [...targets.values()].flatMap(listOf).sort(),
    [...new Set(cohorts.flatMap(partitionsOf))].sort(),
  )
}

t.test('uniform: each partition has one owner, and no subscriber with two partitions fewer', async (t) => {
  await forHistories(uniformAssignor, anyShape, (cohorts, targets) => {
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
    await forHistories(uniformAssignor, homogeneous, ([cohort], targets) => {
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
    await forHistories(rangeAssignor, anyShape, (cohorts, targets) => {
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

/** Wraps the share assignor: each member for which `asks` returns true requests all partitions. */
const withAsking =
  (asks: (member: number) => boolean): Assignor =>
  (cohorts) =>
    shareAssignor(
      cohorts.map(({ topics, members }) => ({
        topics,
        members: members.map((one) =>
          asks(Number(one.id.slice(1))) ? { ...one, assignor: everyPartition } : one,
        ),
      })),
    )

const sharingOf = (partitions: readonly string[], targets: Targets) =>
  partitions.map((one) => [...targets.values()].filter((target) => listOf(target).includes(one)).length)

t.test("share: Kafka's members get as few partitions as on Kafka, and each partition a member", async (t) => {
  await forHistories(shareAssignor, homogeneous, ([cohort], targets) => {
    if (cohort === undefined) return
    const all = partitionsOf(cohort)
    const loads = cohort.members.map(({ id }) => listOf(targets.get(id)).length)
    const sharing = sharingOf(all, targets)
    assert.ok(Math.min(...loads) >= 1 && spread(loads) <= 1)
    assert.ok(Math.min(...sharing) >= 1 && Math.max(...sharing) <= Math.ceil(loads.length / all.length))
  })
  await forHistories(shareAssignor, anyShape, (cohorts, targets) => {
    assert.ok(Math.min(...sharingOf(cohorts.flatMap(partitionsOf), targets)) >= 1)
  })
  const targets = runSteps(shareAssignor(cohortsOf({ counts: [3, 1, 1], masks: [1, 3, 5] })))
  t.strictSame([...targets.values()].map(listOf), [['t0-0'], ['t0-1', 't1-0'], ['t0-2', 't2-0']])
})

t.test(
  "share: one of Kafka's members that joins takes partitions from the others, and moves no more",
  async (t) => {
    const before = runSteps(shareAssignor(cohortsOf({ counts: [6], masks: [0, -1, -1] })))
    const after = runSteps(shareAssignor(cohortsOf({ counts: [6], masks: [-1, -1, -1] }, before)))
    for (const id of ['m1', 'm2']) t.strictSame(listOf(after.get(id)), listOf(before.get(id)).slice(0, 2))
  },
)

t.test('share: a member that asks has all partitions, and the others no more than their part', async (t) => {
  const asks = (member: number) => member % 3 === 1
  await forHistories(withAsking(asks), fc.oneof(anyShape, homogeneous), (cohorts, targets) => {
    assert.ok(Math.min(...sharingOf(cohorts.flatMap(partitionsOf), targets)) >= 1)
    for (const cohort of cohorts) {
      const [all, { length: members }] = [partitionsOf(cohort), cohort.members]
      const part = Math.ceil((Math.ceil(members / all.length) * all.length) / members)
      for (const { id } of cohort.members) {
        const own = listOf(targets.get(id))
        if (asks(Number(id.slice(1)))) assert.deepEqual(own, all)
        else if (cohorts.length === 1 && all.length > 0) assert.ok(own.length >= 1 && own.length <= part)
      }
    }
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
      withAsking(() => true)(cohortsOf({ counts: [partitions], masks: Array(members).fill(-1) })),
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
  for (const assignor of [uniformAssignor, rangeAssignor, shareAssignor, withAsking(() => true)]) {
    t.ok([...assignor(cohorts)].length >= 4, assignor.name)
  }
})
