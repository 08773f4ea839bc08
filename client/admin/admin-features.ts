/** The feature levels of a cluster. @source KIP-584 */
import { ApiVersions } from '../../src/protocol/apis/api-versions.ts'
import { levelFeatureName, lograftLevelMin, UpdateFeatures } from '../../src/protocol/apis/update-features.ts'
import { expectNoError } from '../base/errors.ts'
import { checkOptions } from '../base/options.ts'
import type { Cluster, RequestTarget } from '../connection/cluster.ts'

export interface FeatureDescription {
  readonly name: string
  /** The cluster's level; 0 when the feature is off. */
  readonly level: number
  /** The range that the controller supports. */
  readonly minLevel: number
  readonly maxLevel: number
}

export interface UpdateFeaturesOptions {
  /** Only checks whether the update would succeed. */
  readonly validateOnly?: boolean
}

export function describeFeatures(
  cluster: Cluster,
  target: RequestTarget = 'controller',
): Promise<FeatureDescription[]> {
  const what = 'the features of the cluster'
  return cluster.retry(what, async () => {
    const { errorCode, supportedFeatures, finalizedFeatures } = await cluster.request(target, ApiVersions, {
      clientSoftwareName: 'lograft',
      clientSoftwareVersion: cluster.settings.softwareVersion,
    })
    expectNoError(errorCode, what)
    return supportedFeatures.map(({ name, minVersion, maxVersion }) => ({
      name,
      level: finalizedFeatures.find((feature) => feature.name === name)?.maxVersionLevel ?? 0,
      minLevel: minVersion,
      maxLevel: maxVersion,
    }))
  })
}

/** Returns the feature level of a lograft cluster; undefined for other brokers. */
export function findFeatureLevel(features: readonly FeatureDescription[]): FeatureDescription | undefined {
  return features.find(({ name }) => name === levelFeatureName)
}

/** The cluster's feature level; 0 for brokers other than lograft's. */
export async function featureLevelOf(cluster: Cluster, target?: RequestTarget): Promise<number> {
  return findFeatureLevel(await describeFeatures(cluster, target))?.level ?? 0
}

/** Whether the cluster has lograft's additions to Kafka. One below `lograftLevelMin` counts as Kafka. */
export async function isLograft(cluster: Cluster, target?: RequestTarget): Promise<boolean> {
  return (await featureLevelOf(cluster, target)) >= lograftLevelMin
}

export function updateFeatures(
  cluster: Cluster,
  levels: Readonly<Record<string, number>>,
  options: UpdateFeaturesOptions,
): Promise<void> {
  checkOptions('updateFeatures', options, ['validateOnly'])
  const { validateOnly = false } = options
  const what = 'feature levels'
  const featureUpdates = Object.entries(levels).map(([feature, maxVersionLevel]) => ({
    feature,
    maxVersionLevel,
  }))
  return cluster.retry(what, async () => {
    const response = await cluster.request('controller', UpdateFeatures, { featureUpdates, validateOnly })
    expectNoError(response.errorCode, what, response.errorMessage)
    for (const { feature, errorCode, errorMessage } of response.results) {
      expectNoError(errorCode, `feature ${feature}`, errorMessage)
    }
  })
}
