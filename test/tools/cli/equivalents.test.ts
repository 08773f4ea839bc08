import t from 'tap'
import { habits } from '../../../src/tools/cli/equivalents.ts'
import { subcommandOf } from '../../../src/tools/cli/leading-flags.ts'
import { program } from '../../../src/tools/cli/program.ts'

const root = program([])

/** Whether the words after `lograft` are commands, and flags of the last one. */
function exists(line: string): boolean {
  let command = root
  for (const word of line.split(' ').slice(1)) {
    if (command.options.some(({ short, long }) => word === short || word === long)) continue
    const subcommand = subcommandOf(command, word)
    if (subcommand === undefined) return false
    command = subcommand
  }
  return true
}

t.test('each habit is unknown to its command, and its equivalent exists', async (t) => {
  for (const [command, words, equivalent] of habits) {
    for (const word of words) t.notOk(exists(`${command} ${word}`), `${command} ${word}`)
    const flags = equivalent.match(/--\S+/g) ?? []
    t.ok(exists(equivalent.startsWith('lograft') ? equivalent : [command, ...flags].join(' ')), equivalent)
  }
})
