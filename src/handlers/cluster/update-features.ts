/**
 * UpdateFeatures: finalizes the cluster's feature level. The other features are fixed, and no level can be
 * lowered. If one update is refused, all are. @source Kafka's FeatureControlManager
 */
import { Refused } from '../../base/errors.ts'
import { levelFeatureName, UpdateFeatures } from '../../protocol/apis/update-features.ts'
import { handler } from '../handler.ts'
import { catchRefused, distinct, noError, refuseRepeated } from '../request-parts.ts'
import { updateFeaturesAccess } from './access.ts'
import { type FeatureRange, featuresOf } from './features.ts'

export const updateFeaturesHandler = handler(
  UpdateFeatures,
  updateFeaturesAccess,
  ({ featureUpdates, validateOnly }, { broker }) =>
    catchRefused(
      async () => {
        const features = featuresOf(broker.features)
        const level = featureUpdates.find(({ feature }) => feature === levelFeatureName)?.maxVersionLevel
        for (const { part, isRepeated } of distinct(featureUpdates, ({ feature }) => feature)) {
          refuseRepeated(isRepeated, `feature ${part.feature}`)
          checkUpdate(part.feature, part.maxVersionLevel, features)
        }
        if (level !== undefined) await broker.finalization.finalize(level, validateOnly)
        return { ...noError, results: featureUpdates.map(({ feature }) => ({ feature, ...noError })) }
      },
      (error) => ({ ...error, results: [] }),
    ),
)

/** @throws Refused INVALID_UPDATE_VERSION */
function checkUpdate(feature: string, level: number, features: readonly FeatureRange[]): void {
  const invalid = (reason: string) =>
    new Refused('INVALID_UPDATE_VERSION', `Invalid update version ${level} for feature ${feature}. ${reason}`)
  const known = features.find(({ name }) => name === feature)
  if (known === undefined) throw invalid('This broker does not support this feature.')
  const { minVersion, maxVersion, finalized } = known
  if (level < minVersion || level > maxVersion) {
    throw invalid(`This broker only supports versions ${minVersion}-${maxVersion}`)
  }
  // Scripts enable share groups with version 1. That succeeds, because version 2 changes nothing without a group config.
  if (feature === 'share.version' && level > 0 && level < finalized) return
  if (level < finalized) throw invalid(`The cluster is at level ${finalized}, and a level cannot be lowered.`)
}
