// @slow runs each example in a process of its own
/** Runs the programs in examples/ as their README says, against the built package. */
import { execFile } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import t from 'tap'

const root = new URL('../', import.meta.url)
const node = (...words: string[]) =>
  promisify(execFile)(process.execPath, words, { cwd: fileURLToPath(root), timeout: 120_000 })

const outputs: Readonly<Record<string, readonly (string | RegExp)[]>> = {
  'event-sourcing.js': [
    'three concurrent withdrawals of 40 from 100: accepted, accepted, rejected',
    'a snapshot covers 3 events',
    'a new instance starts from it, with a balance of 20',
  ],
  'exactly-once.js': [
    'payment 15: the leader of receipts was killed',
    'payment 35: the processor crashed',
    // The failover may abort one more transaction than the crash does.
    /^\d+ receipts were written, and [1-9]\d* of them aborted$/,
    '50 receipts are committed, for 50 different payments',
  ],
  'order-service.js': [
    'shipped to ada: 1 desk, 4 chairs',
    'shipped to bob: 2 lamps',
    'shipped to eve: 1 shelf',
    'failed for bob: {"item":"sofas","quantity":0}',
  ],
}

t.jobs = 2

for (const [name, expected] of Object.entries(outputs)) {
  t.test(`${name} prints its results and exits`, async (t) => {
    const lines = (await node(`examples/${name}`)).stdout.trimEnd().split('\n')
    const matched = lines.map((line, index) => {
      const pattern = expected[index]
      return pattern instanceof RegExp && pattern.test(line) ? pattern : line
    })
    t.strictSame(matched, expected)
  })
}

t.test(
  'every example is tested, is listed in the README, and imports only public entry points',
  async (t) => {
    const names = readdirSync(new URL('examples', root)).filter((name) => name.endsWith('.js'))
    t.strictSame(names.sort(), Object.keys(outputs))
    const read = (name: string) => readFileSync(new URL(`examples/${name}`, root), 'utf8')
    for (const name of names) {
      t.ok(read('README.md').includes(`node examples/${name}`), name)
      for (const [, specifier] of read(name).matchAll(/ from '(.*)'$/gm))
        t.match(specifier, /^(node:|lograft\b)/)
    }
  },
)

t.test('the examples type-check', async (t) => {
  await t.resolves(node('node_modules/typescript/bin/tsc', '-p', 'examples'))
})
