/** Makes the coordinators that lead here evict idle groups: periodically, and whenever their state has grown. */
import { Refused } from '../../base/errors.ts'
import type { Settings } from '../../config/settings.ts'
import { TaskScope } from '../../io/task-scope.ts'
import type { Clock } from '../../io/world.ts'
import type { ClusterMetadata } from './deleted-topics.ts'
import type { GroupExecutor } from './group-executor.ts'

export interface GroupEvictionOptions extends Pick<ClusterMetadata, 'commands'> {
  readonly clock: Clock
  readonly settings: Settings
  readonly leading: () => GroupExecutor[]
}

/** A check walks the coordinator's state, so it follows growth by this fraction of the limits. */
const growthPerCheck = 1 / 32

interface Watch {
  /** The growth since the last check began, as a fraction of the limits. */
  growth: number
  isChecking: boolean
}

export class GroupEviction {
  readonly #options: GroupEvictionOptions
  readonly #scope: TaskScope
  readonly #watches = new WeakMap<GroupExecutor, Watch>()
  #isStarted = false

  constructor(options: GroupEvictionOptions) {
    this.#options = options
    this.#scope = new TaskScope(options.clock)
  }

  /** Starts the periodic checks, which find the groups that have become idle since the last growth. */
  start(): void {
    if (this.#isStarted) return
    this.#isStarted = true
    this.#scope.every(this.#options.settings.get('offsets.retention.check.interval.ms'), () => {
      for (const coordinator of this.#options.leading()) this.noteGrowth(coordinator, growthPerCheck)
    })
  }

  /** @param fraction of the coordinator's limits */
  noteGrowth(coordinator: GroupExecutor, fraction: number): void {
    const watch = this.#watches.get(coordinator) ?? { growth: 0, isChecking: false }
    this.#watches.set(coordinator, watch)
    watch.growth += fraction
    if (watch.isChecking || watch.growth < growthPerCheck) return
    watch.isChecking = true
    // Leave the current turn, because the coordinator is in the middle of a decision.
    this.#scope.setTimer(0, () =>
      this.#scope.spawn(async () => {
        watch.growth = 0
        await this.check(coordinator)
        watch.isChecking = false
        this.noteGrowth(coordinator, 0)
      }),
    )
  }

  /** Evicts what the coordinator has to. If it or the controller is unavailable, that is left to the next check. */
  async check(coordinator: GroupExecutor): Promise<void> {
    try {
      if (!(await coordinator.execute({ type: 'needsEviction' }))) return
      // Catch up, so that the image has every pin.
      await this.#options.commands.catchUp()
      while (!this.#scope.isCancelled) {
        const { isOver } = await coordinator.execute({ type: 'evict' })
        if (isOver) return
      }
    } catch (error) {
      if (!(error instanceof Refused)) throw error
    }
  }

  close(): void {
    this.#scope.cancel()
  }
}
