// @needs root
/** The owner of the files that offline commands create. */
import { lchownSync, lstatSync, readdirSync, rmSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { startBroker } from '../../support/process-cluster.ts'
import { commandsFor, lograft } from './executable.ts'

const nobody = 65_534

t.test("commands that root runs leave only files of the broker's user", async (t) => {
  const broker = await startBroker(t)
  const { dataDir } = broker
  const { run, runWithInput } = commandsFor(broker.bootstrap)
  await run('topic', 'create', 'orders')
  await runWithInput('a\n', 'produce', 'orders')
  await broker.stop()
  const paths = (): string[] =>
    readdirSync(dataDir, { recursive: true, encoding: 'utf8' }).map((name) => join(dataDir, name))
  rmSync(join(dataDir, 'lock'))
  for (const path of paths()) {
    lchownSync(path, nobody, nobody)
    if (path.endsWith('.log') && !path.includes('00000000-0000-')) truncateSync(path, 30)
  }
  for (const [command, expected] of [
    [['log', 'repair'], /Repaired 1 log/],
    [['cluster', 'fork'], /The copy is now cluster/],
  ] as const) {
    t.match(await lograft([...command, dataDir, '--yes']), { code: 0, stderr: expected })
    t.strictSame(
      paths().filter((path) => lstatSync(path).uid !== nobody),
      [],
    )
  }
})
