import t from 'tap'
import { WriteOffload } from '../../src/log/write-offload.ts'

/** `write` returns where a write of this size ran, which took so many ms. */
function create() {
  let nowMs = 0
  let cpuWaitMs = 0
  const disk = { isBusy: false }
  const offload = new WriteOffload({
    clock: { monotonic: () => nowMs, cpuWaitMs: () => cpuWaitMs },
    disk,
    bytesMin: 1000,
  })
  const write = (bytes: number, ms: number, withoutCpuMs = 0): 'pool' | 'loop' => {
    const startMs = nowMs
    const inThreadPool = offload.appliesTo(bytes)
    nowMs += ms
    cpuWaitMs += withoutCpuMs
    offload.writeCompleted(startMs, inThreadPool)
    return inThreadPool ? 'pool' : 'loop'
  }
  const wait = (ms: number): void => {
    nowMs += ms
  }
  return { disk, write, wait }
}

t.test('large writes run in the thread pool, and all while the disk is busy', async (t) => {
  const { disk, write } = create()
  t.equal(write(999, 1), 'loop')
  t.equal(write(1000, 100), 'pool')
  t.equal(write(999, 1), 'loop', 'a slow write in the pool alone has no effect')
  disk.isBusy = true
  t.equal(write(1, 1), 'pool')
  disk.isBusy = false
  t.equal(write(1, 1), 'loop')
})

t.test('after a slow write all run in the thread pool until none was slow for 10 s', async (t) => {
  const { write, wait } = create()
  t.equal(write(1, 14), 'loop')
  t.equal(write(1, 15), 'loop', 'the slow one')
  wait(9000)
  t.equal(write(1, 34), 'pool')
  t.equal(write(1, 35), 'pool', 'another slow one')
  wait(9998)
  t.equal(write(1, 1), 'pool')
  wait(1)
  t.equal(write(1, 1), 'loop')
})

t.test('a write that has waited for a CPU is not slow', async (t) => {
  const { write } = create()
  write(1, 40, 30)
  t.equal(write(1, 50, 30), 'loop')
  t.equal(write(1, 1), 'pool')
})
