/** The state of each job in a worker. An index by state keeps the cost of a job independent of `concurrency`. */
import type { JobState } from './job-state.ts'
import type { RecordLock } from './record-lock.ts'

export type StateName = JobState['name']

interface Entry {
  readonly state: JobState
  /** Monotonic milliseconds; Infinity for a state without `forMs`. */
  readonly deadline: number
}

const finalStates: readonly StateName[] = ['acknowledged', 'interrupted', 'dropped']

export class JobTable {
  readonly #entries = new Map<RecordLock, Entry>()
  readonly #byState: { [name in StateName]?: Set<RecordLock> } = {}

  get entries(): ReadonlyMap<RecordLock, Entry> {
    return this.#entries
  }

  /** The jobs in a state, in the order in which they have entered it. */
  in(name: StateName): Iterable<RecordLock> {
    return this.#byState[name] ?? []
  }

  count(names: readonly StateName[]): number {
    return names.reduce((sum, name) => sum + (this.#byState[name]?.size ?? 0), 0)
  }

  /** A final state removes the job. */
  set(lock: RecordLock, state: JobState, deadline: number): void {
    const { name } = state
    const previous = this.#entries.get(lock)?.state.name ?? name
    if (previous !== name) this.#byState[previous]?.delete(lock)
    if (finalStates.includes(name)) this.#entries.delete(lock)
    else {
      this.#entries.set(lock, { state, deadline })
      this.#byState[name] = (this.#byState[name] ?? new Set<RecordLock>()).add(lock)
    }
  }
}
