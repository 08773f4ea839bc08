/** The registry's worker thread, as the broker's thread sees it. */
import type { TaskProgram } from '../io/workers.ts'
import { RegistryError } from './errors.ts'
import type { schemaTasks } from './schema-tasks.ts'

export const schemaProgram: TaskProgram<typeof schemaTasks> = {
  name: 'lograft-registry',
  path: 'registry/schema-thread.js',
  errors: [RegistryError],
  timeoutMs: 60_000,
  load: async () => (await import('./schema-tasks.ts')).schemaTasks,
}

/**
 * Records hold a hash of their schema's meaning, so that a registration need not parse the subject's earlier versions.
 * Change this prefix whenever the output of a `SchemaType.meaning` changes: stored hashes are then computed again.
 */
export const meaningPrefix = '1:'
