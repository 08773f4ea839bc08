/** The program of a thread that prefetches logs. */
import { type PrefetchTask, prefetchLogs } from './prefetch-logs.ts'
import { serveThread } from './serve-thread.ts'

serveThread<PrefetchTask, number>((task, respond) => {
  // On Windows, an open file would keep the broker from moving its directory.
  const bytes = process.platform === 'win32' ? 0 : prefetchLogs(task, () => process.resourceUsage().fsRead)
  respond(bytes)
})
