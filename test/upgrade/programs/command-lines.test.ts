import { Command, Option } from 'commander'
import t from 'tap'
import { whole } from '../../support/whole.ts'
import { commandLinesOf, usageBreaks, usageErrorOf } from './command-lines.ts'
import { pageOf } from './manual.ts'

function released(): Command {
  const root = new Command().exitOverride()
  root.command('produce')
  root
    .command('consume [TOPIC]')
    .option('-n, --count <N>')
    .option('--json')
    .addOption(new Option('--from <WHERE>').choices(['beginning', 'end']))
  return root
}

function changed(): Command {
  const root = new Command().exitOverride()
  root
    .command('consume <TOPIC>')
    .option('--count <N>')
    .option('--added')
    .addOption(new Option('--from <WHERE>').choices(['end']))
  return root
}

t.test('a removed command, flag or choice is found, and so is a new requirement', async (t) => {
  t.strictSame(usageBreaks(released(), released()), [])
  t.strictSame(usageBreaks(released(), changed()), [
    'lograft produce is missing',
    'lograft consume lacks -n VALUE',
    'lograft consume lacks --json',
    'lograft consume requires argument 1',
    'lograft consume lacks --from beginning',
  ])
})

t.test("a page's command line with a removed flag is rejected", async (t) => {
  const text = "Use `lograft consume a`.\n```sh\nnpx lograft consume 'b | c' \\\n  --json | sort # all\n```\n"
  const lines = commandLinesOf(pageOf('page.md', text))
  t.strictSame(lines, [
    ['consume', 'a'],
    ['consume', 'b | c', '--json'],
  ])
  t.strictSame(
    lines.map((words) => usageErrorOf(released, words)),
    [null, null],
  )
  t.match(
    lines.map((words) => usageErrorOf(changed, words)),
    whole([null, /unknown option '--json'/]),
  )
})
