/** Repairs the damaged log or image of a machine: a new image of the state in memory replaces both. */
import type { Faulted } from '../base/errors.ts'
import { TaskScope } from '../io/task-scope.ts'
import type { Clock } from '../io/world.ts'
import type { Replica } from '../replica/replica.ts'

export interface MemoryRepairOptions {
  readonly replica: Replica
  readonly clock: Clock
  readonly requestImage: () => void
  readonly onRepair: (fault: Faulted) => void
}

/** The shortest time between two images. A follower that needs a corrupt batch causes a read at each heartbeat. */
const attemptMs = 10_000

export class MemoryRepair {
  readonly #options: MemoryRepairOptions
  readonly #scope: TaskScope
  /** The damage that was found since the last attempt. */
  #found: Faulted | null = null
  #isRunning = false

  constructor(options: MemoryRepairOptions) {
    this.#options = options
    this.#scope = new TaskScope(options.clock)
    const { maintenance } = options.replica
    // The log's owner still hears of damaged batches, because memory lacks those that are not committed yet.
    const tellOwner = maintenance.onCorruption
    maintenance.images.onCorruption = (fault) => this.#damaged(fault)
    maintenance.onCorruption = (fault) => {
      this.#damaged(fault)
      tellOwner(fault)
    }
  }

  close(): void {
    this.#scope.cancel()
  }

  #damaged(fault: Faulted): void {
    this.#found = fault
    if (!this.#isRunning) this.#scope.spawn(() => this.#run())
  }

  /** Repeats until the old segments are gone, because an image may lack disk space, and a busy segment cannot roll. */
  async #run(): Promise<void> {
    const { replica, requestImage, onRepair } = this.#options
    let suspectEnd = 0
    this.#isRunning = true
    await this.#scope.retry(attemptMs, () => {
      if (this.#found !== null) {
        onRepair(this.#found)
        this.#found = null
        suspectEnd = replica.highWatermark
      } else if ((replica.log.segmentSummaries[0]?.baseOffset ?? Infinity) >= suspectEnd) {
        this.#isRunning = false
        return true
      }
      requestImage()
      return false
    })
  }
}
