/** Declares `lograft schema`. */
import type { Command } from 'commander'

export function addSchema(root: Command): void {
  root.command('schema').description('Manage the schemas of a schema registry.')
}
