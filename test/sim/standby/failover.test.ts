// @slow
// @isolated plants bugs in the process
import t from 'tap'
import { Copies } from '../../../src/machines/cluster/copies.ts'
import { RecordCopier } from '../../../src/tools/migrate/records/record-copier.ts'
import { method } from '../bugs/patch.ts'
import { simulateFailover } from './failover.ts'

const seeds = Number(process.env.LOGRAFT_FAILOVER_SEEDS ?? 1)
t.setTimeout(120_000 * (seeds + 2))

for (let seed = 0; seed < seeds; seed++)
  t.test(`seed ${seed}`, async (t) => t.strictSame(await simulateFailover(seed), []))

const bugs = [
  {
    name: 'brokers admit a migration whose topics are promoted',
    caughtBy: /^changed-after-promotion/m,
    plant: method(Copies.prototype, 'phaseOf', () => () => 'copying'),
  },
  {
    name: 'offsets do not wait for the records after an open transaction',
    caughtBy: /^skipped-work/m,
    plant: method(
      RecordCopier.prototype,
      'progress',
      (original) =>
        function () {
          return original.call(this).map((one) => ({ ...one, targetEnd: one.sourceEnd }))
        },
    ),
  },
]

for (const { name, caughtBy, plant } of bugs) {
  t.test(`planted: ${name}`, async (t) => {
    t.teardown(plant())
    let found = ''
    for (let seed = 0; seed < 12 && !caughtBy.test(found); seed += 2)
      found = (await simulateFailover(seed)).join('\n')
    t.match(found, caughtBy)
  })
}
