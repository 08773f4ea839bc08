import type { BrokerEvent } from '../../base/event.ts'
import { threadFile } from '../../io/package-files.ts'
import { WorkerThread } from '../../io/worker-thread.ts'
import type {
  GroupOutcome,
  GroupTask,
  ValidationOutcome,
  ValidationTask,
} from '../../records/validation-thread.ts'

export type ValidationThread = Pick<
  WorkerThread<ValidationTask | GroupTask, ValidationOutcome | GroupOutcome>,
  'run' | 'closeWhenIdle' | 'load'
>

/** More threads would not help: four decompress faster than one event loop can append. */
const threadsMax = 4
/** The memory required per thread. One may hold a few 64 MiB buffers, which must stay a small part of the total. */
const memoryBytesPerThread = 1024 * 1024 * 1024

/** The first idle thread is preferred, so that the others start only under load. */
export function leastLoaded(threads: readonly ValidationThread[]): ValidationThread {
  return threads.reduce((best, other) => (other.load < best.load ? other : best))
}

/** One thread for each core but the event loop's, and at least one. Each starts with its first batch. */
export function validationThreads(
  { cores, memoryBytes }: { readonly cores: number; readonly memoryBytes: number },
  onEvent: (event: BrokerEvent) => void,
): ValidationThread[] {
  const count = Math.max(1, Math.min(threadsMax, cores - 1, Math.floor(memoryBytes / memoryBytesPerThread)))
  const onFailure = (error: Error): void =>
    onEvent({
      level: 'warn',
      event: 'produce.thread.failed',
      message:
        `a thread that validates batches has failed: ${error.message}. No batch is lost, but its batches ` +
        "are validated on the event loop, which delays other requests. If this repeats, check the broker's memory",
    })
  return Array.from(
    { length: count },
    () => new WorkerThread(threadFile('records/validation-thread.ts'), 'lograft-validation', onFailure),
  )
}
