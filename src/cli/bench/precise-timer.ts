/**
 * Timers of the event loop are up to a millisecond late, which would be added to every latency, and polling the clock
 * takes a core from a broker on the same machine. So a thread sleeps instead.
 */
import { once } from 'node:events'
import { Worker } from 'node:worker_threads'

const sleeper = `
  const { parentPort } = require('node:worker_threads')
  const neverNotified = new Int32Array(new SharedArrayBuffer(4))
  parentPort.on('message', (ms) => {
    Atomics.wait(neverNotified, 0, 0, ms)
    parentPort.postMessage(null)
  })
`

export class PreciseTimer {
  readonly #worker = new Worker(sleeper, { eval: true, execArgv: [] })

  /** One call at a time. The first also waits for the thread to start. */
  async sleep(ms: number): Promise<void> {
    this.#worker.postMessage(ms)
    await once(this.#worker, 'message')
  }

  async close(): Promise<void> {
    await this.#worker.terminate()
  }
}
