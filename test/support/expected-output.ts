/** Files with the output that tests expect. `LOGRAFT_RECORD=1` makes the tests write them again. */
import { readFileSync, writeFileSync } from 'node:fs'

const fixtures = new URL('../../../test/fixtures/', import.meta.url)

/**
 * Returns the text of the file. While recording, `actual` replaces that text first.
 * @throws Error for a file in test/fixtures, which holds what releases and Apache Kafka have written
 */
export function expectedOutput(file: URL, actual: string, environment = process.env): string {
  if (file.href.startsWith(fixtures.href)) throw new Error(`a fixture is never recorded again: ${file.href}`)
  if (environment.LOGRAFT_RECORD === '1') writeFileSync(file, actual)
  return readFileSync(file, 'utf8')
}
