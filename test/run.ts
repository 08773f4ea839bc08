/** Runs compiled tests and reports them. tap's own reporters redraw the screen, which makes a CI log unreadable, or print every assertion. */
import { availableParallelism } from 'node:os'
import { Argument, Command, InvalidArgumentError, Option } from 'commander'
import { Report } from './runner/report.ts'
import { resultsOf, type SkipPolicy } from './runner/results.ts'
import { runTestProcess } from './runner/test-process.ts'
import { findTests, type Tier, tiers } from './runner/tiers.ts'

interface Options {
  readonly tier?: Tier
  readonly jobs?: number
  readonly verbose?: true
  readonly requireTools?: true
}

function positiveInteger(text: string): number {
  if (!/^[1-9]\d*$/.test(text)) throw new InvalidArgumentError('It must be a positive integer.')
  return Number(text)
}

const command = new Command('node build/test/run.js')
  .addArgument(new Argument('[paths...]', 'test files and folders, such as test/log (default: all)'))
  .addOption(new Option('--tier <tier>', 'run only the files of this tier').choices(tiers))
  .option('--jobs <n>', 'how many files run at the same time', positiveInteger)
  .option('--verbose', 'list every test (default when paths are given)')
  .option('--require-tools', 'fail a test that is skipped because a tool is not installed')
  .parse()
const { tier, jobs, verbose, requireTools } = command.opts<Options>()
const paths = command.args

function skipPolicy(): SkipPolicy {
  if (tier === 'fast') return 'none'
  return requireTools ? 'platform' : 'any'
}

/** Fast tests spend part of their time waiting for timers. Integration tests start several processes each. */
function defaultJobs(): number {
  const cores = availableParallelism()
  return tier === 'fast' ? Math.min(2 * cores, 16) : Math.max(2, Math.min(Math.floor(cores / 2), 4))
}

function selectedFiles(): string[] {
  try {
    return findTests(paths.length > 0 ? paths : ['test'], tier)
  } catch (error) {
    return command.error((error as Error).message)
  }
}

const files = selectedFiles()
const report = new Report(files, verbose ?? paths.length > 0, (line) => process.stdout.write(`${line}\n`))
const queue = files.values()
async function work(): Promise<void> {
  for (const file of queue) {
    const output = await runTestProcess(`build/${file.replace(/\.ts$/, '.js')}`)
    report.add(resultsOf(file, output, skipPolicy()))
  }
}
await Promise.all(Array.from({ length: Math.min(jobs ?? defaultJobs(), files.length) }, work))
report.end(performance.now())
process.exitCode = report.hasPassed ? 0 : 1
