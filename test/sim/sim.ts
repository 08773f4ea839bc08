import { argumentsOf } from '../support/arguments.ts'
import type { Bug } from './bugs/bug.ts'
import { bugs, planAgainst } from './bugs/bugs.ts'
import { bugsAffectedBy, filesChangedSince } from './bugs/changed.ts'
import { type Attempt, hunt } from './bugs/hunt.ts'
import { type Combination, combinedPlanFor, flagsOf, modeNames, overlayNames } from './modes.ts'
import type { Plan } from './plan.ts'
import { type Result, runAll, type Task } from './pool.ts'
import { findingsOf, planFor } from './simulation.ts'

const usage = `
Simulates whole clusters, each from a seed.

    npm run sim -- --seeds 1000 --from 5000      many seeds, on all cores or on --processes N
    npm run sim -- --minutes 30 --from 5000      as many seeds as fit into that time
    npm run sim -- --seeds 1000 --transactions   only seeds whose plan has transactions
    npm run sim -- --seeds 1000 --groups         only seeds with a consumer group or a share group
    npm run sim -- --seeds 1000 --disasters      only seeds in which a majority is lost
    npm run sim -- --seeds 1000 --life-cycle     other plans, which only move, lose and replace replicas
    npm run sim -- --seeds 1000 --balancer       life-cycle plans with the balancer, failing hosts and flapping brokers
    npm run sim -- --seeds 1000 --accidents      an operator restores snapshots, forgets volumes or starts clones
    npm run sim -- --seeds 1000 --jobs           queues with delays, backoff, dead letters and Kafka's consumers
    npm run sim -- --seeds 1000 --retention      both bounds of retention, with a wrong clock
    npm run sim -- --seeds 1000 --full-disks     no majority has disk space, until an operator allows deletions
    npm run sim -- --seeds 1000 --damage         flipped bits, zeros and bad sectors on all replicas at once
    npm run sim -- --seeds 1000 --tiered         adds tiered topics and a store that fails
    npm run sim -- --seeds 1000 --hung-disks     adds disks that stop responding, also in synchronous calls
    npm run sim -- --seeds 1000 --slow-broker    adds a disk that is slow until its broker is demoted
    npm run sim -- --seed 42 --trace             one seed with everything that happened
    npm run sim -- --seed 42 --plan --counts     its plan, and how often each notable event happened
    npm run sim -- --bugs                        plants each bug, and prints the seeds to record
    npm run sim -- --bugs --bug NAME             only the bugs whose name contains NAME
    npm run sim -- --bugs --since COMMIT         only the bugs whose code or checker has changed since COMMIT
    npm run sim -- --bugs --seeds 20             counts how many of 20 seeds catch each bug
    npm run sim -- --seed 42 --bug NAME          one seed with a bug
    npm run sim -- --seed 42 --scenario NAME     the same plan without the bug; also with --seeds

The flags that add something combine with each other and with one kind of plans, as in --damage --hung-disks.
The last line is the verdict. For a single seed it contains the hash of the trace.
`

const values = argumentsOf(usage, {
  seed: { type: 'string' },
  seeds: { type: 'string' },
  minutes: { type: 'string' },
  from: { type: 'string' },
  processes: { type: 'string' },
  transactions: { type: 'boolean', default: false },
  groups: { type: 'boolean', default: false },
  disasters: { type: 'boolean', default: false },
  'life-cycle': { type: 'boolean', default: false },
  tiered: { type: 'boolean', default: false },
  balancer: { type: 'boolean', default: false },
  accidents: { type: 'boolean', default: false },
  jobs: { type: 'boolean', default: false },
  retention: { type: 'boolean', default: false },
  'hung-disks': { type: 'boolean', default: false },
  'slow-broker': { type: 'boolean', default: false },
  'full-disks': { type: 'boolean', default: false },
  damage: { type: 'boolean', default: false },
  trace: { type: 'boolean', default: false },
  plan: { type: 'boolean', default: false },
  counts: { type: 'boolean', default: false },
  /** The earlier name of --counts. */
  marks: { type: 'boolean', default: false },
  bugs: { type: 'boolean', default: false },
  bug: { type: 'string' },
  scenario: { type: 'string' },
  since: { type: 'string' },
})

