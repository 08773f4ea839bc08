/** Runs fuzz cases in a worker thread, which turns a hang and an exhausted heap into findings. */
import { Worker } from 'node:worker_threads'
import type { Edit } from '../sim/bugs/bug.ts'
import type { TargetName } from './targets.ts'

export interface FuzzRun {
  readonly target: TargetName
  /** The seed of the first case. The others count up from it. */
  readonly seed: number
  readonly cases: number
  /** No case starts after this time. */
  readonly untilMs: number
  /** Plants a bug. */
  readonly edits?: readonly Edit[]
}

export type Report =
  | { readonly type: 'started'; readonly seed: number }
  | { readonly type: 'passed'; readonly counts: Readonly<Record<string, number>> }
  | { readonly type: 'finding'; readonly text: string }
  | { readonly type: 'done' }

export interface FuzzResult {
  readonly passed: number
  readonly counts: Readonly<Record<string, number>>
  readonly finding: { readonly seed: number; readonly text: string } | null
}

const heapMbMax = 512

/**
 * Stops at the first finding.
 * @param caseMsMax a case takes a second or two on an idle machine
 */
export async function runFuzz(run: FuzzRun, caseMsMax = 120_000): Promise<FuzzResult> {
  const worker = new Worker(new URL('./worker.ts', import.meta.url), {
    workerData: run,
    resourceLimits: { maxOldGenerationSizeMb: heapMbMax },
  })
  const counts: Record<string, number> = {}
  let { seed } = run
  let passed = 0
  let watchdog: NodeJS.Timeout | undefined
  const text = await new Promise<string | null>((resolve) => {
    worker.on('error', (error) => resolve(String(error)))
    worker.on('exit', () => resolve('the case waits for something that cannot happen any more'))
    worker.on('message', (report: Report) => {
      if (report.type === 'started') {
        ;({ seed } = report)
        clearTimeout(watchdog)
        watchdog = setTimeout(() => resolve(`the case hangs: it has not ended in ${caseMsMax} ms`), caseMsMax)
      } else if (report.type === 'passed') {
        passed++
        for (const [name, count] of Object.entries(report.counts)) counts[name] = (counts[name] ?? 0) + count
      } else resolve(report.type === 'finding' ? report.text : null)
    })
  })
  clearTimeout(watchdog)
  await worker.terminate()
  return { passed, counts, finding: text === null ? null : { seed, text } }
}
