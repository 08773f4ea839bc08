/**
 * The features that clients and Kafka's tools see. `lograft.version` is the cluster's feature level. With
 * transaction.version 2 clients leave it to the leaders of partitions to add them to a transaction, and each
 * transaction has an epoch of its own (KIP-890); clients that do not know it are served as well.
 * `group.version` and `share.version` announce consumer groups and share groups; `share.version` 2 adds dead letters
 * (KIP-1191). Kafka's other features are at level 0, which is the protocol without them.
 * @source KIP-584, KIP-1022
 */

import type { FeatureLevels } from '../../broker/features/feature-levels.ts'
import { levelFeatureName } from '../../protocol/apis/update-features.ts'

export interface FeatureRange {
  readonly name: string
  readonly minVersion: number
  readonly maxVersion: number
  /** The finalized level; 0 when the feature is off. */
  readonly finalized: number
}

export function featuresOf({ level, maxLevel }: Pick<FeatureLevels, 'level' | 'maxLevel'>): FeatureRange[] {
  return [
    { name: 'group.version', minVersion: 0, maxVersion: 1, finalized: 1 },
    { name: 'kraft.version', minVersion: 0, maxVersion: 0, finalized: 0 },
    { name: levelFeatureName, minVersion: 1, maxVersion: maxLevel, finalized: level },
    { name: 'share.version', minVersion: 0, maxVersion: 2, finalized: 2 },
    { name: 'transaction.version', minVersion: 2, maxVersion: 2, finalized: 2 },
  ]
}
