import type { Command } from 'commander'
import t from 'tap'
import { effectOf } from '../../../../src/tools/cli/declarations/effect.ts'
import { program } from '../../../../src/tools/cli/program.ts'

const leavesOf = (command: Command): Command[] =>
  command.commands.length === 0 ? [command] : command.commands.flatMap(leavesOf)

t.test('every command that connects declares whether it changes something', async (t) => {
  const local =
    /^(lograft (start|dev|run|completion)|log (?!recover).*|context .*|cluster (recover|fork)|backup (verify|restore)|.* help)$/
  const reading =
    / (list|describe|export|get|check|status|retention|find-hanging)$|^(bench consume|cluster (config|disks)|backup create|snapshot restore)$/
  for (const command of leavesOf(program([]))) {
    const name = `${command.parent?.name()} ${command.name()}`
    const effect = effectOf(command)
    t.equal(effect === undefined, local.test(name), name)
    if (effect !== undefined) t.equal(effect === 'reads', reading.test(name), name)
  }
})

t.test('the action learns what its flags and arguments change', async (t) => {
  const lines = {
    cluster: [
      'produce a',
      'apply a',
      'bench end-to-end a',
      'consume a --group g',
      'dead-letter replay a',
      'topic restore a',
      'group config g --delete-config a',
      'cluster balancer --disable',
      'cluster reassign --cancel',
    ],
    registry: ['schema register a -', 'schema delete a', 'schema compatibility a --set FULL'],
    nothing: [
      'consume a',
      'apply a --check',
      'apply a --dry-run',
      'dead-letter replay a --dry-run',
      'topic restore --cluster-id x',
      'topic restore a --list',
      'group config g',
      'cluster balancer',
      'cluster reassign --list',
      'schema check a -',
      'schema compatibility a',
    ],
  }
  t.plan(Object.values(lines).flat().length)
  for (const [expected, some] of Object.entries(lines)) {
    for (const line of some) {
      const root = program(line.split(' '))
      for (const leaf of leavesOf(root))
        leaf.action(() => void t.equal(leaf.opts().changes ?? 'nothing', expected, line))
      await root.parseAsync(line.split(' '), { from: 'user' })
    }
  }
})
