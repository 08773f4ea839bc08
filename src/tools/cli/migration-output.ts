/** Prints the findings, the progress and the result of `lograft migrate`. */
import { type DefaultNote, isDefaultNote } from '../migrate/defaults.ts'
import type { MigrationFinding } from '../migrate/findings.ts'
import type { MigrationOutcome } from '../migrate/migration.ts'
import { type MigrationProgress, RemainingTime } from '../migrate/progress.ts'
import { CommandError } from './errors.ts'
import { byteSize, count, duration } from './format.ts'
import { StatusLine } from './status-line.ts'
import { print, printJson, printTable } from './terminal.ts'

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
    const [changes, problems] = [having('change'), having('problem')]
    const notes = having('note').filter((note) => !isDefaultNote(note))
    const defaults = distinctDefaults(findings)
    for (const finding of [...changes, ...notes]) await this.finding(finding)
    await this.#printDefaults(defaults)
    for (const problem of problems) await this.finding(problem)
    const agree = changes.length + problems.length === 0
    const extent = `${count(counts.topics, 'topic')}, ${count(counts.partitions, 'partition')}, ${count(counts.groups, 'group')}`
    await this.#print(
      {
        type: 'result',
        agree,
        ...counts,
        records,
        bytes,
        notes: notes.length + defaults.length,
        problems: problems.length,
      },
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

  async #printDefaults(defaults: readonly DefaultNote[]): Promise<void> {
    if (defaults.length === 0) return
    this.clear()
    if (this.#isJson) {
      for (const note of defaults) await printJson(note)
      return
    }
    await print(
      `${labels.note}these defaults differ between the clusters, and broker settings are not copied:`,
    )
    await printTable(
      ['DEFAULT', 'SOURCE', 'TARGET'],
      defaults.map(({ name, source, target }) => [name, source, target]),
    )
  }

  #print(json: object, lines: string | readonly string[]): Promise<void> {
    this.clear()
    return this.#isJson ? printJson(json) : print(lines)
  }
}

/** A default is found twice if both the brokers and the topics that inherit it reveal it. */
function distinctDefaults(findings: readonly MigrationFinding[]): DefaultNote[] {
  const notes = new Map(findings.filter(isDefaultNote).map((note) => [`${note.name} ${note.message}`, note]))
  return [...notes.values()].sort((a, b) => (a.name < b.name ? -1 : 1))
}
