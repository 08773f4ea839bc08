/** Declares `lograft dead-letter`. */
import type { Command } from 'commander'

export function addDeadLetter(root: Command): void {
  root.command('dead-letter').description('List and replay dead letters.')
}
