/** Runs tests and reports them. tap's own reporters redraw the screen, which makes a CI log unreadable, or print every assertion. */
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { Argument, Command, InvalidArgumentError, Option } from 'commander'
import { DocumentReads, namingDocuments } from './runner/documents.ts'
import { environment } from './runner/environment.ts'
import { Fingerprint } from './runner/fingerprint.ts'
import { Journal } from './runner/journal.ts'
import { Report, statusLines } from './runner/report.ts'
import { resultsOf, type SkipPolicy, skipPolicies, type UnitResult } from './runner/results.ts'
import { killTestProcesses, runBatch } from './runner/test-process.ts'
import { findTests, root, type Tier, tiers } from './runner/tiers.ts'
import { batchesOf, type Unit, unitsOf } from './runner/units.ts'
import { bundledExecutable } from './support/build.ts'

interface Options {
  readonly tier?: readonly Tier[]
  readonly tools?: 'with' | 'without'
  readonly resume?: true
  readonly status?: true
  readonly minutes?: number
  readonly jobs?: number
  readonly shareProcesses: boolean
  readonly verbose?: boolean
  readonly skips: SkipPolicy
  readonly record?: true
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

const command: Command = new Command('node test/run.ts')
  .addArgument(new Argument('[paths...]', 'test files and directories, such as test/log (default: all)'))
  .option('--tier <tiers>', `run only these tiers, separated by commas: ${tiers.join(', ')}`, tierList)
  .addOption(
    new Option(
      '--tools <which>',
      'run only the files that need an installed tool, or only the others',
    ).choices(['with', 'without']),
  )
  .option('--resume', 'store each result, and leave out what has passed on these sources')
  .option('--status', 'run nothing, and tell what has passed, failed and not run on these sources')
  .addOption(
    new Option('--minutes <n>', 'like --resume, but start no process after this time')
      .argParser(positiveInteger)
      .implies({ resume: true }),
  )
  .option('--jobs <n>', 'how many processes run at the same time', positiveInteger)
  .option('--share-processes', 'run neighboring files in one process, to save CPU time', true)
  .option('--no-share-processes', 'give every file a process of its own')
  .option('--verbose', 'list every test (default when a single file runs), and every unit that has not run')
  .option('--no-verbose', 'list only failures and skips')
  .addOption(new Option('--skips <policy>', 'which skips are accepted').choices(skipPolicies).default('any'))
  .addOption(new Option('--record', 'write expected output again').conflicts('resume'))
  .parse()
const options = command.opts<Options>()
const print = (line: string) => void process.stdout.write(`${line}\n`)

function selectedUnits(): Unit[] {
  try {
    const units = findTests(command.args.length > 0 ? command.args : ['test'], options.tier)
      .filter(({ needsTool }) => options.tools === undefined || needsTool === (options.tools === 'with'))
      .flatMap(unitsOf)
    if (units.length === 0) throw new Error('these paths have no tests in the selected tiers')
    return units
  } catch (error) {
    command.error((error as Error).message)
  }
}

/** Fast tests spend part of their time waiting for timers. The others start several processes each. */
function defaultJobs(units: readonly Unit[]): number {
  const cores = availableParallelism()
  const isFastOnly = units.every(({ file }) => file.tier === 'fast')
  return isFastOnly ? Math.min(2 * cores, 8) : Math.max(2, Math.min(Math.floor(cores / 2), 4))
}

/**
 * Runs the groups of units in their order.
 * @param onBatch is called before each batch starts, and returns the function that gets the batch's results
 */
async function run(groups: readonly Unit[][], onBatch?: () => (result: UnitResult) => void): Promise<Report> {
  const units = groups.flat()
  const { jobs = defaultJobs(units), verbose = units.length === 1, minutes = Infinity } = options
  const names = units.map(({ name }) => name)
  const report = new Report(names, verbose, print)
  const batches = groups.flatMap((group) => batchesOf(group, options.shareProcesses ? jobs : group.length))
  const queue = batches.values()
  const work = async () => {
    for (const batch of queue) {
      if (performance.now() > minutes * 60_000) return
      const onResult = onBatch?.()
      for await (const output of runBatch(batch.map((unit) => unit.command))) {
        const result = resultsOf(batch.shift()?.name ?? '', output, options.skips)
        onResult?.(result)
        report.add(result)
      }
    }
  }
  await Promise.all(Array.from({ length: jobs }, work))
  return report
}

async function runOnce(units: Unit[]): Promise<boolean> {
  const report = await run([units])
  report.end(performance.now())
  return report.hasPassed
}

async function resume(units: readonly Unit[]): Promise<boolean> {
  const fingerprint = new Fingerprint(root, process.env)
  const journal = new Journal(
    join(root, `build/test-results/${fingerprint.id}.jsonl`),
    fingerprint.documentsId,
  )
  // An interrupted run prints its status too.
  process.once('exit', () => print(statusLines(units, journal, options.verbose ?? false).join('\n')))
  const left = units.filter(({ name }) => journal.stateOf(name) !== 'passed')
  if (!options.status) {
    print(`${left.length} of ${units.length} units are left to run`)
    const namesDocument = namingDocuments(root)
    const readers = new Set(left.filter(({ file }) => namesDocument(file.path)).map(({ name }) => name))
    const reads = new DocumentReads(fingerprint.documents)
    if (!reads.isObservable)
      print('This file system has no access times, so editing a document repeats all units.')
    const onBatch = () => {
      const countAtStart = reads.count()
      return (result: UnitResult) => {
        const changed = fingerprint.changedSource()
        if (changed !== undefined) command.error(`${changed} has changed, so no further result would count`)
        journal.add(result, reads.count() !== countAtStart || readers.has(result.unit))
      }
    }
    const kindOf = ({ name }: Unit) => {
      if (journal.testsOf(name).length > 0) return 'repeated'
      return readers.has(name) ? 'reading' : 'others'
    }
    const { others = [], reading = [], repeated = [] } = Object.groupBy(left, kindOf)
    // A read counts against every unit that is running, so the known readers wait until the other units have ended.
    await run([others], onBatch)
    // Repeated attempts come last, so that short runs make progress whatever fails.
    await run([reading, repeated], onBatch)
  }
  return left.every(({ name }) => journal.stateOf(name) === 'passed')
}

if (options.record) environment.LOGRAFT_RECORD = '1'
process.once('exit', killTestProcesses)
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit(1))
const units = selectedUnits()
// The slower tiers start their processes from the bundle, so that what users get is tested.
if (units.some(({ file }) => file.tier !== 'fast')) {
  const executable = bundledExecutable()
  environment.LOGRAFT_EXECUTABLE ??= executable
  environment.LOGRAFT_TEST_BUILT = '1'
}
const hasPassed = await (options.resume || options.status ? resume : runOnce)(units)
process.exitCode = hasPassed ? 0 : 1
