/** `npm run bench:release`: measures and saves what the manual publishes for each release. */
import { cpus } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { sumOf } from '../src/base/sum.ts'
import { argumentsOf, exitWithUsage } from '../test/support/arguments.ts'
import { select } from './benchmark.ts'
import { benchmarks } from './benchmarks.ts'
import { SharedClusters, type SharingOptions } from './clusters.ts'
import { type Part, parts, pendingSteps, type Step } from './release-plan.ts'
import { readResults, runOf, saveResults } from './results.ts'
import { useOwnTemporaryDirectory } from './scratch.ts'
import { fullTable } from './tables.ts'
import { verdictsOf } from './verdicts.ts'

const otherCoresMax = 0.5

const stateOf = (part: Part) =>
  pendingSteps(part, readResults)
    .map(({ benchmark, scenarios }) => `${benchmark} ${scenarios.join()}`)
    .join('; ') || 'measured'

const usage = `
usage: npm run bench:release -- [FLAGS]

Measures these parts in order, and saves each scenario at once. It skips what bench/results has for this release
and machine, so repeat the command to resume, and delete a result to measure it again.

${parts.map((part) => `  ${part.name.padEnd(14)}${`${part.minutes}`.padStart(3)} min  ${stateOf(part)}`).join('\n')}

  --only PART,PART    run only these parts
  --quick             one short round of every scenario, which only shows that they work and saves nothing
`

const { only, quick } = argumentsOf(usage, {
  only: { type: 'string' },
  quick: { type: 'boolean', default: false },
})
const names = only?.split(',') ?? parts.map(({ name }) => name)
const unknown = names.find((name) => !parts.some((part) => part.name === name))
if (unknown !== undefined) exitWithUsage(`there is no part '${unknown}'`, usage)
if (!quick && (await busyCores()) > otherCoresMax)
  exitWithUsage('other programs keep this machine busy, and published results need an idle one', usage)

useOwnTemporaryDirectory()
for (const part of parts.filter(({ name }) => names.includes(name))) {
  await using clusters = new SharedClusters()
  for (const step of quick ? part.steps : pendingSteps(part, readResults)) await measure(step, clusters)
}

async function measure({ benchmark: name, scenarios, ...schedule }: Step, clusters: SharedClusters) {
  const benchmark = benchmarks[name]
  const options: SharingOptions = { ...schedule, quick, run: 1, clusters }
  for await (const [scenario, samples] of benchmark.run(select(benchmark.scenarios, scenarios), options)) {
    const results = { [scenario.name]: [runOf(samples)] }
    if (!quick) saveResults(name, results)
    const lines = [
      `${name}: measured ${scenario.name} after ${(process.uptime() / 60).toFixed(1)} minutes`,
      fullTable([scenario], results, {}),
      ...verdictsOf([scenario], results),
      ...(benchmark.judge?.(results) ?? []),
    ]
    process.stdout.write(`${lines.join('\n')}\n\n`)
  }
}

async function busyCores(): Promise<number> {
  const sampleMs = 2000
  const busyMs = () => sumOf(cpus(), ({ times }) => times.user + times.nice + times.sys)
  const before = busyMs()
  await sleep(sampleMs)
  return (busyMs() - before) / sampleMs
}
