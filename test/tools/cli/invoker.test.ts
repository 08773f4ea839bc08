import t from 'tap'
import { invokerOf } from '../../../src/tools/cli/invoker.ts'
import type { ProcessEntry } from '../../../src/tools/cli/process-ancestry.ts'

const command = 'lograft topic delete orders'
const self = { parentId: 7, group: 7, foregroundGroup: 7, terminal: 'pts/0', commandLine: `node ${command}` }
/** The ancestors, the nearest first. */
const under = (...ancestors: (string | Partial<ProcessEntry>)[]) =>
  invokerOf({}, [
    self,
    ...ancestors.map((one) => ({ ...self, ...(typeof one === 'string' ? { commandLine: one } : one) })),
  ])

t.test('a command of an interactive shell is typed', async (t) => {
  for (const shell of ['-zsh', '/bin/bash -il', 'bash -o vi', 'bash --init-file /Visual Studio/init.sh'])
    t.equal(under(shell, 'make shell'), 'person', shell)
  t.equal(under({ commandLine: 'nu', group: 3 }), 'person')
  t.equal(under({ commandLine: 'sshd: ann@pts/0', terminal: null }), 'person')
  t.equal(under({ commandLine: 'sh', parentId: 0 }), 'person')
})

t.test('a launcher leaves the decision to what has started it', async (t) => {
  for (const launchers of [
    [`sudo ${command}`, `sudo ${command}`],
    [`sh -c lograft group delete 'a;b'`, 'npm exec lograft group delete a;b'],
    [`node /usr/lib/pnpm.cjs exec ${command}`],
    [`/bin/sh -c ${command}`, `/usr/bin/node /opt/yarn/bin/yarn.js ${command}`],
    [`timeout 60 ${command}`],
  ]) {
    t.equal(under(...launchers, '-bash'), 'person', launchers.join())
    t.equal(under(...launchers, 'sh reset.sh', '-bash'), 'script', launchers.join())
  }
})

t.test('any other program is a script', async (t) => {
  for (const parent of [
    '/bin/bash -eu -o pipefail ./reset.sh -c all',
    `sh -ec ${command} && echo done`,
    'npm run reset',
    'node /usr/bin/yarn reset',
    'make reset',
    'xargs -o lograft topic delete',
    'node reset.js',
    `node /usr/bin/lograft run -- ${command}`,
  ]) {
    t.equal(under(parent, '-bash'), 'script', parent)
    t.equal(under(`sh -c ${command}`, parent, '-bash'), 'script', parent)
  }
  t.equal(under({ commandLine: 'bash -m reset.sh', group: 3 }), 'script')
})

t.test('a command that a container runtime starts counts as a script', async (t) => {
  t.equal(invokerOf({}, [{ ...self, parentId: 0 }]), 'script')
  t.equal(under({ commandLine: `/sbin/docker-init -- ${command}`, parentId: 0 }), 'script')
})

t.test(
  'CI always decides, and the variables of npm and make do when the ancestors are unknown',
  async (t) => {
    const typed = [self, { ...self, commandLine: 'bash' }]
    t.equal(invokerOf({ CI: '1' }, typed), 'script')
    t.equal(invokerOf({ CI: 'False', MAKELEVEL: '1' }, typed), 'person')
    t.equal(invokerOf({ MAKELEVEL: '1' }, []), 'script')
    t.equal(invokerOf({ npm_lifecycle_event: 'reset' }, []), 'script')
    t.equal(invokerOf({ npm_lifecycle_event: 'npx' }, []), 'person')
  },
)
