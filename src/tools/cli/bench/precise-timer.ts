/**
 * Timers of the event loop are up to a millisecond late, which would be added to every latency, and polling the clock
 * takes a core from a broker on the same machine. So a thread sleeps instead.
 */
import { setTimeout } from 'node:timers/promises'
import { threadFile } from '../../../io/package-files.ts'
import { WorkerThread } from '../../../io/worker-thread.ts'

export class PreciseTimer {
  readonly #thread = new WorkerThread<number, true>(
    threadFile('tools/cli/bench/sleeper-thread.ts'),
    'lograft-timer',
  )

  /** One call at a time. The first also waits for the thread to start. Without a thread, an ordinary timer is used. */
  async sleep(ms: number): Promise<void> {
    if ((await this.#thread.run(ms, [])) === null) await setTimeout(ms)
  }

  close(): void {
    this.#thread.close()
  }
}
