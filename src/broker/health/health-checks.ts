/** The checks that a broker runs for as long as it serves. */

import { TaskScope } from '../../io/task-scope.ts'
import type { Clock } from '../../io/world.ts'
import { FailureDetector, type FailureDetectorOptions } from './failure-detector.ts'
import { PartitionHealth, type PartitionHealthOptions } from './partition-health.ts'

export interface HealthChecksOptions extends FailureDetectorOptions, PartitionHealthOptions {
  readonly clock: Pick<Clock, 'setTimer'>
  /** Called at most once, when this broker has to stop. */
  readonly onFailed: (reason: string) => void
  /** Called instead of `onFailed`, when this broker has to open its data directory again. */
  readonly onInterrupted: () => void
}

const tickMs = 1000
/** The ticks between two surveys of partitions. Only a problem that both find is reported, so an election is not. */
const ticksPerReport = 5

export class HealthChecks {
  readonly partitions: PartitionHealth
  readonly #options: HealthChecksOptions
  readonly #failures: FailureDetector
  readonly #scope: TaskScope
  #ticks = 0

  constructor(options: HealthChecksOptions) {
    this.#options = options
    this.partitions = new PartitionHealth(options)
    this.#failures = new FailureDetector(options)
    this.#scope = new TaskScope(options.clock)
    this.#scope.every(tickMs, () => this.#tick())
  }

  stop(): void {
    this.#scope.cancel()
  }

  #tick(): void {
    const failure = this.#failures.find()
    if (failure !== null) {
      this.stop()
      if (this.#failures.isInterrupted) this.#options.onInterrupted()
      else this.#options.onFailed(failure)
      return
    }
    if (++this.#ticks % ticksPerReport === 0) this.partitions.report()
  }
}
