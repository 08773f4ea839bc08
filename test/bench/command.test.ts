// @slow starts the command a dozen times
/** The arguments of `npm run bench`. */
import { join } from 'node:path'
import t from 'tap'
import { benchmarks } from '../../bench/benchmarks.ts'
import { root } from '../runner/tiers.ts'
import { attempt } from '../wire/clients.ts'

const bench = (...args: string[]) => attempt(process.execPath, [join(root, 'bench/bench.ts'), ...args])

t.test('without a name, it lists the benchmarks', async (t) => {
  const { code, stdout } = await bench()
  t.equal(code, 0)
  for (const name of Object.keys(benchmarks)) t.match(String(stdout), `\n  ${name} `)
})

t.test('the measurement of a release lists its parts, and refuses an unknown one', async (t) => {
  const args = [join(root, 'bench/release.ts'), '--only', 'all']
  t.match(await attempt(process.execPath, args), {
    code: 2,
    stderr: /no part 'all'.*\n {2}one-broker +\d+ min/s,
  })
})

t.test('what it cannot honour is refused', async (t) => {
  const refusals = {
    toString: /there is no benchmark 'toString'/,
    'load --fast': /Unknown option '--fast'/,
    'load --only lz5': /load has no scenario 'lz5'/,
    'load --runs 0': /--runs takes a positive integer/,
    'defaults --rounds 1.5': /--rounds takes a positive integer/,
    'load --build /nonexistent': /lograft.js does not exist/,
    'load --quick --save': /--save excludes --quick/,
    'defaults --seconds 2 --save': /--save excludes --quick, --seconds/,
    'defaults --build . --save': /--build without --kafka/,
    'defaults --kafka --alone': /exclude each other/,
    'load --node /nonexistent': /--node takes a path/,
    'micro --alone': /micro does not accept --alone/,
  }
  for (const [line, message] of Object.entries(refusals))
    t.match(await bench(...line.split(' ')), { code: 2, stderr: message }, line)
})
