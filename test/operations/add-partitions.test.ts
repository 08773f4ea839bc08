import t from 'tap'
import { growthWarning } from '../../src/operations/add-partitions.ts'

const growth = { topic: 'usage', from: 3, to: 6, policy: 'delete' }

t.test('a topic that keeps a state for each key, or may do so, has a warning', async (t) => {
  t.equal(growthWarning(growth), null)
  for (const policy of ['snapshot', 'compact', 'delete,compact', 'snapshot,delete']) {
    const finding = `usage has cleanup.policy=${policy}.`
    t.match(growthWarning({ ...growth, policy }), finding)
    t.match(growthWarning({ ...growth, policy, newPolicy: 'delete' }), finding)
    t.match(growthWarning({ ...growth, newPolicy: policy }), finding)
    t.equal(growthWarning({ ...growth, policy, to: 3 }), null, 'nothing is added')
  }
  t.match(growthWarning({ ...growth, policy: null }), /cannot read its cleanup.policy/)
})
