/**
 * Finalizes a feature level. Registrations alone cannot show that this is safe: a broker may have been rolled
 * back while the controller ran a release that drops the level from them. So every broker takes part:
 *
 *   1. Each registers its level again, and the controller validates the change.
 *   2. Each fences its data folder, so that it cannot be rolled back any more.
 *   3. The controller commits the level.
 *
 * A failure in step 1 changes nothing. After a later one some folders are fenced, and repeating the request
 * completes the work.
 */
import { Faulted, Refused } from '../../base/errors.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import { UnsupportedCall } from '../../peers/unsupported-call.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import type { Commands } from '../controller/commands.ts'
import type { FeatureLevels } from './feature-levels.ts'

export interface FinalizationOptions {
  readonly image: Readonly<ClusterState>
  readonly features: Pick<FeatureLevels, 'level' | 'maxLevel' | 'fence'>
  readonly calls: PeerCalls
  readonly commands: Pick<Commands, 'execute' | 'catchUp'>
  readonly registration: { refresh(): Promise<void> }
}

export class Finalization {
  readonly #options: FinalizationOptions

  constructor(options: FinalizationOptions) {
    this.#options = options
    options.calls.serve(peerCalls.registerLevel, () => options.registration.refresh())
    options.calls.serve(peerCalls.fenceLevel, ({ level }) => this.#fence(level))
  }

  /**
   * Resolves when the level is in force on this broker.
   * @throws Refused INVALID_UPDATE_VERSION when a broker does not support it; FEATURE_UPDATE_FAILED when a broker
   *   does not take part; as `Commands.execute`
   */
  async finalize(level: number, validateOnly: boolean): Promise<void> {
    const { calls, commands, features } = this.#options
    await commands.catchUp()
    if (level === features.level) return
    await this.#onEveryBroker(level, (id) => calls.call(id, peerCalls.registerLevel, {}))
    await commands.execute({ type: 'finalizeLevel', level, validateOnly: true })
    if (validateOnly) return
    await this.#onEveryBroker(level, (id) => calls.call(id, peerCalls.fenceLevel, { level }))
    await commands.execute({ type: 'finalizeLevel', level, validateOnly: false })
  }

  async #onEveryBroker(level: number, call: (id: number) => Promise<void>): Promise<void> {
    const ids = [...this.#options.image.brokers.keys()].sort((a, b) => a - b)
    for (const [at, outcome] of (await Promise.allSettled(ids.map(call))).entries()) {
      if (outcome.status === 'rejected') throw explain(outcome.reason, `broker ${ids[at]}`, level)
    }
  }

  async #fence(level: number): Promise<void> {
    const { features } = this.#options
    if (level > features.maxLevel) {
      throw new Refused('INVALID_UPDATE_VERSION', `it supports feature levels up to ${features.maxLevel}`)
    }
    try {
      await features.fence(level)
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
      throw new Refused('KAFKA_STORAGE_ERROR', `it cannot write to its data directory: ${error.message}`)
    }
  }
}

function explain(error: unknown, broker: string, level: number): unknown {
  if (!(error instanceof Refused)) return error
  if (error instanceof UnsupportedCall) {
    return new Refused(
      'INVALID_UPDATE_VERSION',
      `${broker} does not support feature level ${level}: upgrade it first`,
    )
  }
  return new Refused(
    'FEATURE_UPDATE_FAILED',
    `${broker} has not confirmed feature level ${level} (${error.detail}). Every registered broker must be ` +
      'running and healthy: start it, or decommission it, and try again',
  )
}
