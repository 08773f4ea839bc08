/** Files with the output that tests expect. `LOGRAFT_RECORD=1` makes the tests write them again. */
import { readFileSync, writeFileSync } from 'node:fs'

const fixtures = new URL('../fixtures/', import.meta.url)

/**
 * Returns the expected output that is stored in `file`. With `LOGRAFT_RECORD=1`, first writes `actual` to the file.
 * @throws Error if the file is in test/fixtures. Those files were written by earlier releases or by Apache Kafka, and
 *   must never be overwritten.
 */
export function expectedOutput(file: URL, actual: string, environment = process.env): string {
  if (file.href.startsWith(fixtures.href)) throw new Error(`a fixture is never recorded again: ${file.href}`)
  if (environment.LOGRAFT_RECORD === '1') writeFileSync(file, actual)
  return readFileSync(file, 'utf8')
}
