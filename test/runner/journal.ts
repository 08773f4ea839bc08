/** The results of all runs with one fingerprint, as a line of JSON for each attempt at a unit. */
import { appendFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { isPlatformSkip, type TestResult, type UnitResult } from './results.ts'

/** A unit that has skipped a test for lack of a tool has not run. */
export type UnitState = 'passed' | 'failed' | 'not run'

interface Attempt extends UnitResult {
  /** If the unit may have read a document, the attempt counts only for the documents with this id. */
  readonly documentsId?: string
}

function stateAfter(attempt: UnitResult | undefined): UnitState {
  if (attempt === undefined) return 'not run'
  if (attempt.tests.some(({ status }) => status === 'failed')) return 'failed'
  return attempt.tests.every((test) => test.status === 'passed' || isPlatformSkip(test))
    ? 'passed'
    : 'not run'
}

export class Journal {
  readonly path: string
  readonly #documentsId: string
  readonly #attempts: Attempt[] = []

  constructor(path: string, documentsId: string) {
    this.path = path
    this.#documentsId = documentsId
    for (const line of existsSync(path) ? readFileSync(path, 'utf8').split('\n') : []) {
      try {
        const attempt: Attempt = JSON.parse(line)
        if ((attempt.documentsId ?? documentsId) === documentsId) this.#attempts.push(attempt)
      } catch {
        // A killed run can leave a partial line, whose unit runs again.
      }
    }
  }

  add(result: UnitResult, readsDocuments: boolean): void {
    const attempt: Attempt = {
      ...result,
      ...(stateAfter(result) !== 'failed' && { log: '' }),
      ...(readsDocuments && { documentsId: this.#documentsId }),
    }
    mkdirSync(dirname(this.path), { recursive: true })
    // The line break comes first, so that it also ends a partial line.
    appendFileSync(this.path, `\n${JSON.stringify(attempt)}`)
    this.#attempts.push(attempt)
  }

  stateOf(unit: string): UnitState {
    return stateAfter(this.#lastAttemptAt(unit))
  }

  testsOf(unit: string): readonly TestResult[] {
    return this.#lastAttemptAt(unit)?.tests ?? []
  }

  /** Whether the unit has passed only after a failure. */
  isFlaky(unit: string): boolean {
    const hasFailed = this.#attempts.some((one) => one.unit === unit && stateAfter(one) === 'failed')
    return hasFailed && this.stateOf(unit) === 'passed'
  }

  #lastAttemptAt(unit: string): UnitResult | undefined {
    return this.#attempts.findLast((attempt) => attempt.unit === unit)
  }
}
