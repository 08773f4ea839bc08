/** The program of a thread that prefetches logs. */
import { parentPort } from 'node:worker_threads'
import { type PrefetchTask, prefetchLogs } from './prefetch-logs.ts'

parentPort?.on('message', (task: PrefetchTask) => {
  // On Windows, an open file would keep the broker from moving its directory.
  const bytes = process.platform === 'win32' ? 0 : prefetchLogs(task, () => process.resourceUsage().fsRead)
  parentPort?.postMessage(bytes)
})
