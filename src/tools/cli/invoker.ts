/** Tells a command that a person has typed from one in a script, which inherits the person's terminal. */
import { basename } from 'node:path'
import type { Environment } from '../../config/properties.ts'
import type { ProcessEntry } from './process-ancestry.ts'

export type Invoker = 'person' | 'script'

const shells = /^-?(sh|ash|bash|dash|ksh|mksh|zsh|fish|csh|tcsh)$/
/** Programs that run the one command in their arguments. `lograft` is the shim of a version manager. */
const launchers = /^(sudo|doas|su|runuser|time|timeout|tini|dumb-init|docker-init|npx|pnpx|bunx|lograft)$/
const packageManagers = /^(npm|pnpm|yarn|bun)\b/

export const isCi = ({ CI = '' }: Environment): boolean => !/^(|0|false)$/i.test(CI)

/**
 * The nearest ancestor that is more than a launcher decides.
 * @param ancestry this process, its parent and so on
 */
export function invokerOf(environment: Environment, ancestry: Iterable<ProcessEntry>): Invoker {
  if (isCi(environment)) return 'script'
  let child: ProcessEntry | undefined
  for (const entry of ancestry) {
    const role = child === undefined ? 'launcher' : roleOf(entry, child)
    if (role !== 'launcher') return role
    // The terminal of `docker exec -t` has no keyboard, and looks the same as that of `docker exec -it`.
    if (entry.parentId === 0) return 'script'
    child = entry
  }
  // These variables come last, because an interactive shell that make or npm has started inherits them.
  const { MAKELEVEL, npm_lifecycle_event: script = 'npx' } = environment
  return MAKELEVEL === undefined && script === 'npx' ? 'person' : 'script'
}

function roleOf(parent: ProcessEntry, child: ProcessEntry): Invoker | 'launcher' {
  const [path = '', ...args] = parent.commandLine
    .replace(/^\S*\bnode (?=\S*\b(p?np[mx]|yarn)[^/ ]* )/, '')
    .split(' ')
  const name = basename(path)
  if (shells.test(name)) return roleOfShell(args.join(' '))
  if (launchers.test(name)) return 'launcher'
  if (packageManagers.test(name)) return /^(exec|dlx|x|lograft)$/.test(args[0] ?? '') ? 'launcher' : 'script'
  // Any interactive shell runs a command as a foreground job, and `ssh -t` gives it a terminal of its own.
  const isJob = child.group !== parent.group && child.group === child.foregroundGroup
  return isJob || child.terminal !== parent.terminal ? 'person' : 'script'
}

function roleOfShell(args: string): Invoker | 'launcher' {
  // npx runs its command with `sh -c`. Several commands are a script.
  const command = /^(?:-\S+ )*-[a-z]*c (.*)/s.exec(args)?.[1]
  if (command !== undefined)
    return /[;&|\n]/.test(command.replace(/'[^']*'|"[^"]*"/g, '')) ? 'script' : 'launcher'
  // Editors pass a startup file to their shells. Any other operand is the file of a script.
  const rest = args.replace(/(--rcfile|--init-file|--init-command|-C) .*|[-+][oO] \S+/gs, '')
  return /(^| )[^-+ ]/.test(rest) ? 'script' : 'person'
}
