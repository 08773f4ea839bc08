/** Prints the findings, the progress and the result of `lograft migrate`. */
import type { MigrationFinding } from '../migrate/findings.ts'
import type { MigrationOutcome } from '../migrate/migration.ts'
import { type MigrationProgress, RemainingTime } from '../migrate/progress.ts'
import { CommandError } from './errors.ts'
import { byteSize, count, duration } from './format.ts'
import { StatusLine } from './status-line.ts'
import { print, printJson } from './terminal.ts'

const logIntervalMs = 10_000
const labels = { change: '', note: 'note: ', problem: 'problem: ' }

export class MigrationOutput {
  readonly #isJson: boolean
  readonly #status = new StatusLine(logIntervalMs)
  readonly #copying = new RemainingTime()
  readonly #comparing = new RemainingTime()

  constructor(isJson: boolean) {
    this.#isJson = isJson
  }

  clear(): void {
    this.#status.clear()
  }

  finding({ type, kind, name, message }: MigrationFinding): Promise<void> {
    return this.#print(
      { type, kind, name, message },
      `${labels[type]}${name === '' ? kind : `${kind} ${name}`}: ${message}`,
    )
  }

  progress({ comparison, ...copy }: MigrationProgress): void {
    if (comparison === null && copy.partitions === 0) return
    const remainingMs =
      comparison === null
        ? this.#copying.estimate(copy.lag, performance.now())
        : this.#comparing.estimate(comparison.total - comparison.done, performance.now())
    // Ignore a write error here, because the command reports a failure of stdout when it ends.
    if (this.#isJson)
      return void printJson({ type: 'progress', ...copy, comparison, remainingMs }).catch(() => {})
    const parts =
      comparison !== null
        ? [`compared ${comparison.done} of ${count(comparison.total, 'partition')}`]
        : [
            `${copy.caughtUp}/${copy.partitions} partitions caught up`,
            ...(copy.failing > 0 ? [`${copy.failing} failing`] : []),
            ...(copy.stale > 0 ? [`${copy.stale} waiting for a response`] : []),
            `${byteSize(copy.bytes)} copied`,
            copy.lag === 0 && copy.stale + copy.failing > 0 ? 'lag unknown' : `lag ${copy.lag}`,
          ]
    const left = remainingMs === null || remainingMs < 1000 ? [] : [`${duration(remainingMs)} left`]
    this.#status.show([...parts, ...left].join(', '))
  }

  /** @throws CommandError if there are problems */
  async result(
    mode: 'copy' | 'check' | 'plan',
    { findings, ...counts }: MigrationOutcome,
    { records, bytes }: MigrationProgress,
  ): Promise<void> {
    const having = (type: MigrationFinding['type']) => findings.filter((finding) => finding.type === type)
    const [changes, notes, problems] = [having('change'), having('note'), having('problem')]
    for (const finding of [...changes, ...notes, ...problems]) await this.finding(finding)
    const agree = changes.length + problems.length === 0
    const extent = `${count(counts.topics, 'topic')}, ${count(counts.partitions, 'partition')}, ${count(counts.groups, 'group')}`
    await this.#print(
      { type: 'result', agree, ...counts, records, bytes, notes: notes.length, problems: problems.length },
      [
        ...(mode === 'copy' ? [`copied ${count(records, 'record')}, ${byteSize(bytes)}`] : []),
        ...(mode === 'plan' ? [`dry run of ${extent}: nothing was changed`] : []),
        ...(mode !== 'plan' && agree ? [`the source and the target agree: ${extent}`] : []),
      ],
    )
    if (problems.length === 0) return
    const verdict = mode === 'plan' ? 'a run would fail' : 'the source and the target do not agree'
    throw new CommandError(`${verdict}: ${count(problems.length, 'problem')}`)
  }

  /** @throws CommandError if there are problems */
  async stop(
    problems: readonly MigrationFinding[],
    { records, bytes, lag }: MigrationProgress,
  ): Promise<void> {
    await this.#print(
      { type: 'stopped', records, bytes, lag, problems: problems.length },
      `stopped after ${count(records, 'record')}, ${byteSize(bytes)}; a run without --follow copies the rest and compares`,
    )
    if (problems.length > 0) throw new CommandError(`stopped with ${count(problems.length, 'problem')}`)
  }

  #print(json: object, lines: string | readonly string[]): Promise<void> {
    this.clear()
    return this.#isJson ? printJson(json) : print(lines)
  }
}
