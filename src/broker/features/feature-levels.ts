/**
 * The feature level of the cluster as this broker knows it (machines/cluster/features.ts), and its copy in the
 * data directory, by which older releases refuse the directory.
 */
import { assert } from '../../base/assert.ts'
import { Faulted } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { Settings } from '../../config/settings.ts'
import { baseLevel, newestLevel } from '../../machines/cluster/features.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import type { LocalLevels } from '../../peers/local-peer.ts'
import type { DataDirectory } from '../storage/data-directory.ts'
import { startInventory } from '../upgrade/old-directories.ts'

export interface FeatureLevelsOptions {
  readonly image: Readonly<ClusterState>
  readonly settings: Settings
  readonly dataDirectory: Pick<DataDirectory, 'identity' | 'standings' | 'setFeatureLevel'>
  readonly onEvent: (event: BrokerEvent) => void
}

export class FeatureLevels implements LocalLevels {
  readonly maxLevel: number
  readonly #options: FeatureLevelsOptions
  #reportedLevel = 0

  constructor(options: FeatureLevelsOptions) {
    this.#options = options
    this.maxLevel = Math.min(newestLevel, options.settings.knobs.featureLevelMax)
    assert(this.maxLevel >= baseLevel, `featureLevelMax is at least ${baseLevel}`)
  }

  get level(): number {
    return Math.max(this.#options.image.finalizedLevel, baseLevel)
  }

  /**
   * The image decides, because a directory records a level before its cluster does. Only an image that has no level
   * defers to the directory: it may be one that has yet to be copied, or to be replayed after a crash.
   */
  get isRaised(): boolean {
    const { image, dataDirectory } = this.#options
    return (image.finalizedLevel || dataDirectory.identity.featureLevel) >= baseLevel
  }

  /** Makes releases that do not support `level` refuse the data directory. @throws Faulted */
  async fence(level: number): Promise<void> {
    const { dataDirectory } = this.#options
    await startInventory(dataDirectory)
    await dataDirectory.setFeatureLevel(Math.max(level, dataDirectory.identity.featureLevel))
  }

  /**
   * Stores and reports the feature level. Call it whenever the level may have changed, but only after joining: a broker
   * that its cluster refuses must leave a directory that the earlier release can still open.
   */
  async levelChanged(): Promise<void> {
    const { dataDirectory, onEvent } = this.#options
    if (this.level > dataDirectory.identity.featureLevel) await this.#store(this.level)
    const { level, maxLevel } = this
    const isFirst = this.#reportedLevel === 0
    if (level === this.#reportedLevel) return
    this.#reportedLevel = level
    if (level < maxLevel) {
      const message =
        `the cluster is at feature level ${level}, and this broker supports level ${maxLevel}: run ` +
        '`lograft cluster upgrade` when all brokers are upgraded. Until then it can be rolled back to the previous release'
      onEvent({ level: 'info', event: 'feature.level.pending', message, featureLevel: level })
    } else if (!isFirst) {
      const message = `feature level ${level} is finalized: older releases now refuse this data directory`
      onEvent({ level: 'info', event: 'feature.level.finalized', message, featureLevel: level })
    }
  }

  /** Saves the level. A disk fault is only reported, because a broker must be able to start on a full disk. */
  async #store(level: number): Promise<void> {
    const { dataDirectory, onEvent } = this.#options
    try {
      await dataDirectory.setFeatureLevel(level)
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
      const message = `feature level ${level} could not be saved in the data directory; check the disk: ${error.message}`
      onEvent({ level: 'error', event: 'identity.unwritten', message })
    }
  }
}