const print = (line: string): void => void process.stdout.write(`${line}\n`)
const verdictOf = (isSound: boolean): string => (isSound ? 'sound' : 'FAULTY')

function numberOf(option: 'seed' | 'seeds' | 'minutes' | 'from' | 'processes'): number | undefined {
  const text = values[option]
  if (text === undefined) return undefined
  return Number(text) >= 0 ? Number(text) : refuse(`--${option} takes a number, not '${text}'`)
}

function refuse(message: string): never {
  process.stderr.write(`${message}\n`)
  process.exit(2)
}

const processes = numberOf('processes')
const wanted = values.bug ?? values.scenario
const chosen = bugs.filter(({ name }) => name.includes(wanted ?? ''))
if (chosen.length === 0) refuse(`no planted bug has '${wanted}' in its name`)
/** The bug whose scenario the seeds run. */
const subject = wanted === undefined ? undefined : chosen[0]

type Flag = keyof typeof values
const given = (flags: readonly Flag[]): Flag[] => flags.filter((flag) => (values[flag] ?? false) !== false)

function refuseWith(flag: string, others: readonly Flag[]): void {
  const [other] = given(others)
  if (other !== undefined) refuse(`--${other} cannot be combined with ${flag}`)
}

const kinds = modeNames.filter((name) => name !== 'default')
// The plans of the balancer are life-cycle plans.
const [mode = 'default', ...otherModes] = kinds.filter(
  (name) => values[name] && !(name === 'life-cycle' && values.balancer),
)
const combination: Combination = { mode, overlays: overlayNames.filter((name) => values[name]) }
refuseWith(`--${mode}: each draws plans of its own`, otherModes)
if (wanted !== undefined || values.bugs)
  refuseWith('a planted bug, which has a plan of its own', [...kinds, ...overlayNames])
if (values.bug !== undefined) refuseWith('--bug', ['scenario'])
if (values.since !== undefined && !values.bugs) refuse('--since needs --bugs')

function planOfSeed(seed: number): Plan {
  if (subject !== undefined) return planAgainst(subject, planFor(seed))
  return combinedPlanFor(seed, combination) ?? refuse(`no plan has ${flagsOf(combination).join(' with ')}`)
}

const filters = {
  transactions: (plan: Plan) => plan.transactions !== null,
  groups: (plan: Plan) => plan.consumerGroup !== null || plan.queue !== null,
  disasters: (plan: Plan) => plan.disaster != null,
}
const filterNames = Object.keys(filters) as (keyof typeof filters)[]
/** After this many seeds in a row that a filter rejects, no plan is taken to pass it. */
const skippedMax = 5000

/** The first filter that is given and rejects the plan. */
const rejectedBy = (plan: Plan) => filterNames.find((name) => values[name] && !filters[name](plan))

function firstWantedSeed(from: number): number {
  for (let seed = from; seed < from + skippedMax; seed++)
    if (rejectedBy(planOfSeed(seed)) === undefined) return seed
  const flags = [...flagsOf(combination), ...given(filterNames).map((name) => `--${name}`)]
  return refuse(`no plan has ${flags.join(' with ')}`)
}

function taskOf(seed: number): Task {
  if (subject === undefined) return { seed, ...combination }
  return { seed, scenario: subject.name, ...(values.bug !== undefined && { bug: subject.name }) }
}

/** Prints the first findings of a run, and returns whether it has none. */
function report(result: Result): boolean {
  const findings = findingsOf(result)
  for (const finding of findings.slice(0, 20)) print(`seed ${result.seed}: ${finding}`)
  return findings.length === 0
}

