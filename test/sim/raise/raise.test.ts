// @slow
// @isolated plants a bug in the process
/** LOGRAFT_RAISE_SEEDS sets the number of seeds for each fixture, and LOGRAFT_RAISE_FROM the first of them. */
import t from 'tap'
import { StandingStore } from '../../../src/broker/storage/standing-store.ts'
import { unpack } from '../../support/release-data.ts'
import { method } from '../bugs/patch.ts'
import { contentAfterRaise, readCluster, simulateRaise } from './raise.ts'

const seeds = Number(process.env.LOGRAFT_RAISE_SEEDS ?? 2)
const from = Number(process.env.LOGRAFT_RAISE_FROM ?? 0)
t.setTimeout(300_000 * seeds)

/** The fixtures of levels 4 and 5 are left out, because they need their object stores. */
const fixtures = [
  ['718c09a', 'killed'],
  ['718c09a', 'three'],
  ['68264e8', 'three'],
  ['82d36b2c', 'killed'],
  ['82d36b2c', 'three'],
  ['41595380', 'three'],
  ['e5a44734', 'three'],
  ['d99da572', 'three'],
  ['5a5c1411', 'three'],
] as const
const crashes = new Set<string>()

for (const [index, [commit, name]] of fixtures.entries()) {
  t.test(
    `${commit}/${name} is whole after crashes during the raise`,
    { timeout: 60_000 * seeds },
    async (t) => {
      const old = readCluster(unpack(t, commit, name))
      const expected = await contentAfterRaise(old)
      t.match(JSON.stringify(expected), /"records of [^"]+":\["0@/)
      for (let seed = from; seed < from + seeds; seed++) {
        const outcome = await simulateRaise(old, expected, seed * fixtures.length + index)
        t.strictSame(outcome.violations, [], `seed ${seed}`)
        for (const crash of outcome.crashes) crashes.add(crash)
      }
    },
  )
}

t.test('the crashes hit both sides of the fence', async (t) => {
  t.strictSame([...crashes].sort(), ['after the fence', 'before the fence'])
})

t.test('planted: a directory of level 1 gets no inventory before its fence', async (t) => {
  const old = readCluster(unpack(t, '718c09a', 'three'))
  const expected = await contentAfterRaise(old)
  t.teardown(method(StandingStore.prototype, 'complete', () => async () => {})())
  t.match((await simulateRaise(old, expected, 0)).violations.join('\n'), /^alarm: .*inventory\.rebuilt/m)
})
