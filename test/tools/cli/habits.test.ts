// @needs linux
// @slow starts the executable many times, also in a terminal
/** What users of rpk and kcat expect of the command line. */
import t from 'tap'
import { freePort } from '../../support/ports.ts'
import { clusterFor } from '../../testkit/embedded/fixture.ts'
import { commandsFor, lograft } from './executable.ts'
import { lograftLine, noTerminal, PseudoTerminal } from './pseudo-terminal.ts'

t.setTimeout(300_000)

const bootstrap = (await clusterFor(t, { nodes: 3 })).bootstrap.join()
const { run, runWithInput } = commandsFor(bootstrap)
const onTerminal = { skip: noTerminal }

t.test('-p, -r, -n and ls', async (t) => {
  const { stdout } = await run('topic', 'create', 'orders', '-p', '3', '-r', '2')
  t.equal(stdout, 'topic orders created: 3 partitions, replication factor 2\n')
  const produced = await runWithInput('a\nb\n', 'produce', 'orders', '-p', '2')
  t.same(produced, { code: 0, stdout: '', stderr: '' }, 'a pipe gets no confirmation')
  t.equal((await run('consume', 'orders', '-p2', '-n', '1')).stdout, 'a\n')
  t.match(await lograft(['-b', bootstrap, 'topic', 'ls']), { stdout: /^orders +3 +2$/m })
  t.match(await lograft(['help', 'group', 'ls']), { stdout: /^Usage: lograft group list\|ls/ })
})

t.test('on a terminal, produce confirms what it has stored and created', onTerminal, async (t) => {
  const produce = lograftLine('produce', 'notes', '-b', bootstrap)
  const screenOf = async (line: string) => (await new PseudoTerminal(line).finished).screen
  t.equal(
    await screenOf(`printf 'a\\nb\\n' | ${produce}`),
    "created topic notes with the cluster's defaults\nstored 2 records in topic notes: partition 0 at offsets 0-1\n",
  )
  const terminal = new PseudoTerminal(produce)
  await terminal.readUntil('Ctrl-D ends the input')
  terminal.type('c\n')
  t.notMatch(await terminal.readUntil('stored in partition 0 at offset 2'), 'created')
  terminal.type('\x04')
  t.match(await terminal.finished, { code: 0, screen: 'stored 1 record in topic notes' })
  t.match(await screenOf(`echo d | ${produce} --acks 0`), /^sent 1 record to topic notes, without waiting/)
})

t.test('cluster status says that the cluster may be starting', async (t) => {
  t.match(await lograft(['cluster', 'status', '-b', `127.0.0.1:${await freePort()}`]), {
    code: 1,
    stderr: /^lograft: warning: waiting for the cluster, which may be starting: .*\nlograft: .*refused.*\n$/,
  })
})
