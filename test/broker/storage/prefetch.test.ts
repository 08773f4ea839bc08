import t from 'tap'
import { prefetchPartitions } from '../../../src/broker/storage/prefetch.ts'
import { threadFile } from '../../../src/io/package-files.ts'
import { prefetchLogs } from '../../../src/io/prefetch-logs.ts'
import { WorkerThread } from '../../../src/io/worker-thread.ts'
import type { Threads } from '../../../src/io/world.ts'

/** Real threads, with the outcomes of their tasks. */
function watchedThreads() {
  const outcomes: Promise<unknown>[] = []
  const running = new Set<unknown>()
  class Watched<Task, Outcome> extends WorkerThread<Task, Outcome> {
    override run(task: Task) {
      const outcome = super.run(task, [])
      outcomes.push(outcome)
      running.add(this)
      return outcome
    }
    override close() {
      running.delete(this)
      super.close()
    }
  }
  const threads: Threads = { create: (path, name) => new Watched(threadFile(path), name) }
  return { threads, outcomes, running }
}

t.test(
  'reads the state files and both ends of the last segment, and ignores a missing directory',
  async (t) => {
    const directory = t.testdir({
      journal: 'j',
      '0.log': 'older',
      '7.log': 'x'.repeat(100_000),
      '7.index': 'ii',
    })
    let misses = 0
    t.equal(
      prefetchLogs({ directories: [`${directory}/gone`, directory] }, () => misses++),
      3 + 2 * 16_384,
    )
  },
)

t.test('only samples directories while they are cached', async (t) => {
  const directories = Array<string>(170).fill(t.testdir({ journal: 'j' }))
  t.equal(
    prefetchLogs({ directories }, () => 0),
    10,
  )
})

t.test('threads start only for many partitions, and end with their task or on request', async (t) => {
  const directories = Array<string>(2000).fill(t.testdir({ journal: 'j' }))
  const { threads, outcomes, running } = watchedThreads()
  prefetchPartitions(threads, directories.slice(1))
  t.equal(running.size, 0)
  prefetchPartitions(threads, directories)
  t.strictSame(
    (await Promise.all(outcomes)).map((bytes) => typeof bytes),
    ['number', 'number'],
  )
  t.equal(running.size, 0)
  const stop = prefetchPartitions(threads, directories)
  t.equal(running.size, 2)
  stop()
  t.equal(running.size, 0)
})
