import t from 'tap'
import { combinedPlanFor, modeNames } from './modes.ts'

t.test('a combined plan has its mode and every overlay', async (t) => {
  for (const mode of modeNames) {
    const plan = combinedPlanFor(1, { mode, overlays: ['slow-broker', 'hung-disks'] })
    t.ok(plan?.slowBroker && plan.faults.some(({ kind }) => kind === 'hangDisk'), mode)
  }
  t.match(combinedPlanFor(1, { mode: 'balancer', overlays: ['tiered'] }), {
    balancer: Object,
    tiering: Object,
  })
  t.match(combinedPlanFor(1, { mode: 'jobs', overlays: ['tiered'] }), { queue: Object, tiering: Object })
})

t.test('an overlay that fits no plan of a mode gives no plan', async (t) => {
  t.equal(combinedPlanFor(1, { mode: 'accidents', overlays: ['tiered'] }), null)
})
