import { readFileSync } from 'node:fs'
import t from 'tap'
import { moveLeadingFlags, subcommandOf } from '../../src/tools/cli/leading-flags.ts'
import { program } from '../../src/tools/cli/program.ts'
import { pathsBelow } from '../support/checkout-files.ts'

const root = new URL('../../', import.meta.url)
const pages = pathsBelow(new URL('docs', root))
  .filter((name) => name.endsWith('.md') && name !== 'reference/cli.md')
  .map((name) => `docs/${name}`)
const lograft = program([])

/** Returns the subcommand and the flags of a command line that do not exist. */
function unknownIn(line: string): string[] {
  const words = moveLeadingFlags(lograft, line.split(' -- ')[0]?.split(/\s+/) ?? [])
  let command = lograft
  for (const word of words) {
    if (command.commands.length === 0 || !/^[a-z-]+$/.test(word) || word.startsWith('-')) break
    const subcommand = subcommandOf(command, word)
    if (subcommand === undefined) return [word]
    command = subcommand
  }
  const flags = ['--help', ...command.options.map(({ long }) => long)]
  return words.flatMap((word) => /^--[a-z-]+/.exec(word) ?? []).filter((flag) => !flags.includes(flag))
}

t.test('the commands and flags in the manual exist', async (t) => {
  const lines = ['README.md', ...pages].flatMap((page) => {
    const text = readFileSync(new URL(page, root), 'utf8')
    const blocks = text.match(/^```(?:sh|console)\n.*?^```/gms)?.join('\n') ?? ''
    const inBlocks = blocks.matchAll(/(?:^|\$ |\| |npx |do |^ +)lograft ([^\n|;&#]+)/gm)
    const inline = text.matchAll(/`(?:npx )?lograft ([^`\n]+)`/g)
    return [...inBlocks, ...inline].map(([, line = '']) => ({ page, line }))
  })
  t.ok(lines.length > 100, `${lines.length} command lines`)
  t.strictSame(
    lines.flatMap(({ page, line }) => unknownIn(line).map((word) => `${page}: '${word}' in lograft ${line}`)),
    [],
  )
})
