import type { IsolationLevel } from '../../broker/partitions/partition.ts'

const readCommitted = 1

/** The isolation level in a request, as its name. */
export function isolationOf({ isolationLevel }: { readonly isolationLevel: number }): IsolationLevel {
  return isolationLevel === readCommitted ? 'read_committed' : 'read_uncommitted'
}
