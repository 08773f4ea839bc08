// @needs linux
// @slow starts a process in a terminal
/** The question of the commands that never run unconfirmed. */
import t from 'tap'
import { noTerminal, PseudoTerminal, shellLine } from './pseudo-terminal.ts'

function askUnderCi(): PseudoTerminal {
  const module = new URL('../../../src/tools/cli/confirm.ts', import.meta.url)
  const program = `import('${module}').then(({ confirm }) => confirm('Sure?', {}))`
  return new PseudoTerminal(shellLine([process.execPath, '-e', program]), { env: { CI: 'true' } })
}

t.test(
  'under CI, a program can confirm on a terminal, and the wait is bounded',
  { skip: noTerminal },
  async (t) => {
    const [answered, unanswered] = [askUnderCi(), askUnderCi()]
    answered.type('yes\n')
    t.match(await answered.finished, { code: 0, screen: 'Type yes to continue' })
    t.match(await unanswered.finished, { code: 1, screen: /nothing was changed.*--yes/ })
  },
)
