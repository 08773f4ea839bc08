/**
 * The feature level of the cluster as this broker knows it (machines/cluster/features.ts), and its copy in the
 * data folder, by which older releases refuse the folder.
 */
import { Faulted, Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { Settings } from '../../config/settings.ts'
import type { Disk } from '../../io/world.ts'
import type { FilePool } from '../../log/files/file-pool.ts'
import { levelTooLow, newestLevel } from '../../machines/cluster/features.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import type { LocalLevels } from '../../peers/local-peer.ts'
import type { DataFolder } from '../storage/data-folder.ts'
import { DataFolderRefused } from '../storage/identity.ts'
import {
  findLevel2Config,
  findLevel2Default,
  transactionsLevel,
  usesLevel2,
  wasWrittenAtLevel1,
} from './unfinalized-level.ts'

export interface FeatureLevelsOptions {
  readonly image: Readonly<ClusterState>
  readonly settings: Settings
  readonly folder: Pick<DataFolder, 'path' | 'identity' | 'setFeatureLevel'>
  readonly onEvent: (event: BrokerEvent) => void
}

export class FeatureLevels implements LocalLevels {
  readonly maxLevel: number
  readonly #options: FeatureLevelsOptions
  #reportedLevel = 0
  /** Clients retry, so only the first refusal is logged. */
  #hasReportedRefusal = false

  constructor(options: FeatureLevelsOptions) {
    this.#options = options
    this.maxLevel = Math.min(newestLevel, options.settings.knobs.featureLevelMax)
  }

  get level(): number {
    const { image, folder } = this.#options
    if (image.finalizedLevel > 0) return image.finalizedLevel
    const inherited = Math.min(folder.identity.featureLevel, this.maxLevel)
    return inherited >= transactionsLevel ? transactionsLevel : this.requiredLevel
  }

  get requiredLevel(): number {
    const { image, settings, folder } = this.#options
    if (image.finalizedLevel > 0) return image.finalizedLevel
    const { clusterId, featureLevel } = folder.identity
    const hasServedLevel2 = clusterId !== '' && featureLevel >= transactionsLevel
    const isInUse = usesLevel2(image) || (hasServedLevel2 && findLevel2Default(settings) !== undefined)
    return isInUse ? transactionsLevel : 1
  }

  /** @throws DataFolderRefused when a setting of this broker requires a higher level than its cluster has */
  checkDefaults(): void {
    const setting = findLevel2Default(this.#options.settings)
    if (setting === undefined || this.level >= transactionsLevel) return
    throw new DataFolderRefused(
      `${levelTooLow(setting, transactionsLevel, this.level)}. Until then, start this broker without that setting`,
    )
  }

  /** @throws Refused UNSUPPORTED_VERSION while the cluster's level has no transactions */
  checkTransactions(): void {
    if (this.level < transactionsLevel) throw this.#refusal('UNSUPPORTED_VERSION', 'a transaction')
  }

  /** @throws Refused INVALID_CONFIG for a topic or broker config that requires a higher level */
  checkConfigs(configs: ReadonlyMap<string, string>): void {
    const config = findLevel2Config(configs)
    if (config !== undefined && this.level < transactionsLevel) throw this.#refusal('INVALID_CONFIG', config)
  }

  /** Adopts the level of the release that last used the data folder. To be called before a log is opened. */
  async inheritFromLogs(disk: Disk, files: FilePool): Promise<void> {
    const { identity, path } = this.#options.folder
    if (identity.featureLevel === transactionsLevel && wasWrittenAtLevel1(disk, files, path))
      await this.inherit(1)
  }

  /**
   * Adopts a lower level, of a peer for example. The data folder keeps it, so that the cluster stays at that level,
   * and can be rolled back, after its last broker has been upgraded.
   */
  async inherit(level: number): Promise<void> {
    const { image, folder } = this.#options
    const isInferred = image.finalizedLevel === 0 && folder.identity.featureLevel <= transactionsLevel
    if (isInferred && level < folder.identity.featureLevel) await this.#store(level)
  }

  /** Makes releases that do not support `level` refuse the data folder. @throws Faulted */
  async fence(level: number): Promise<void> {
    const { folder } = this.#options
    await folder.setFeatureLevel(Math.max(level, folder.identity.featureLevel))
  }

  /** To be called when the broker has joined its cluster, and when the finalized level may have changed. */
  async levelChanged(): Promise<void> {
    const { image, folder, onEvent } = this.#options
    if (image.finalizedLevel > folder.identity.featureLevel) await this.#store(image.finalizedLevel)
    const { level, maxLevel } = this
    const isFirst = this.#reportedLevel === 0
    if (level === this.#reportedLevel) return
    this.#reportedLevel = level
    if (level < maxLevel) {
      const message =
        `the cluster is at feature level ${level}, and this broker supports level ${maxLevel}: run ` +
        '`lograft cluster upgrade` when all brokers are upgraded. Until then the release can be rolled back'
      onEvent({ level: 'info', event: 'feature.level.pending', message, featureLevel: level })
    } else if (!isFirst) {
      const message = `feature level ${level} is finalized: older releases now refuse this data directory`
      onEvent({ level: 'info', event: 'feature.level.finalized', message, featureLevel: level })
    }
  }

  #refusal(code: 'UNSUPPORTED_VERSION' | 'INVALID_CONFIG', subject: string): Refused {
    const message = levelTooLow(subject, transactionsLevel, this.level)
    if (!this.#hasReportedRefusal) {
      this.#options.onEvent({ level: 'warn', event: 'feature.refused', message })
    }
    this.#hasReportedRefusal = true
    return new Refused(code, message)
  }

  /** Never rejects for a fault of the disk: a broker with a full disk must start, so that space can be freed. */
  async #store(level: number): Promise<void> {
    const { folder, onEvent } = this.#options
    try {
      await folder.setFeatureLevel(level)
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
      const message = `feature level ${level} could not be saved in the data directory; check the disk: ${error.message}`
      onEvent({ level: 'error', event: 'identity.unwritten', message })
    }
  }
}
