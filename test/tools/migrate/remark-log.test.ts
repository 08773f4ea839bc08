import t from 'tap'
import { problemWith, type Remark, wholeCluster } from '../../../src/tools/migrate/findings.ts'
import { RemarkLog } from '../../../src/tools/migrate/remark-log.ts'

const linesOf = (remarks: readonly Remark[]) => remarks.map(({ name, message }) => `${name}: ${message}`)

t.test('like problems of partitions take one line when they arise, and one when they clear', async (t) => {
  const log = new RemarkLog()
  const outage = [0, 1, 2].map((at) =>
    problemWith({ kind: 'partition', name: `a-${at}` }, `no response at ${at}`),
  )
  const others = 'likewise for 2 other partitions: a-1, a-2'
  t.strictSame(linesOf(log.update('records', outage)), [`a-0: no response at 0; ${others}`])
  t.strictSame(log.update('records', outage), [])
  t.strictSame(linesOf(log.update('records', [])), [`a-0: the problem has cleared; ${others}`])
  t.strictSame(log.problems, [])
})

t.test('a round that fails as a whole clears no problem', async (t) => {
  const log = new RemarkLog()
  const behind = problemWith({ kind: 'group', name: 'billing' }, 'behind')
  log.update('groups', [behind])
  t.strictSame(linesOf(log.update('groups', [problemWith(wholeCluster, 'down')])), [': down'])
  t.strictSame(linesOf(log.update('groups', [behind])), [': the problem has cleared'])
})
