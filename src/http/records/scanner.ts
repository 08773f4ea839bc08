/** Scans batches on the worker thread, with the schemas that the caller may use. */
import type { CancellationScope, TopicMarks } from '../../../client/internal.ts'
import type { Workers } from '../../io/workers.ts'
import type { RecordFormat, SchemaName, TopicSubjects } from '../../notation/read-format.ts'
import type { CallerSchemas } from './caller-schemas.ts'
import type { Order } from './positions.ts'
import { recordProgram } from './record-program.ts'
import type { ScannedRange, ScanRange } from './scan-results.ts'

const recentMax = 50
/** After this wait, records are returned unchecked, so that they stay readable during an outage of the registry. */
const registryWaitMs = 3000

export class Scanner {
  readonly #workers: Workers
  readonly #schemas: CallerSchemas
  readonly #format: RecordFormat
  /** The usable schemas of the last scan, which the next one probably needs too. */
  #recent: SchemaName[] = []
  readonly #scope: CancellationScope
  /** The records that are left out. */
  readonly #omitted: TopicMarks
  #isRegistryCurrent: Promise<boolean> | null = null

  constructor(
    workers: Workers,
    schemas: CallerSchemas,
    format: RecordFormat,
    scope: CancellationScope,
    omitted: TopicMarks = new Map(),
  ) {
    this.#omitted = omitted
    this.#scope = scope
    this.#workers = workers
    this.#schemas = schemas
    this.#format = format
  }

  get isSearch(): boolean {
    return this.#format.search !== undefined || this.#format.filter.length > 0 || this.#omitted.size > 0
  }

  /** Scans the ranges in order. There may be fewer results than ranges, because a task's work is limited. */
  async scan(ranges: readonly ScanRange[], order: Order): Promise<ScannedRange[]> {
    if (ranges.length === 0) return []
    const format = this.#format
    const isRequired = format.key === 'schema' || format.value === 'schema' || format.filter.length > 0
    // Look the schemas up for every scan, because ACLs and the registry may change while a tail is open.
    const schemas = await this.#schemas.toDecode(this.#recent, isRequired)
    for (;;) {
      const subjects = format.checkSchema ? await this.#subjects([...schemas.keys()]) : {}
      const task = {
        ranges: ranges.map((range) => this.#withOmitted(range)),
        isForward: order === 'oldest',
        format,
        schemas,
        subjects,
      }
      const outcome = await this.#workers.run(recordProgram, 'scan', task)
      if ('results' in outcome) {
        this.#recent = [...schemas.keys()]
          .filter((name) => typeof schemas.get(name) === 'object')
          .slice(-recentMax)
        return outcome.results
      }
      for (const [name, schema] of await this.#schemas.toDecode(outcome.missingSchemas, isRequired))
        schemas.set(name, schema)
    }
  }

  #withOmitted(range: ScanRange): ScanRange {
    const marks = this.#omitted.get(range.partition)
    if (marks === undefined) return range
    return { ...range, omitted: marks.ranges.filter(({ from, to }) => from < range.to && to > range.from) }
  }

  async #subjects(names: readonly SchemaName[]): Promise<TopicSubjects> {
    this.#isRegistryCurrent ??= Promise.race([
      this.#schemas.refresh(),
      this.#scope.sleep(registryWaitMs).then(() => false),
    ])
    return (await this.#isRegistryCurrent) ? await this.#schemas.subjects(names) : {}
  }
}
