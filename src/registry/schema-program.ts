/** The registry's worker thread, as the broker's thread sees it. */
import { lazyModule } from '../io/lazy-module.ts'
import type { TaskProgram } from '../io/workers.ts'
import { RegistryError } from './errors.ts'
import type { schemaTasks } from './schema-tasks.ts'

export const schemaProgram: TaskProgram<typeof schemaTasks> = {
  name: 'lograft-registry',
  path: 'registry/schema-thread.ts',
  errors: [RegistryError],
  timeoutMs: 60_000,
  load: lazyModule(async () => (await import('./schema-tasks.ts')).schemaTasks),
}