async function runSeed(seed: number): Promise<boolean> {
  refuseWith('--seed', ['seeds', 'minutes', 'from', 'processes', 'bugs'])
  const plan = planOfSeed(seed)
  const filter = rejectedBy(plan)
  if (filter !== undefined) refuse(`the plan of seed ${seed} has no ${filter}`)
  if (values.plan) print(JSON.stringify(plan, null, 2))
  let isSound = false
  await runAll([{ ...taskOf(seed), keepsLines: values.trace }], (_, result) => {
    for (const line of result.lines) print(line)
    isSound = report(result)
    if (values.counts || values.marks) for (const [name, count] of result.counts) print(`${count} ${name}`)
    print(`${verdictOf(isSound)} seed ${seed} trace ${result.traceHash}`)
  })
  return isSound
}

/** Runs seeds until there were `count` of them or the time is over. */
async function runSeeds(from: number, count: number, forMs: number): Promise<boolean> {
  refuseWith('several seeds; use --seed', ['trace', 'plan'])
  const faulty: number[] = []
  const counts = new Map<string, number>()
  let [operations, simulatedMs, started, last] = [0, 0, 0, from]
  const begunMs = performance.now()
  function* tasks(): Generator<Task> {
    for (let seed = from; started < count && performance.now() - begunMs < forMs; seed++) {
      seed = firstWantedSeed(seed)
      started++
      last = seed
      yield taskOf(seed)
    }
  }
  const take = (result: Result): void => {
    operations += result.operations
    simulatedMs += result.simulatedMs
    for (const [name, times] of result.counts) counts.set(name, (counts.get(name) ?? 0) + times)
    if (!report(result)) faulty.push(result.seed)
  }
  await runAll(tasks(), (_, result) => take(result), processes)
  const seconds = (performance.now() - begunMs) / 1000
  for (const [name, times] of [...counts].sort(([a], [b]) => (a < b ? -1 : 1))) print(`${times} ${name}`)
  print(`${operations} operations, ${Math.round(simulatedMs / 1000)} simulated s in ${seconds.toFixed(1)} s`)
  const which = faulty.length === 0 ? '' : `: ${faulty.sort((a, b) => a - b).join(' ')}`
  print(
    `${verdictOf(faulty.length === 0)} ${started} seeds from ${from} to ${last}, ${faulty.length} faulty${which}`,
  )
  return faulty.length === 0
}

/** Plants each bug, and prints what caught it. A bug that its own seed missed comes with the seed to record. */
async function runBugs(seeds: number | undefined): Promise<boolean> {
  refuseWith('--bugs', ['minutes', 'from', 'trace', 'plan', 'counts', 'marks', 'scenario', ...filterNames])
  const planted =
    values.since === undefined ? chosen : await bugsAffectedBy(filesChangedSince(values.since), chosen)
  const toRecord: string[] = []
  let missed = 0
  const take = ({ name, seed }: Bug, attempts: readonly Attempt[]): void => {
    const caught = attempts.filter(({ outcome }) => outcome === 'caught')
    const [first] = caught
    const isCaught = first !== undefined && attempts.every(({ outcome }) => outcome !== 'broken')
    print(`${isCaught ? 'caught' : 'NOT CAUGHT'} by ${caught.length} of ${attempts.length} seeds: ${name}`)
    for (const one of attempts.filter((one) => one === first || one.outcome !== 'caught'))
      print(
        `    seed ${one.seed} ${one.outcome}: ${one.finding?.split('\n')[0]?.slice(0, 200) ?? 'no finding'}`,
      )
    if (!isCaught) missed++
    else if (!caught.some((one) => one.seed === seed)) toRecord.push(`record seed ${first.seed}: ${name}`)
  }
  await hunt(planted, take, { seeds, processes })
  for (const line of toRecord) print(line)
  print(`${verdictOf(missed === 0)} ${planted.length} planted bugs, ${missed} not caught`)
  return missed === 0
}

function run(): Promise<boolean> {
  const [seed, seeds, minutes] = [numberOf('seed'), numberOf('seeds'), numberOf('minutes')]
  if (seed !== undefined) return runSeed(seed)
  if (values.bugs) return runBugs(seeds)
  const count = seeds ?? (minutes === undefined ? 100 : Infinity)
  return runSeeds(numberOf('from') ?? 0, count, (minutes ?? Infinity) * 60_000)
}

process.exitCode = (await run()) ? 0 : 1
