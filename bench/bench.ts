/** `npm run bench -- NAME`: runs one benchmark, prints its table, and saves its results on request. */
import { existsSync, writeSync } from 'node:fs'
import { argumentsOf, exitWithUsage } from '../test/support/arguments.ts'
import type { Results } from './benchmark.ts'
import { type Scenario, select } from './benchmark.ts'
import { benchmarks, isBenchmarkName } from './benchmarks.ts'
import { executableIn, versionOf } from './builds.ts'
import { keepPageCacheFull } from './page-cache.ts'
import { readResults, runOf, saveResults } from './results.ts'
import { useOwnTemporaryDirectory } from './scratch.ts'
import { fullTable } from './tables.ts'
import { verdictsOf } from './verdicts.ts'

const groupOf = ({ part, isOptional }: Scenario) =>
  isOptional ? 'optional' : part === undefined ? 'scenarios' : `part ${part}`
const linesOf = (all: readonly Scenario[]) =>
  [...new Set(all.map(groupOf))].map(
    (group) => `${group}: ${all.flatMap((one) => (groupOf(one) === group ? one.name : [])).join(', ')}`,
  )

const list = Object.entries(benchmarks).map(([name, { summary, scenarios, flags }]) =>
  [
    `  ${name.padEnd(12)}${summary}`,
    ...linesOf(scenarios),
    ...(flags.length === 0 ? [] : [`accepts: ${flags.map((flag) => `--${flag}`).join(', ')}`]),
  ].join(`\n${' '.repeat(16)}`),
)

const usage = `
usage: npm run bench -- NAME [FLAGS]

${list.join('\n')}

  --only NAME,NAME    run only these scenarios or parts
  --runs N            repeat everything with new processes, and report the median and range of the runs
  --quick             one short round, which only shows that the benchmark works
  --fill-page-cache   fill free memory with clean pages before each turn
  --save              replace these scenarios in bench/results; \`npm run docs\` then updates the manual

  --rounds N          rounds in each run; with --runs, one is enough
  --seconds N         the length of a turn
  --build DIRECTORY   compare with this built checkout of lograft instead of Kafka
  --kafka             with --build: compare with both
  --node PATH         the Node of lograft's brokers, or of the clients in typed
  --alone             run lograft without a peer
  --node-flag=FLAG    pass a flag to lograft's brokers, such as --cpu-prof; repeatable

The benchmarks need Linux. Kafka and its clients come from \`npm run test:install\`.
`

const [name, ...args] = process.argv.slice(2)
if (name === undefined || name === '--help') {
  process.stdout.write(usage.trimStart())
  process.exit(0)
}
if (!isBenchmarkName(name)) exitWithUsage(`there is no benchmark '${name}'`, usage)
const benchmark = benchmarks[name]

const {
  only,
  runs,
  quick,
  save,
  'fill-page-cache': fillsPageCache,
  rounds,
  seconds,
  ...otherFlags
} = argumentsOf(
  usage,
  {
    only: { type: 'string' },
    runs: { type: 'string', default: '1' },
    quick: { type: 'boolean', default: false },
    save: { type: 'boolean', default: false },
    'fill-page-cache': { type: 'boolean', default: false },
    rounds: { type: 'string' },
    build: { type: 'string' },
    seconds: { type: 'string' },
    kafka: { type: 'boolean' },
    node: { type: 'string' },
    alone: { type: 'boolean' },
    'node-flag': { type: 'string', multiple: true },
  },
  args,
)
const flags = {
  ...otherFlags,
  ...(rounds !== undefined && { rounds: Number(rounds) }),
  ...(seconds !== undefined && { seconds: Number(seconds) }),
}
const chosen = only?.split(',')
const problem = findProblem()
if (problem !== undefined) exitWithUsage(problem, usage)

useOwnTemporaryDirectory()
if (fillsPageCache) keepPageCacheFull()
const scenarios = select(benchmark.scenarios, chosen)
const { node } = flags
const results: Results = {}
const saved = readResults(name)
// Neither a late failure nor Ctrl-C may cost the scenarios before it.
process.once('exit', () =>
  writeSync(
    1,
    [
      fullTable(scenarios, results, saved),
      ...verdictsOf(scenarios, results),
      ...(benchmark.judge?.(results) ?? []),
      '',
    ].join('\n'),
  ),
)
for (let run = 1; run <= Number(runs); run++) {
  for await (const [scenario, samples] of benchmark.run(scenarios, { ...flags, quick, run })) {
    results[scenario.name] = [...(results[scenario.name] ?? []), runOf(samples, node && versionOf(node))]
    if (save) saveResults(name, results)
    process.stderr.write(
      `run ${run} of ${runs}: measured ${scenario.name} after ${Math.round(process.uptime())} s\n`,
    )
  }
}

function findProblem(): string | undefined {
  const refused = Object.keys(flags).find((flag) => !benchmark.flags.some((own) => own === flag))
  if (refused !== undefined) return `${name} does not accept --${refused}`
  const unknown = chosen?.find((one) => select(benchmark.scenarios, [one]).length === 0)
  if (unknown !== undefined) return `${name} has no scenario '${unknown}'`
  for (const [flag, count = '1'] of Object.entries({ runs, rounds, seconds }))
    if (!/^[1-9]\d*$/.test(count)) return `--${flag} takes a positive integer, not '${count}'`
  const { build, alone, kafka } = flags
  if (build !== undefined && alone) return '--build and --alone exclude each other'
  if (kafka && alone) return '--kafka and --alone exclude each other'
  const lacksKafka = alone || (build !== undefined && !kafka && benchmark.flags.includes('kafka'))
  if (save && (quick || lacksKafka || seconds !== undefined || flags['node-flag'] !== undefined))
    return 'saved results are published, so --save excludes --quick, --seconds, --node-flag, --alone, and --build without --kafka'
  if (flags.node !== undefined && !existsSync(flags.node))
    return `--node takes a path, and ${flags.node} does not exist`
  if (build !== undefined && !existsSync(executableIn(build)))
    return `${executableIn(build)} does not exist: run \`npm ci && npm run build\` in ${build}`
  return undefined
}
