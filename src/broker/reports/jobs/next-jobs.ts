/** The jobs that a share group gets next: the oldest that are ready, and the delayed ones that are due first. */
import type { ListedJob } from '../../status.ts'

/** The most jobs that are listed in one state. */
export const listedJobsMax = 100

/** Keeps the `listedJobsMax` jobs with the lowest ranks, in constant memory. Of equal ranks, the first added wins. */
export class LowestRanked<Job> {
  #kept: { readonly rank: number; readonly job: Job }[] = []
  #rankLimit = Infinity

  /** Returns false if the rank is too high for the job to be kept. */
  add(rank: number, job: Job): boolean {
    if (rank >= this.#rankLimit) return false
    if (this.#kept.push({ rank, job }) >= 2 * listedJobsMax) this.#trim()
    return true
  }

  get jobs(): Job[] {
    this.#trim()
    return this.#kept.map(({ job }) => job)
  }

  #trim(): void {
    this.#kept = this.#kept.sort((a, b) => a.rank - b.rank).slice(0, listedJobsMax)
    this.#rankLimit = this.#kept[listedJobsMax - 1]?.rank ?? Infinity
  }
}

type WaitingJob = Pick<ListedJob, 'offset' | 'dueMs' | 'attempts'>

/** Sorts the unlocked jobs of one partition into the two lists. */
export class NextJobs {
  readonly #nowMs: number
  readonly #ready = new LowestRanked<WaitingJob>()
  readonly #delayed = new LowestRanked<WaitingJob>()

  constructor(nowMs: number) {
    this.#nowMs = nowMs
  }

  /** Adds the jobs at the offsets [from, to). */
  add(from: number, to: number, dueMs: number, attempts = 0): void {
    for (let offset = from; offset < to; offset++) {
      const job = { offset, dueMs, attempts }
      if (!(dueMs > this.#nowMs ? this.#delayed.add(dueMs, job) : this.#ready.add(offset, job))) return
    }
  }

  get ready(): WaitingJob[] {
    return this.#ready.jobs
  }

  get delayed(): WaitingJob[] {
    return this.#delayed.jobs
  }
}

interface OffsetRange {
  readonly firstOffset: number
  readonly lastOffset: number
}

/** The parts [from, to) of a range that no lock covers. `locked` is ascending and disjoint. */
export function unlockedParts(
  range: OffsetRange,
  locked: readonly OffsetRange[],
): [from: number, to: number][] {
  const parts: [number, number][] = []
  let from = range.firstOffset
  for (const { firstOffset, lastOffset } of locked) {
    if (firstOffset > range.lastOffset) break
    if (firstOffset > from) parts.push([from, firstOffset])
    from = Math.max(from, lastOffset + 1)
  }
  return from <= range.lastOffset ? [...parts, [from, range.lastOffset + 1]] : parts
}
