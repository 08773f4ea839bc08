import t from 'tap'
import type { Holding } from './holdings.ts'
import { missingBatches } from './rollback.ts'

const holding = (node: number, hasBatch: boolean, from = 0): Holding => {
  const batches = new Map(hasBatch ? [['batch', 0]] : [])
  return { node, member: node, quorum: 'q', from, highWatermark: batches.size, batches }
}

/** Judges one batch of three replicas that `holders` have after a rollback of `nodes`. */
function verdict(nodes: number[], holders: number[], { isOld = false, now = holding(1, false) } = {}) {
  const after = [1, 2, 3].map((node) => holding(node, holders.includes(node)))
  const rollback = { nodes, after, oldest: isOld ? after : [], voters: new Map([['q', [[1, 2, 3]]]]) }
  return missingBatches(rollback, 'q', [now]).map(({ promise }) => promise ?? 'may be missing')[0] ?? 'served'
}

void t.test('a batch may be missing only if a majority was rolled back or never had it', async (t) => {
  t.equal(verdict([1], [2, 3]), 'no majority was rolled back or lacked it')
  t.equal(verdict([1], [3]), 'may be missing')
  t.equal(verdict([1, 2], [2, 3]), 'may be missing')
  t.equal(verdict([1, 2, 3], [1, 2, 3]), 'all copies had it')
  t.equal(verdict([1, 2, 3], [2, 3], { isOld: true }), 'it was committed before the first snapshot')
  t.equal(verdict([1], [2, 3], { now: holding(1, true) }), 'served')
  t.equal(verdict([1], [2, 3], { now: holding(1, false, 1) }), 'served', 'retention has removed it')
})
