/** Runs compiled tests and reports them. tap's own reporters redraw the screen, which makes a CI log unreadable, or print every assertion. */
import { availableParallelism } from 'node:os'
import { Argument, Command, InvalidArgumentError } from 'commander'
import { Report } from './runner/report.ts'
import { resultsOf, type SkipPolicy } from './runner/results.ts'
import { killTestProcesses, runSharedProcess } from './runner/test-process.ts'
import { batchesOf, findTests, type Tier, tiers } from './runner/tiers.ts'

interface Options {
  readonly tier?: readonly Tier[]
  readonly jobs?: number
  readonly shareProcesses?: boolean
  readonly verbose?: boolean
  readonly requireTools?: true
}

function positiveInteger(text: string): number {
  if (!/^[1-9]\d*$/.test(text)) throw new InvalidArgumentError('It must be a positive integer.')
  return Number(text)
}

function tierList(text: string): Tier[] {
  return text.split(',').map((name) => {
    const tier = tiers.find((one) => one === name)
    if (tier === undefined) throw new InvalidArgumentError(`The tiers are ${tiers.join(', ')}.`)
    return tier
  })
}

const command = new Command('node build/test/run.js')
  .addArgument(new Argument('[paths...]', 'test files and directories, such as test/log (default: all)'))
  .option('--tier <tiers>', `run only these tiers, separated by commas: ${tiers.join(', ')}`, tierList)
  .option('--jobs <n>', 'how many processes run at the same time', positiveInteger)
  .option('--share-processes', 'run neighboring files of the fast tier in one process, to save CPU time')
  .option('--no-share-processes', 'give every file a process of its own (default)')
  .option('--verbose', 'list every test (default when paths are given)')
  .option('--no-verbose', 'list only failures and skips')
  .option('--require-tools', 'fail a test that is skipped because a tool is not installed')
  .parse()
const { tier, shareProcesses, verbose, requireTools, ...options } = command.opts<Options>()
const isFastOnly = tier?.every((one) => one === 'fast')
const jobs = options.jobs ?? defaultJobs()
const paths = command.args

function skipPolicy(): SkipPolicy {
  if (isFastOnly) return 'none'
  return requireTools ? 'platform' : 'any'
}

/** Fast tests spend part of their time waiting for timers. Integration tests start several processes each. */
function defaultJobs(): number {
  const cores = availableParallelism()
  return isFastOnly ? Math.min(2 * cores, 16) : Math.max(2, Math.min(Math.floor(cores / 2), 4))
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
const queue = (shareProcesses ? batchesOf(files, jobs) : files.map((file) => [file])).values()
async function work(): Promise<void> {
  for (const batch of queue) {
    const scripts = batch.map((file) => `build/${file.replace(/\.ts$/, '.js')}`)
    for await (const output of runSharedProcess(scripts))
      report.add(resultsOf(batch.shift() ?? '', output, skipPolicy()))
  }
}
process.once('exit', killTestProcesses)
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.once(signal, () => process.exit(1))
await Promise.all(Array.from({ length: jobs }, work))
report.end(performance.now())
process.exitCode = report.hasPassed ? 0 : 1
