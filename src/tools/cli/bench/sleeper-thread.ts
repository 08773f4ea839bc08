/** The program of the worker thread behind `PreciseTimer`: sleeps for the milliseconds in each message. */
import { serveThread } from '../../../io/serve-thread.ts'

const neverNotified = new Int32Array(new SharedArrayBuffer(4))

serveThread<number, true>((ms, respond) => {
  Atomics.wait(neverNotified, 0, 0, ms)
  respond(true)
})
