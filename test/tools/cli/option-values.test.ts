import type { Command } from 'commander'
import t from 'tap'
import { parsePosition } from '../../../src/tools/cli/option-values.ts'
import { program } from '../../../src/tools/cli/program.ts'

const commandsOf = (command: Command): Command[] => [command, ...command.commands.flatMap(commandsOf)]
const commands = commandsOf(program([]))
const options = commands.flatMap((command) => command.options)

t.test('every choice of every command may have any case', async (t) => {
  for (const input of [...options, ...commands.flatMap((command) => command.registeredArguments)]) {
    if (input.argChoices === undefined) continue
    const parse = (text: string) => input.parseArg?.<unknown>(text, undefined)
    for (const spell of [
      (text: string) => text.toUpperCase(),
      (text: string) => text.toLowerCase().replaceAll('_', '-'),
    ])
      t.strictSame(input.argChoices.map(spell).flatMap(parse), input.argChoices, input.name())
    t.throws(() => parse('-1'), /Allowed choices/)
  }
})

t.test('every flag for a duration, a size or a config accepts units', async (t) => {
  const samples = [
    [/<(MS|TIME)>/, '1 MIN', '60000'],
    [/<SECONDS>/, '2m', '120'],
    [/<MINUTES>/, '2h', '120'],
    [/<BYTES>/, '2kib', '2048'],
    [/<POSITION>/, '1970-01-01 00:00:01+0000', '@1000'],
    [/--config <NAME=VALUE>/, 'retention.ms=1S', 'retention.ms=1000'],
  ] as const
  for (const [placeholder, written, plain] of samples) {
    const matching = options.filter(({ flags }) => placeholder.test(flags))
    t.not(matching.length, 0)
    for (const { flags, parseArg } of matching)
      t.strictSame(parseArg?.(written, undefined) ?? written, parseArg?.(plain, undefined), flags)
  }
})

t.test('a position without a zone is local, and its day must exist', async (t) => {
  t.strictSame(parsePosition('2026-01-31 12:00'), { timestamp: new Date(2026, 0, 31, 12).getTime() })
  t.equal(parsePosition('END'), 'end')
  t.throws(() => parsePosition('2026-02-30T12:00Z'), /It must be/)
})
