/**
 * A cluster that is founded below the newest feature level, upgraded broker by broker, and finalized midway. The
 * previous release is played by this code with the knob `featureLevelMax`.
 */
import { baseLevel, newestLevel } from '../../src/machines/cluster/features.ts'
import { ApiVersions } from '../../src/protocol/apis/api-versions.ts'
import { levelFeatureName, UpdateFeatures } from '../../src/protocol/apis/update-features.ts'
import type { Machine } from '../support/machine.ts'
import { ClusterClient } from './cluster-client.ts'
import { type Context, sleep } from './context.ts'

const attemptsMax = 10

export class Upgrades {
  readonly #context: Context
  #hasBegunToFinalize = false
  #isFinalized = false

  constructor(context: Context) {
    this.#context = context
  }

  /** Whether the newest level is known to be in force. Data directories record it earlier, when they are fenced. */
  get isAtNewestLevel(): boolean {
    return !this.#context.plan.startsAtPreviousLevel || this.#isFinalized
  }

  /** Takes effect at the next start. No operator rolls a broker back after asking for the new level. */
  install(machine: Machine, release: 'previous' | 'newest'): void {
    if (release === 'newest') machine.featureLevelMax = newestLevel
    else if (!this.#hasBegunToFinalize) machine.featureLevelMax = baseLevel
  }

  /** Tries for a while, because every broker must take part. */
  async finalize(): Promise<void> {
    const client = new ClusterClient(this.#context, 'upgrader')
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      if (await this.#request(client)) break
      await sleep(this.#context, 100)
    }
    client.close()
    this.#context.recorder.count(`level finalized among the faults: ${this.#isFinalized}`)
  }

  /** On a healthy cluster: the level can be finalized, and every broker knows it. Resolves with a problem, or null. */
  async check(): Promise<string | null> {
    if (!this.#hasBegunToFinalize) return null
    const client = new ClusterClient(this.#context, 'upgrader')
    try {
      if (!this.#isFinalized && !(await this.#request(client))) return 'it cannot be finalized'
      for (const nodeId of this.#context.plan.brokers) {
        const response = await client
          .at(nodeId)
          .ask(ApiVersions, { clientSoftwareName: 'sim', clientSoftwareVersion: '1' })
        const level = response?.finalizedFeatures.find(
          ({ name }) => name === levelFeatureName,
        )?.maxVersionLevel
        if (level !== newestLevel) return `n${nodeId} reports level ${level}`
      }
      return null
    } finally {
      client.close()
    }
  }

  async #request(client: ClusterClient): Promise<boolean> {
    this.#hasBegunToFinalize = true
    const featureUpdates = [
      { feature: levelFeatureName, maxVersionLevel: newestLevel, allowDowngrade: false },
    ]
    const response = await client
      .any()
      .ask(UpdateFeatures, { timeoutMs: 1000, featureUpdates, validateOnly: false })
    this.#context.recorder.trace(`UpdateFeatures ${response?.errorCode} ${response?.errorMessage}`)
    this.#isFinalized ||= response?.errorCode === 0
    return this.#isFinalized
  }
}
