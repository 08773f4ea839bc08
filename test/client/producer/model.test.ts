// @slow explores more than 100,000 states
import { readFileSync } from 'node:fs'
import { transformSync } from 'esbuild'
import t from 'tap'
import { Sequencer } from '../../../client/producer/sequencer.ts'
import { isLongRun } from '../../support/long-run.ts'
import { explore, type Scenario } from './model.ts'

const small = (count: number): number[][] => Array.from({ length: count }, () => [1])
const transactions = [[[1], [3, 3]], small(2)]

/** The broker accepts batches up to a size of 4. */
const scenarios = {
  'three batches': { rounds: [small(3)], faults: 3 },
  'more batches than the broker remembers': { rounds: [small(7)], faults: 2 },
  'a batch that is split twice': { rounds: [[[3, 3, 1, 1], [1]]], faults: 2 },
  'records above the limit': { rounds: [[[1], [5, 5], [1]], small(2)], faults: 2 },
  'the last epoch': { rounds: [small(4)], faults: 2, epoch: 32767 },
  'transaction.version 2': { rounds: transactions, faults: 2, bumps: 'always' },
  'transaction.version 1': { rounds: transactions, faults: 2, bumps: 'afterAbort' },
  'transactions before Kafka 2.5': { rounds: transactions, faults: 2, bumps: 'never' },
} satisfies Record<string, Scenario>

for (const [name, scenario] of Object.entries(scenarios)) {
  t.test(`records are stored once and in order, and outcomes are true: ${name}`, async (t) => {
    const { states, violation } = explore(Sequencer, {
      ...scenario,
      faults: scenario.faults + (isLongRun ? 1 : 0),
    })
    t.equal(violation, null, `${states} states`)
  })
}

/** Replaces a piece of the compiled sequencer. */
type Edit = readonly [string, string]

const pipelineAtOnce: Edit = ['this.renumberFrom(0)', "this.renumberFrom(0); this.state = 'pipelining'"]
const renumberAnything: Edit = ['return startsBy(batch, this.lastPossiblyStored)', 'return false']
const ignoreWindow: Edit = [' && !isOvertaken', '']
const bothMarks = 'Math.max(this.lastAcknowledged, this.lastInDoubt)'

const bugs: readonly (readonly [name: string, keyof typeof scenarios, caughtBy: string, ...Edit[]])[] = [
  ['the first batch is pipelined', 'three batches', 'needless', pipelineAtOnce],
  ['an overtaken first batch is renumbered', 'three batches', 'order', pipelineAtOnce, renumberAnything],
  ['the last acknowledged sequence is ignored', 'three batches', 'order', [bothMarks, 'this.lastInDoubt']],
  ['a batch in doubt is renumbered', 'three batches', 'duplicate', [bothMarks, 'this.lastAcknowledged']],
  [
    'a retry leaves the last five batches',
    'more batches than the broker remembers',
    'needless',
    ignoreWindow,
  ],
  [
    'a retry that has left them is renumbered',
    'more batches than the broker remembers',
    'duplicate',
    ignoreWindow,
    renumberAnything,
  ],
  [
    'the numbers of a failed batch are used again',
    'records above the limit',
    'lost',
    [
      "batch.sequence >= 0) this.state = 'broken'",
      'batch.sequence >= 0 && this.unresolved.length === 0) this.nextSequence = batch.sequence',
    ],
  ],
  [
    'the parts of a half are queued after the other half',
    'a batch that is split twice',
    'order',
    [
      'this.replace(batch, parts)',
      'this.replace(batch, []); this.unresolved.splice(batch.count === 2 ? 1 : 0, 0, ...parts)',
    ],
    renumberAnything,
  ],
  [
    'parts forget that the whole may be stored',
    'a batch that is split twice',
    'untruthful',
    ['part.unknownOutcomes = batch.unknownOutcomes', ''],
  ],
  ['a final error hides a lost response', 'three batches', 'untruthful', ['batch.unknownOutcomes++', '']],
  [
    'a batch that cannot be renumbered is retried',
    'three batches',
    'stuck',
    ["this.isPinned(batch) ? 'abandon' : 'retry'", "'retry'"],
  ],
  ['the epoch overflows', 'the last epoch', 'epoch', ['>= epochMax', '> epochMax']],
]

async function planted(edits: readonly Edit[]): Promise<typeof Sequencer> {
  let code = transformSync(
    readFileSync(new URL('../../../client/producer/sequencer.ts', import.meta.url), 'utf8'),
    { loader: 'ts' },
  )
    .code.replaceAll('"', "'")
    .replace(/\/\/.*/g, '')
    .replace(/\s+/g, ' ')
  for (const [before, after] of edits) {
    if (!code.includes(before)) throw new Error(`the sequencer has no '${before}'`)
    code = code.replace(before, after)
  }
  const edited = (await import(`data:text/javascript,${encodeURIComponent(code)}`)) as {
    Sequencer: typeof Sequencer
  }
  return edited.Sequencer
}

for (const [name, scenario, caughtBy, ...edits] of bugs) {
  t.test(`the model catches a planted bug: ${name}`, async (t) => {
    t.match(explore(await planted(edits), scenarios[scenario], caughtBy).violation, `${caughtBy} after`)
  })
}
