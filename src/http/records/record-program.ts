/** The work on records that runs off the event loop. */
import { lazyModule } from '../../io/lazy-module.ts'
import type { TaskProgram } from '../../io/workers.ts'
import { RecordFault } from '../../notation/record-fault.ts'

export const recordProgram: TaskProgram<typeof import('./worker/tasks.ts')> = {
  name: 'lograft-records',
  path: 'http/records/worker/record-thread.ts',
  errors: [RecordFault],
  timeoutMs: 60_000,
  load: lazyModule(() => import('./worker/tasks.ts')),
}
