/**
 * Finalizes a feature level. Registrations alone cannot show that this is safe, because a broker may be rolled back
 * meanwhile. So every broker takes part:
 *
 *   1. Each registers its level again, and the controller validates the change.
 *   2. Each fences its data directory, so that it cannot be rolled back any more.
 *   3. The controller commits the level.
 *
 * A failure in step 1 changes nothing. After a later one some directories are fenced, and repeating the request
 * completes the work. A broker that is lost does not take part: the cluster refuses it until it is upgraded.
 */

import { Faulted, Refused } from '../../base/errors.ts'
import type { Settings } from '../../config/settings.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { ClusterPeers } from '../cluster/cluster-peers.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import type { Commands } from '../controller/commands.ts'
import type { FeatureLevels } from './feature-levels.ts'

export interface FinalizationOptions {
  readonly settings: Settings
  readonly image: Readonly<ClusterState>
  readonly features: Pick<FeatureLevels, 'maxLevel' | 'fence'>
  readonly peers: Pick<ClusterPeers, 'isAlive' | 'absence'>
  readonly calls: PeerCalls
  readonly commands: Pick<Commands, 'execute' | 'catchUp'>
  readonly registration: { refresh(): Promise<void> }
}

/** A broker counts as lost, not just restarting, after this many election timeouts offline (30 s by default). */
const lostTimeouts = 20

export class Finalization {
  readonly #options: FinalizationOptions

  constructor(options: FinalizationOptions) {
    this.#options = options
    options.calls.serve(peerCalls.registerLevel, () => options.registration.refresh())
    options.calls.serve(peerCalls.fenceLevel, ({ level }) => this.#fence(level))
  }

  /**
   * Finalizes `level`. Resolves when it is in force on this broker.
   * @throws Refused INVALID_UPDATE_VERSION when a broker does not support it; FEATURE_UPDATE_FAILED when a broker
   *   does not take part; as `Commands.execute`
   */
  async finalize(level: number, validateOnly: boolean): Promise<void> {
    const { image, calls, commands } = this.#options
    await commands.catchUp()
    if (level === image.finalizedLevel) return
    const absent = [...image.brokers.keys()].filter((id) => this.#isLost(id))
    await this.#onEveryBroker(level, absent, (id) => calls.call(id, peerCalls.registerLevel, {}))
    await commands.execute({ type: 'finalizeLevel', level, absent, validateOnly: true })
    if (validateOnly) return
    await this.#onEveryBroker(level, absent, (id) => calls.call(id, peerCalls.fenceLevel, { level }))
    await commands.execute({ type: 'finalizeLevel', level, absent, validateOnly: false })
  }

  #isLost(id: number): boolean {
    const { peers, settings } = this.#options
    return (
      !peers.isAlive(id) &&
      peers.absence(id).durationMs >= lostTimeouts * settings.get('lograft.election.timeout.ms')
    )
  }

  async #onEveryBroker(
    level: number,
    absent: readonly number[],
    call: (id: number) => Promise<void>,
  ): Promise<void> {
    const ids = [...this.#options.image.brokers.keys()]
      .filter((id) => !absent.includes(id))
      .sort((a, b) => a - b)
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
  return new Refused(
    'FEATURE_UPDATE_FAILED',
    `${broker} has not confirmed feature level ${level} (${error.detail}). Every broker takes part, unless it has been ` +
      `offline for ${lostTimeouts} election timeouts: start it, or wait, and try again`,
  )
}
