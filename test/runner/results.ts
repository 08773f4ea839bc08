/** Turns the output of a test file into results of tests. A test is a `t.test` at the top level of its file. */
import { type FinalResults, Parser, type Result } from 'tap-parser'
import type { Output } from './test-process.ts'

export interface TestResult {
  readonly name: string
  readonly status: 'passed' | 'failed' | 'skipped'
  /** The failed assertions with their diagnostics and the test's comments, or the reason for a skip. */
  readonly details: string
  readonly durationMs?: number
}

export interface UnitResult {
  readonly unit: string
  readonly tests: readonly TestResult[]
  /** What the process wrote besides TAP. */
  readonly log: string
  readonly durationMs: number
}

/**
 * Which skips are accepted; any other counts as a failure. `platform` accepts those whose reason starts with "platform:",
 * for what cannot be installed, such as IPv6.
 */
export const skipPolicies = ['any', 'platform', 'none'] as const
export type SkipPolicy = (typeof skipPolicies)[number]

export const isPlatformSkip = ({ status, details }: TestResult): boolean =>
  status === 'skipped' && details.startsWith('platform:')

type TapEvent =
  | ['assert', Result]
  | ['child', TapEvent[]]
  | ['comment' | 'extra', string]
  | ['complete', FinalResults]
  | ['version' | 'plan' | 'pragma' | 'bailout' | 'finish' | 'close']

/** An assertion, or the verdict of a subtest together with the subtest's events. */
interface Point {
  readonly result: Result
  readonly events?: TapEvent[] | undefined
}

export function resultsOf(unit: string, output: Output, skips: SkipPolicy): UnitResult {
  const events = Parser.parse(output.tap) as TapEvent[]
  const points = pointsOf(events)
  const tests = points.flatMap((point): TestResult[] => {
    const { result, events } = point
    const skipped = skipsOf(point, []).map((skip) => applyPolicy(skip, skips))
    if (isSkipped(result) || (result.ok && events === undefined)) return skipped
    const details = [...failuresOf(point, []), ...commentsOf(events ?? [])].join('')
    const status = result.ok ? 'passed' : 'failed'
    return [{ name: result.name, status, details, durationMs: result.time ?? 0 }, ...skipped]
  })
  if (tests.length === 0 && points.length > 0) tests.push({ name: unit, status: 'passed', details: '' })

  const problem = output.abnormalEnd ?? problemOf(events, points)
  const isExplained = points.some(({ result }) => !result.ok) && problem === 'exited with code 1'
  if (problem !== undefined && !isExplained) {
    // The verdict of a test that was running when its process died is missing.
    const unfinished = events.slice(events.findLastIndex(([kind]) => kind === 'assert') + 1)
    const details = unfinished.flatMap((event) =>
      event[0] === 'child' ? pointsOf(event[1]).flatMap((point) => failuresOf(point, [])) : [],
    )
    const last = [...output.tap.matchAll(/^# Subtest: (.*)\n/gm)].at(-1)?.[1]
    if (last !== undefined) details.unshift(`the last test that started: ${last}\n`)
    tests.push({ name: `the file ${problem}`, status: 'failed', details: details.join('') })
  }
  return {
    unit,
    tests,
    log: extrasOf(events).join('') + output.stderr,
    durationMs: output.durationMs,
  }
}

function problemOf(events: readonly TapEvent[], points: readonly Point[]): string | undefined {
  if (points.length === 0) return 'has run no test'
  const isComplete = events.some((event) => event[0] === 'complete' && event[1].ok)
  return isComplete || points.some(({ result }) => !result.ok) ? undefined : 'ended before its last test'
}

function pointsOf(events: readonly TapEvent[]): Point[] {
  const points: Point[] = []
  let child: TapEvent[] | undefined
  for (const event of events) {
    if (event[0] === 'child') child = event[1]
    if (event[0] !== 'assert') continue
    points.push({ result: event[1], events: child })
    child = undefined
  }
  return points
}

const isSkipped = (result: Result): boolean => Boolean(result.skip || result.todo)

function skipsOf({ result, events = [] }: Point, parents: readonly string[]): TestResult[] {
  const path = [...parents, result.name]
  if (!isSkipped(result)) return pointsOf(events).flatMap((point) => skipsOf(point, path))
  const reason = result.skip || result.todo
  return [
    { name: path.join(' > '), status: 'skipped', details: reason === true ? 'no reason given' : `${reason}` },
  ]
}

function applyPolicy(skip: TestResult, policy: SkipPolicy): TestResult {
  if (policy === 'any' || (policy === 'platform' && isPlatformSkip(skip))) return skip
  return { ...skip, status: 'failed', details: `skipped, which this run does not allow: ${skip.details}\n` }
}

const withoutTap = (stack: string): string => stack.replace(/^.*node_modules\/@tapjs\/.*\n?/gm, '')

/** Returns the innermost failures as TAP, each under the names of its subtests. */
function failuresOf({ result, events = [] }: Point, parents: readonly string[]): string[] {
  if (result.ok) return []
  const path = [...parents, result.name]
  const inner = pointsOf(events).flatMap((point) => failuresOf(point, path))
  if (inner.length > 0) return inner
  const name = path.slice(1).join(' > ') || result.name
  // The stack starts with the same position as `at`.
  const diag = result.diag?.stack
    ? { ...result.diag, at: undefined, stack: withoutTap(String(result.diag.stack)) }
    : result.diag
  return [Parser.stringify([['assert', { ok: false, name, diag }]])]
}

const textsOf = (events: readonly TapEvent[], kind: 'comment' | 'extra'): string[] =>
  events.flatMap((event) => {
    if (event[0] === 'child') return textsOf(event[1], kind)
    return event[0] === kind ? [event[1]] : []
  })

const commentsOf = (events: readonly TapEvent[]): string[] =>
  textsOf(events, 'comment').filter(
    (text) => !/^# (Subtest|time=|failed \d|skip: |todo: |\{ total)/.test(text),
  )

const extrasOf = (events: readonly TapEvent[]): string[] => textsOf(events, 'extra')
