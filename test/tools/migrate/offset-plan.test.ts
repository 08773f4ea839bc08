import t from 'tap'
import { planOffsets, type TargetGroup } from '../../../src/tools/migrate/offset-plan.ts'
import { whole } from '../../support/whole.ts'

const at = (offset: number, metadata = 'm') => ({ topic: 'orders', partition: 0, offset, metadata })

interface Situation {
  readonly source: number
  readonly target?: number
  readonly state?: TargetGroup['state']
  readonly copiedEnd?: number
  readonly remembered?: number
}

function plan({ source, target, state = 'unused', copiedEnd = 100, remembered }: Situation) {
  const copied = new Map(remembered === undefined ? [] : [['orders-0', remembered]])
  const offsets = target === undefined ? [] : [at(target)]
  return planOffsets(
    [at(source)],
    { offsets, state, copied },
    new Map([['orders-0', { copiedEnd, sourceEnd: 100 }]]),
  )
}

function assertPlan(situation: Situation, commits: object[], problem?: RegExp): void {
  const { commits: planned, problems } = plan(situation)
  t.strictSame(planned, commits, JSON.stringify(situation))
  t.match(problems.join(), problem ?? /^$/)
}

t.test('an unused group gets the offset with its metadata', async () => {
  assertPlan({ source: 5 }, [at(5)])
  assertPlan({ source: 0, copiedEnd: 0 }, [at(0)])
  assertPlan({ source: -2 }, [at(-2)])
  assertPlan({ source: 5, target: 3 }, [at(5)])
  assertPlan({ source: 5, target: 5 }, [])
})

t.test('a change of the metadata alone is copied', async (t) => {
  const target = { offsets: [at(5, 'old')], state: 'unused', copied: new Map() } as const
  const ranges = new Map([['orders-0', { copiedEnd: 5, sourceEnd: 5 }]])
  t.strictSame(planOffsets([at(5)], target, ranges).commits, [at(5)])
  t.strictSame(
    planOffsets([at(5)], target, new Map()).commits,
    [],
    'but not for a partition that is not copied',
  )
})

t.test('no offset lies beyond the copied records', async (t) => {
  assertPlan({ source: 50, copiedEnd: 20 }, [at(20, '')])
  assertPlan({ source: 50, target: 30, copiedEnd: 20 }, [])
  t.match(plan({ source: 500 }), whole({ commits: [at(100, '')], notes: [/after the end of orders-0/] }))
})

t.test('an offset is rewound only if this process has copied it', async () => {
  assertPlan({ source: 2, target: 5, remembered: 5 }, [at(2)])
  assertPlan({ source: 2, target: 6, remembered: 5 }, [], /orders-0 \(source 2, target 6\)/)
  assertPlan({ source: 2, target: 5 }, [], /was reset in the source/)
})

t.test('a group that has had consumers in the target keeps its offsets', async () => {
  for (const state of ['used', 'active'] as const) {
    assertPlan({ source: 5, target: 9, state, remembered: 9 }, [])
    assertPlan({ source: 5, target: 5, state }, [])
    assertPlan({ source: 5, target: 1, state }, [], /further in the source/)
  }
  assertPlan({ source: 5, state: 'used' }, [at(5)])
  assertPlan({ source: 5, state: 'active' }, [], /has members in the target/)
})

t.test('a group that is further in the target gets a warning of skipped records', async (t) => {
  const { notes } = plan({ source: 5, target: 9, state: 'used' })
  t.match(notes, whole([/orders-0 \(source 5, target 9\).* may have skipped/]))
})
