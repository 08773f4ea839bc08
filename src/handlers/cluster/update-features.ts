/** UpdateFeatures: one update that is refused refuses them all. @source Kafka's FeatureControlManager */
import { errorCode } from '../../base/error-codes.ts'
import { UpdateFeatures } from '../../protocol/apis/update-features.ts'
import { handler } from '../handler.ts'
import { supportedFeatures } from './features.ts'

export const updateFeaturesHandler = handler(UpdateFeatures, ({ featureUpdates }) => {
  const faults = featureUpdates.flatMap(
    ({ feature, maxVersionLevel }) => fault(feature, maxVersionLevel) ?? [],
  )
  if (faults[0] !== undefined) {
    const errorMessage = `The update failed for all features since the following feature had an error: ${faults[0]}`
    return { errorCode: errorCode('INVALID_UPDATE_VERSION'), errorMessage, results: [] }
  }
  const results = featureUpdates.map(({ feature }) => ({ feature, errorCode: 0, errorMessage: null }))
  return { errorCode: 0, errorMessage: null, results }
})

function fault(feature: string, level: number): string | null {
  const supported = supportedFeatures.find(({ name }) => name === feature)
  const invalid = `Invalid update version ${level} for feature ${feature}.`
  if (supported === undefined) return `${invalid} This broker does not support this feature.`
  const { minVersion, maxVersion } = supported
  if (level >= minVersion && level <= maxVersion) return null
  return `${invalid} This broker only supports versions ${minVersion}-${maxVersion}`
}
