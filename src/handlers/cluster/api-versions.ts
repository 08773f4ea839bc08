/**
 * ApiVersions: the served versions, from the list of handlers, and the features by which clients choose between
 * protocols. @source KIP-35, KIP-511, KIP-584, KIP-1242
 */

import { type ErrorName, errorCode } from '../../base/error-codes.ts'
import type { Broker } from '../../broker/broker.ts'
import { ApiVersions } from '../../protocol/apis/api-versions.ts'
import type { RequestOf, ResponseInput } from '../../protocol/notation.ts'
import { unrestricted } from '../access.ts'
import { type ApiHandler, handler } from '../handler.ts'
import { featuresOf } from './features.ts'

/** Kafka's pattern for the name and version of a client. */
const softwareName = /^[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?$/
const softwareNameSince = 3
/**
 * A client's software name and version are stored only if their combined length is at most this. The limit bounds the
 * memory that an unauthenticated client can make the broker use.
 */
const softwareLengthMax = 200
/** The first version that lists features with a minimum level of 0, which older clients cannot read (KAFKA-17492). */
const levelZeroSince = 4

/** @param served returns all handlers, this one included */
export function apiVersionsHandler(served: () => readonly ApiHandler[]): ApiHandler {
  return handler(ApiVersions, unrestricted, (request, { broker, version, software }) => {
    const error = refusalOf(request, version, broker)
    if (error !== null) return { errorCode: errorCode(error), apiKeys: [], throttleTimeMs: 0 }
    const { clientSoftwareName: name, clientSoftwareVersion } = request
    if (name.length + clientSoftwareVersion.length <= softwareLengthMax)
      Object.assign(software, { name, version: clientSoftwareVersion })
    const features = featuresOf(broker.features)
    return {
      errorCode: 0,
      apiKeys: rangesOf(served()),
      throttleTimeMs: 0,
      supportedFeatures: features.filter(({ minVersion }) => minVersion > 0 || version >= levelZeroSince),
      finalizedFeatures: features
        .filter(({ finalized }) => finalized > 0)
        .map(({ name, finalized }) => ({ name, minVersionLevel: finalized, maxVersionLevel: finalized })),
      // Clients keep the features with the highest epoch. The finalized level only grows, so it can serve as the epoch.
      finalizedFeaturesEpoch: broker.features.level,
    }
  })
}

/** Validates the request. A client that expects a different broker has stale metadata, and must bootstrap again. */
function refusalOf(
  request: RequestOf<typeof ApiVersions>,
  version: number,
  broker: Broker,
): ErrorName | null {
  const { clientSoftwareName, clientSoftwareVersion, clusterId, nodeId } = request
  const isNamed = softwareName.test(clientSoftwareName) && softwareName.test(clientSoftwareVersion)
  if (version >= softwareNameSince && !isNamed) return 'INVALID_REQUEST'
  if ((clusterId === null) !== (nodeId === -1)) return 'INVALID_REQUEST'
  const isExpected = clusterId === null || (clusterId === broker.clusterId && nodeId === broker.nodeId)
  return isExpected ? null : 'REBOOTSTRAP_REQUIRED'
}

/** The response to a version that is not served, encoded as version 0: it lists the served range. */
export function unsupportedApiVersions(): ResponseInput<typeof ApiVersions> {
  return { errorCode: errorCode('UNSUPPORTED_VERSION'), apiKeys: [rangeOf(ApiVersions)], throttleTimeMs: 0 }
}

function rangesOf(served: readonly ApiHandler[]) {
  return served.map(({ api }) => rangeOf(api)).sort((a, b) => a.apiKey - b.apiKey)
}

function rangeOf(api: { key: number; advertisedMin: number; max: number }) {
  return { apiKey: api.key, minVersion: api.advertisedMin, maxVersion: api.max }
}
