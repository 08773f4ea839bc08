/**
 * Replays the conversations test/golden/raft-*.txt and compares the output with the file. LOGRAFT_RECORD=1
 * writes the output into the file instead: read the difference before you commit it.
 */
import { readdirSync, readFileSync } from 'node:fs'
import t from 'tap'
import { expectedOutput } from '../support/expected-output.ts'
import { replay } from './conversation.ts'

const directory = new URL('../golden/', import.meta.url)

for (const name of readdirSync(directory).filter((file) => /^raft-.*\.txt$/.test(file))) {
  t.test(name, async (t) => {
    const file = new URL(name, directory)
    const actual = replay(readFileSync(file, 'utf8'))
    t.equal(actual, expectedOutput(file, actual))
  })
}
