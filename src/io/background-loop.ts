import { TaskScope } from './task-scope.ts'
import type { Clock } from './world.ts'

/** A component that repeats one round of work in the background, from `start` until `stop`. */
export abstract class BackgroundLoop {
  protected readonly scope: TaskScope

  constructor(clock: Pick<Clock, 'setTimer'>) {
    this.scope = new TaskScope(clock)
  }

  start(): void {
    this.scope.repeat(() => this.runRound())
  }

  /** Resolves when the round in progress has ended. */
  async stop(): Promise<void> {
    await this.scope.close()
  }

  /** Each round has to sleep in `scope`, before or after its work. */
  protected abstract runRound(): Promise<void>
}
