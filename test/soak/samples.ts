/** The samples of a soak, and the verdict on them. */
import { getHeapCodeStatistics } from 'node:v8'
import { measureUsage, resources, type Usage, usageFrom } from '../slopes/usage.ts'

/** `heap` excludes compiled code and bytecode. */
export interface ProcessSample extends Usage {
  readonly peakRss: number
}

export interface Sample extends ProcessSample {
  readonly minute: number
  /** The Kafka requests that the broker has served. For the client, those of all brokers. */
  readonly requests: number
}

/** The samples of each process, by its name. */
export type History = Record<string, Sample[]>

export function sampleProcess(directory: string | null): ProcessSample {
  // V8 frees buffers in the background, and completes that at the next collection.
  globalThis.gc?.()
  const usage = measureUsage(directory)
  const code = getHeapCodeStatistics()
  const heap = usage.heap - code.code_and_metadata_size - code.bytecode_and_metadata_size
  return { ...usage, heap, peakRss: process.resourceUsage().maxRSS * 1024 }
}

/** The history of consumer lag takes an hour to fill, so the second half of a shorter run still grows. */
export const judgedMinutesMin = 120

/** Segments and the write-ahead log come and go, so the limits of files and disk allow for their cycles. */
const hourlyMax: Usage = { heap: 1e6, buffers: 4e6, descriptors: 30, files: 60, disk: 32e6 }

export interface Verdict {
  readonly hourly: Usage
  readonly heapPerRequest: number
  readonly problems: readonly string[]
}

function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b)
  return ((sorted[(sorted.length - 1) >> 1] ?? 0) + (sorted[sorted.length >> 1] ?? 0)) / 2
}

/** Judges the second half of a process's samples, by the medians of its halves: under load, a sample may be high or low. */
export function verdictOn(samples: readonly Sample[]): Verdict {
  const half = samples.slice(Math.floor(samples.length / 2))
  const [first, last] = [half[0], half.at(-1)]
  if (first === undefined || last === undefined || first === last) throw new Error('too few samples')
  const quarter = Math.floor(half.length / 2)
  const hours = (last.minute - first.minute) / 60
  const hourly = usageFrom((one) => {
    const values = half.map((sample) => sample[one])
    const growth = median(values.slice(-quarter)) - median(values.slice(0, quarter))
    return Math.round(((growth / (half.length - quarter)) * (half.length - 1)) / hours)
  })
  const problems = resources
    .filter((one) => last.minute >= judgedMinutesMin && hourly[one] > hourlyMax[one])
    .map((one) => `${one}: a growth of ${hourly[one]} an hour exceeds ${hourlyMax[one]}`)
  if (last.peakRss > 2 ** 30) problems.push(`resident memory: ${last.peakRss} bytes exceed 1 GiB`)
  return { hourly, heapPerRequest: (hourly.heap * hours) / (last.requests - first.requests), problems }
}
