import { readFileSync } from 'node:fs'
import { isatty } from 'node:tty'

/**
 * Whether Ctrl-C in our terminal reaches a child process directly. Node does not tell who has sent a signal.
 * Without /proc, a child is taken to be in the foreground.
 * @source proc_pid_stat(5): the fields after the name are state, ppid, pgrp, session, tty_nr and tpgid
 */
export function isInForeground(pid: number | undefined): boolean {
  if (![0, 1, 2].some((descriptor) => isatty(descriptor))) return false
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8')
    const [, , group, , , foregroundGroup] = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
    return group === foregroundGroup
  } catch {
    return true
  }
}
