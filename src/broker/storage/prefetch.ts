/**
 * Fills the page cache ahead of a start with many partitions. Opening a log takes several small blocking reads, and after
 * a reboot each would wait for the device. Recovery still reads and checks everything itself.
 */
import type { PrefetchTask } from '../../io/prefetch-logs.ts'
import type { Threads } from '../../io/world.ts'

/** With fewer partitions, there is too little to gain for the cost of starting threads. */
const partitionsMin = 2000
const threadCount = 2

/** Reads `directories` in the background, in their order. Returns a function that ends this early. */
export function prefetchPartitions(threads: Threads | undefined, directories: readonly string[]): () => void {
  if (threads === undefined || directories.length < partitionsMin) return () => {}
  const started = Array.from({ length: threadCount }, (_, share) => {
    const thread = threads.create<PrefetchTask, number>('io/prefetch-thread.ts', 'prefetch')
    const task = { directories: directories.filter((_, at) => at % threadCount === share) }
    void thread.run(task, []).then(() => thread.close())
    return thread
  })
  return () => {
    for (const thread of started) thread.close()
  }
}
