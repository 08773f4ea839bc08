// @needs recipes
// @slow starts PGlite, and shrinks failing seeds
// @release
/** The bugs that the README of examples/outbox puts into the service. */
import t from 'tap'
import type { SimulateOptions, SimulationFailed } from '../../src/testkit/simulate/testing.ts'
import { patched } from '../package/examples.ts'
import { exampleFiles, runInCopy, skip } from './outbox-project.ts'

t.setTimeout(1_800_000)

const { 'README.md': readme = '', ...correct } = exampleFiles
const bugs = [...readme.matchAll(/^## (.*)\n\n.*\n\n```diff\n([^`]*)```\n\n.*`(.*)`/gm)]
if (bugs.length !== 3) throw new Error(`the README has ${bugs.length} bugs`)

const printFailure = (options: SimulateOptions): string => `
import { simulate } from 'lograft/testing'
import { scenario } from './scenario.mjs'
const error = await simulate(${JSON.stringify(options)}, scenario).then(() => ({}), (error) => error)
console.log(JSON.stringify({ ...error, message: error.message }))`

function testBug([, title, diff = '', symptom]: readonly string[], faults?: SimulateOptions['faults']): void {
  t.test(
    `${title}: found by ${faults?.[0] ?? 'random faults'}, shrunk, and replayed in a new process`,
    { skip },
    async (t) => {
      const failureOf = (options: SimulateOptions) =>
        runInCopy<Partial<SimulationFailed>>(t, printFailure(options), patched(correct, diff))
      const { message = '', shrunk } = await failureOf({ seeds: 20, file: 'kafka.yaml', http: false, faults })
      if (shrunk == null) return t.fail('no failure was shrunk', { message })
      t.comment(JSON.stringify(shrunk.options))
      t.match(shrunk.reason, symptom)
      t.notMatch(message, 'A second run')
      t.ok([1, 2].includes(shrunk.options.faults.length), 'it needs one fault or two', { message })
      const { traceHash, elapsedMs, reason } = shrunk
      return t.match(await failureOf(shrunk.options), { traceHash, elapsedMs, message: reason })
    },
  )
}

for (const bug of bugs) testBug(bug)
// A second delivery of the order also charges twice. With only these faults, the retry is to blame.
testBug(bugs[2] ?? [], ['dropHttpResponses'])
