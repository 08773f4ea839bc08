/**
 * Finalizes a feature level. Registrations alone cannot show that this is safe: a broker may have been rolled
 * back while the controller ran a release that drops the level from them. So every broker takes part:
 *
 *   1. Each registers its level again, and the controller validates the change.
 *   2. Each fences its data directory, so that it cannot be rolled back any more.
 *   3. The controller commits the level.
 *
 * A failure in step 1 changes nothing. After a later one some directories are fenced, and repeating the request
 * completes the work. A broker that is lost does not take part: the cluster refuses it until it is upgraded.
 */

import { Faulted, Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { Settings } from '../../config/settings.ts'
import type { Clock } from '../../io/world.ts'
import { featureLevels, isEnabled } from '../../machines/cluster/features.ts'
import type { ClusterState, RegisteredBroker } from '../../machines/cluster/state.ts'
import { UnsupportedCall } from '../../peers/unsupported-call.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { ClusterPeers } from '../cluster/cluster-peers.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import type { Commands } from '../controller/commands.ts'
import type { FeatureLevels } from './feature-levels.ts'

export interface FinalizationOptions {
  readonly clock: Pick<Clock, 'monotonic'>
  readonly settings: Settings
  readonly image: Readonly<ClusterState>
  readonly features: Pick<FeatureLevels, 'maxLevel' | 'fence'>
  readonly peers: Pick<ClusterPeers, 'isAlive' | 'absence'>
  readonly calls: PeerCalls
  readonly commands: Pick<Commands, 'execute' | 'catchUp'>
  readonly registration: { refresh(): Promise<void> }
  readonly onEvent: (event: BrokerEvent) => void
}

/** A broker counts as lost, not just restarting, after this many election timeouts offline (30 s by default). */
const lostTimeouts = 20
/** The minimum pause between automatic attempts. All partitions that wait for the level share one attempt. */
const attemptIntervalMs = 500
const reportIntervalMs = 60_000

export class Finalization {
  readonly #options: FinalizationOptions
  #attempt: { readonly done: Promise<void>; endedMs: number } | null = null
  #reportedMs = -Infinity

  constructor(options: FinalizationOptions) {
    this.#options = options
    options.calls.serve(peerCalls.registerLevel, () => options.registration.refresh())
    options.calls.serve(peerCalls.consentToLevel, () => {
      this.#checkNotHeldBack()
      return options.registration.refresh()
    })
    options.calls.serve(peerCalls.fenceLevel, ({ level }) => this.#fence(level))
  }

  /**
   * Finalizes `level` at an operator's request. Resolves when it is in force on this broker.
   * @throws Refused INVALID_UPDATE_VERSION when a broker does not support it; FEATURE_UPDATE_FAILED when a broker
   *   does not take part; as `Commands.execute`
   */
  async finalize(level: number, validateOnly: boolean): Promise<void> {
    await this.#options.commands.catchUp()
    await this.#finalize(level, validateOnly, peerCalls.registerLevel, ({ id }) => this.#isLost(id))
  }

  /**
   * Finalizes the level that introduces incarnations, which reassignments and repairs need. An offline broker that has
   * been upgraded does not block this.
   * @param isNeeded is checked once the image has caught up; false skips the finalization
   * @throws Refused as `finalize`
   */
  async finalizeForReplicas(isNeeded = (): boolean => true): Promise<void> {
    const { clock, image, commands } = this.#options
    if (isEnabled(image, 'incarnations')) return
    if (this.#attempt === null || clock.monotonic() - this.#attempt.endedMs >= attemptIntervalMs) {
      const done = commands.catchUp().then(() => (isNeeded() ? this.#finalizeForReplicas() : undefined))
      const attempt = { done: done.finally(() => (attempt.endedMs = clock.monotonic())), endedMs: Infinity }
      this.#attempt = attempt
    }
    await this.#attempt.done
  }

  async #finalizeForReplicas(): Promise<void> {
    const { clock, peers, onEvent } = this.#options
    const level = featureLevels.incarnations
    const mayBeAbsent = ({ id, maxLevel }: RegisteredBroker): boolean =>
      this.#isLost(id) || (maxLevel >= level && !peers.isAlive(id))
    try {
      if (!(await this.#finalize(level, false, peerCalls.consentToLevel, mayBeAbsent))) return
      const message = `a reassignment or a repair has finalized feature level ${level}, so the release can no longer be rolled back`
      onEvent({ level: 'info', event: 'feature.level.automatic', message, featureLevel: level })
    } catch (error) {
      if (error instanceof Refused && clock.monotonic() - this.#reportedMs >= reportIntervalMs) {
        this.#reportedMs = clock.monotonic()
        const message = `reassignments and repairs wait for feature level ${level}: ${error.detail}`
        onEvent({ level: 'warn', event: 'feature.level.waits', message, featureLevel: level })
      }
      throw error
    }
  }

  /** Resolves with false when the level was in force already. */
  async #finalize(
    level: number,
    validateOnly: boolean,
    register: typeof peerCalls.registerLevel,
    mayBeAbsent: (broker: RegisteredBroker) => boolean,
  ): Promise<boolean> {
    const { image, calls, commands } = this.#options
    if (level === image.finalizedLevel) return false
    const absent = [...image.brokers.values()].filter(mayBeAbsent).map(({ id }) => id)
    await this.#onEveryBroker(level, absent, (id) => calls.call(id, register, {}))
    await commands.execute({ type: 'finalizeLevel', level, absent, validateOnly: true })
    if (validateOnly) return true
    await this.#onEveryBroker(level, absent, (id) => calls.call(id, peerCalls.fenceLevel, { level }))
    await commands.execute({ type: 'finalizeLevel', level, absent, validateOnly: false })
    return true
  }

  #isLost(id: number): boolean {
    const { peers, settings } = this.#options
    return (
      !peers.isAlive(id) &&
      peers.absence(id).durationMs >= lostTimeouts * settings.get('lograft.election.timeout.ms')
    )
  }

  /** @throws Refused POLICY_VIOLATION */
  #checkNotHeldBack(): void {
    if (this.#options.settings.get('lograft.upgrade.auto.finalize')) return
    throw new Refused('POLICY_VIOLATION', 'lograft.upgrade.auto.finalize is false')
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
  if (error instanceof UnsupportedCall) {
    return new Refused(
      'INVALID_UPDATE_VERSION',
      `${broker} does not support feature level ${level}: upgrade it first`,
    )
  }
  if (error.code === 'POLICY_VIOLATION') {
    return new Refused(
      'FEATURE_UPDATE_FAILED',
      `${broker} holds it back (${error.detail}). Run \`lograft cluster upgrade\` to give up the rollback`,
    )
  }
  return new Refused(
    'FEATURE_UPDATE_FAILED',
    `${broker} has not confirmed feature level ${level} (${error.detail}). Every broker takes part, unless it has been ` +
      `offline for ${lostTimeouts} election timeouts: start it, or wait, and try again`,
  )
}
