/**
 * Loaded into a broker before its own code. It counts allocations, and keeps the machine's load from changing what the
 * broker does. Each connection to its socket receives the bytes allocated so far; the first one also slows the clock.
 */
import { syncBuiltinESMExports } from 'node:module'
import { createServer } from 'node:net'
import timers from 'node:timers'
import { GCProfiler, getHeapStatistics } from 'node:v8'
import { isMainThread } from 'node:worker_threads'
import { probeSocketOf } from './counters.ts'

/** With this, no follower starts an election, and periodic work all but stops. */
const measuredSlowdown = 1000
/** A request may wait for a timer that is shorter than this. */
const slowedDelayMsMin = 20
const delayMsMax = 2 ** 31 - 1

/** Returns a function that sets by how much the monotonic clock and the timers are slower than real time. */
function replaceClock(): (slowdown: number) => void {
  const realNow = performance.now.bind(performance)
  const { setTimeout } = timers
  let since = { realMs: 0, slowedMs: 0, slowdown: 1 }
  performance.now = () => since.slowedMs + (realNow() - since.realMs) / since.slowdown
  Object.assign(timers, {
    setTimeout: (callback: (...args: unknown[]) => void, ms: number, ...args: unknown[]) =>
      setTimeout(callback, ms < slowedDelayMsMin ? ms : Math.min(ms * since.slowdown, delayMsMax), ...args),
  })
  return (slowdown) => {
    since = { slowedMs: performance.now(), realMs: realNow(), slowdown }
  }
}

/** What has been allocated on the heap is either still there, or has been collected. */
function countAllocations(): () => number {
  const profiler = new GCProfiler()
  let collectedBytes = 0
  profiler.start()
  return () => {
    const usedBytes = getHeapStatistics().used_heap_size
    const { statistics } = profiler.stop()
    profiler.start()
    for (const { beforeGC, afterGC } of statistics)
      collectedBytes += beforeGC.heapStatistics.usedHeapSize - afterGC.heapStatistics.usedHeapSize
    return collectedBytes + usedBytes
  }
}

if (isMainThread) {
  const setSlowdown = replaceClock()
  const isInValgrind = process.env.BENCH_IN_VALGRIND !== undefined
  // At the real pace, brokers that start in valgrind would miss each other's heartbeats.
  if (isInValgrind) setSlowdown(10)
  syncBuiltinESMExports()
  // Counting allocations would add to the instructions.
  const allocatedBytes = isInValgrind ? () => Number.NaN : countAllocations()
  createServer((socket) => socket.end(`${allocatedBytes()}`))
    .once('connection', () => setSlowdown(measuredSlowdown))
    .listen(probeSocketOf(process.pid))
    .unref()
}
