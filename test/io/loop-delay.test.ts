import t from 'tap'
import { LoopDelay, type LoopWindow } from '../../src/io/loop-delay.ts'
import { NodeClock } from '../../src/io/node-clock.ts'
import { type CpuTime, cpuTime } from '../../src/io/node-cpu.ts'
import { whole } from '../support/whole.ts'

/** Time passes when the test says so, and timers may fire late. */
class BusyClock {
  nowMs = 0
  /** Timers set so far. */
  set = 0
  #due: { readonly atMs: number; readonly callback: () => void } | null = null

  monotonic(): number {
    return this.nowMs
  }
  setTimer(delayMs: number, callback: () => void): { cancel(): void } {
    this.set++
    this.#due = { atMs: this.nowMs + delayMs, callback }
    return {
      cancel: () => {
        this.#due = null
      },
    }
  }
  /** Lets time pass without callbacks. Then calls back once, if the timer was due. */
  pass(ms: number): void {
    this.nowMs += ms
    const due = this.#due
    if (due === null || due.atMs > this.nowMs) return
    this.#due = null
    due.callback()
  }
}

function watched(): {
  clock: BusyClock
  loop: LoopDelay
  windows: LoopWindow[]
  work: (ms: number) => void
  starve: (ms: number) => void
} {
  const clock = new BusyClock()
  const windows: LoopWindow[] = []
  let cpu: CpuTime = { usedMs: 0, waitedMs: 0 }
  const loop = new LoopDelay({
    clock,
    everyMs: 10,
    idleEveryMs: 100,
    windowMs: 1000,
    cpu: () => cpu,
    onWindow: (window) => windows.push(window),
  })
  const work = (ms: number): void => {
    cpu = { ...cpu, usedMs: cpu.usedMs + ms }
  }
  const starve = (ms: number): void => {
    cpu = { ...cpu, waitedMs: cpu.waitedMs + ms }
  }
  return { clock, loop, windows, work, starve }
}

t.test('a stall shows in the delays, with the share that was a lack of CPU', async (t) => {
  const { clock, loop, windows, work, starve } = watched()
  const busy = (times: number): void => {
    for (let i = 0; i < times; i++) {
      work(5)
      clock.pass(10)
    }
  }
  busy(40)
  t.match(loop.recent, { maxMs: 0 }, 'on time')
  work(20)
  starve(70)
  clock.pass(110)
  work(5)
  clock.pass(30)
  t.match(loop.recent, { p50Ms: 0, maxMs: 100 }, 'the current window counts until one is complete')
  t.same(windows, [])
  busy(60)
  t.match(windows, whole([{ p50Ms: 0, maxMs: 100, ownMaxMs: 30, cpu: { usedMs: 20, waitedMs: 70 } }]))
  busy(200)
  t.equal(windows.length, 3)
  t.match(loop.recent, { maxMs: 0 }, 'the last window had no stall')
  t.match(loop.sinceStart, { maxMs: 100 }, 'the figures since the start keep it')
  loop.stop()
  clock.pass(10_000)
  t.equal(windows.length, 3)
})

t.test('an idle loop is sampled less often', async (t) => {
  const { clock, loop, work, starve } = watched()
  const samples = (times: number, eachMs: number): number => {
    const { set } = clock
    for (let i = 0; i < times; i++) {
      work(eachMs)
      clock.pass(10)
    }
    return clock.set - set
  }
  samples(20, 0)
  t.equal(samples(100, 0), 10, 'ten a second')
  samples(10, 5)
  t.equal(samples(100, 5), 100, 'a hundred with work')
  samples(20, 0)
  starve(400)
  clock.pass(400)
  t.ok(loop.sinceStart.maxMs >= 300, `a stall is noticed nevertheless: ${loop.sinceStart.maxMs} ms`)
  t.equal(samples(5, 0), 1, 'and samples are frequent after it')
  loop.stop()
})

t.test('work of a real event loop shows in its delays', async (t) => {
  const clock = new NodeClock()
  let [samples, hasWorked] = [0, false]
  const work = (): void => {
    const { usedMs } = cpuTime()
    while (cpuTime().usedMs - usedMs < 80); // 80 ms of work, however long that takes here
    hasWorked = true
  }
  // The work follows some samples of the same window, however late they are.
  const setTimer = clock.setTimer.bind(clock)
  clock.setTimer = (delayMs, callback) => {
    if (++samples === 5) queueMicrotask(work)
    return setTimer(delayMs, callback)
  }
  const window = await new Promise<LoopWindow>((resolve) => {
    const loop = new LoopDelay({
      clock,
      cpu: cpuTime,
      everyMs: 10,
      idleEveryMs: 10,
      windowMs: 300,
      onWindow: (ended) => {
        samples = 0
        if (!hasWorked) return
        loop.stop()
        resolve(ended)
      },
    })
    const awake = setInterval(() => {}, 50)
    t.teardown(() => clearInterval(awake))
  })
  t.ok(window.maxMs >= 60, `late by ${window.maxMs} ms`)
  t.ok(window.cpu.usedMs >= 60, `${window.cpu.usedMs} ms of work`)
  t.ok(window.ownMaxMs >= 60 && window.ownMaxMs <= window.maxMs)
  t.ok(window.p50Ms < window.maxMs)
})
