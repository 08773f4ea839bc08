import { api, array, bool, int8, int16, int32, string } from '../notation.ts'

/** The feature whose level is that of a lograft cluster. */
export const levelFeatureName = 'lograft.version'

/** The lowest level of that feature at which the client relies on lograft's additions to Kafka. */
export const lograftLevelMin = 10

/**
 * Changes the levels of features that the whole cluster has agreed on.
 *
 * Versions: 1 `validateOnly` and the type of the change; 2 one result for all features.
 * @source KIP-584, KIP-778, KIP-1022
 */
export const UpdateFeatures = api({
  key: 57,
  name: 'UpdateFeatures',
  versions: [0, 2],
  flexible: 0,
  request: {
    timeoutMs: int32.or(60000),
    featureUpdates: array({
      feature: string,
      maxVersionLevel: int16,
      allowDowngrade: bool.until(1),
      upgradeType: int8.since(1).or(1),
    }),
    validateOnly: bool.since(1),
  },
  response: {
    throttleTimeMs: int32.or(0),
    errorCode: int16,
    errorMessage: string.nullable,
    results: array({
      feature: string,
      errorCode: int16,
      errorMessage: string.nullable,
    }).until(2).ignorable,
  },
})
