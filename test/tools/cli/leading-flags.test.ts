import t from 'tap'
import { expectationAt } from '../../../src/tools/cli/completion/expectation.ts'
import { moveLeadingFlags } from '../../../src/tools/cli/leading-flags.ts'
import { program } from '../../../src/tools/cli/program.ts'

const root = program([])

t.test('the flags that select a cluster may come before the command', async (t) => {
  const lines = {
    '--context prod topic list': 'topic list --context prod',
    '--context topic topic -b a:1 delete -- x': 'topic delete --context topic -b a:1 -- x',
    '--context=prod consume orders --null --context': 'consume --context=prod orders --null --context',
    '--context prod help topic': 'help topic',
    '--context prod topik list': 'topik list',
    'run kubectl --context prod': 'run kubectl --context prod',
  }
  for (const [line, moved] of Object.entries(lines))
    t.equal(moveLeadingFlags(root, line.split(' ')).join(' '), moved)
})

t.test('completion follows them', async (t) => {
  const at = (line: string) => expectationAt(root, line.split(' '))
  t.strictSame(at('--context '), { kind: 'contexts' })
  t.strictSame(at('--context prod '), at(''))
  t.strictSame(at('--context prod consume '), { kind: 'topics', flags: { context: 'prod' } })
})
