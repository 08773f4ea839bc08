import t from 'tap'
import { bugs } from './bugs.ts'
import { judge } from './hunt.ts'

const bug = { caughtBy: /^lost-write / }
const lost = 'lost-write t0-0: v3 is gone'

t.test('the finding that a bug names catches it, also among others', async (t) => {
  t.same(judge(bug, ['hangs: liveness', lost]), { outcome: 'caught', finding: lost })
})

t.test('an unrelated violation or a failed assertion does not catch it', async (t) => {
  for (const finding of ['hangs: liveness', 'uncaught: Error: the log ends before its start'])
    t.same(judge(bug, [finding]), { outcome: 'missed', finding })
})

t.test('an exception of a broken edit voids the run, even if the named finding follows', async (t) => {
  const exceptions = [
    'uncaught: ReferenceError: records is not defined',
    'uncaught: SyntaxError: Unexpected token',
    'n1 does not start: TypeError: Assignment to constant variable.',
    "t0-0 is offline on n1: Cannot read properties of undefined (reading 'end')",
  ]
  for (const finding of exceptions) t.same(judge(bug, [lost, finding]), { outcome: 'broken', finding })
})

t.test('no planted bug accepts any crash as its catch, and no two have the same name', async (t) => {
  const crash = 'uncaught: Error: anything'
  t.same(
    bugs.filter(({ caughtBy }) => caughtBy.test(crash)).map(({ name }) => name),
    [],
  )
  t.equal(new Set(bugs.map(({ name }) => name)).size, bugs.length)
})
