/**
 * Connects, negotiates versions with ApiVersions, and authenticates. A broker that does not know our version of
 * ApiVersions responds with its own range in the format of version 0 (KIP-511). Some brokers close the
 * connection instead (Azure Event Hubs), and some send a mixture of both formats.
 */
import type { Reader } from '../../src/base/bytes.ts'
import { errorCode } from '../../src/base/error-codes.ts'
import { ApiVersions } from '../../src/protocol/apis/api-versions.ts'
import { levelFeatureName } from '../../src/protocol/apis/update-features.ts'
import type { Address } from '../base/address.ts'
import type { CancellationScope } from '../base/cancellation-scope.ts'
import { keepNames } from '../base/error-copies.ts'
import { ConnectionLost, InvalidArgument, refused } from '../base/errors.ts'
import type { ClientSettings } from '../base/settings.ts'
import { brokerName } from '../base/transport.ts'
import { Authentication } from './authentication.ts'
import { Connection, type VersionRange } from './connection.ts'

const unsupportedVersion = errorCode('UNSUPPORTED_VERSION')
const invalidRequest = errorCode('INVALID_REQUEST')

/** ApiVersions with a decoder that accepts an error response in either format. */
const LenientApiVersions: typeof ApiVersions = {
  ...ApiVersions,
  decodeResponse(reader: Reader, version: number) {
    const start = reader.position
    if (version === 0 || reader.int16('errorCode') !== unsupportedVersion) {
      reader.position = start
      return ApiVersions.decodeResponse(reader, version)
    }
    reader.position = start
    try {
      return ApiVersions.decodeResponse(reader, 0)
    } catch {
      // The response mixes both formats; only its error code is usable.
      return { ...emptyResponse, errorCode: unsupportedVersion }
    }
  },
}

const emptyResponse: ReturnType<typeof ApiVersions.decodeResponse> = {
  errorCode: 0,
  apiKeys: [],
  throttleTimeMs: 0,
  supportedFeatures: [],
  finalizedFeaturesEpoch: -1,
  finalizedFeatures: [],
  zkMigrationReady: false,
}

export class ClosedWithoutResponse extends ConnectionLost {}

keepNames({ ClosedWithoutResponse })

/** @param version of ApiVersions */
export async function connectWithVersion(
  version: number,
  address: Address,
  settings: ClientSettings,
  scope: CancellationScope,
): Promise<Connection> {
  const aborter = new AbortController()
  let connection: Connection | null = null
  const removeCallback = scope.onCancel((reason) => {
    aborter.abort()
    connection?.close(reason)
  })
  try {
    const { transport, connectTimeoutMs, tls, sasl } = settings
    const stream = await transport.net.connect({
      ...address,
      timeoutMs: connectTimeoutMs,
      signal: aborter.signal,
      ...(tls !== null && { tls }),
    })
    if (tls !== null && stream.isEncrypted !== true) {
      stream.destroy()
      throw new InvalidArgument(
        'tls: the transport does not support TLS, and would send everything in plain text',
      )
    }
    connection = new Connection(stream, {
      ...settings,
      clock: transport.clock,
      onThrottled: transport.onThrottled,
      requestObserver: transport.requestObserver,
      address: brokerName(settings.transport, address),
    })
    await negotiateVersions(connection, settings, version)
    if (sasl !== null) {
      const session = new Authentication(connection, sasl, settings, scope)
      await session.authenticate()
      connection.session = session
    }
    scope.throwIfCancelled()
    return connection
  } catch (cause) {
    scope.throwIfCancelled()
    connection?.close(new ConnectionLost(connection.address, 'the handshake failed'))
    if (cause instanceof ConnectionLost && connection?.hasResponded === false) {
      throw new ClosedWithoutResponse(
        brokerName(settings.transport, address),
        'the broker closed it without responding to the first request',
        { cause },
      )
    }
    throw cause
  } finally {
    removeCallback()
  }
}

async function negotiateVersions(
  connection: Connection,
  settings: ClientSettings,
  firstVersion: number,
): Promise<void> {
  const request = { clientSoftwareName: 'lograft', clientSoftwareVersion: settings.softwareVersion }
  for (let version = firstVersion; ;) {
    const response = await connection.send(LenientApiVersions, request, version, settings.connectTimeoutMs)
    if (response.errorCode === 0) {
      connection.versions = toVersionRanges(response.apiKeys)
      connection.features = new Map(
        response.finalizedFeatures.map(({ name, maxVersionLevel }) => [name, maxVersionLevel]),
      )
      connection.levelMax =
        response.supportedFeatures.find(({ name }) => name === levelFeatureName)?.maxVersion ?? 0
      return
    }
    const retries = response.errorCode === unsupportedVersion || response.errorCode === invalidRequest
    if (!retries || version === 0)
      throw refused(response.errorCode, `broker ${connection.address}: ApiVersions`)
    const own = toVersionRanges(response.apiKeys).get(ApiVersions.key)
    version = own !== undefined && own.max < version ? Math.max(own.max, 0) : 0
  }
}

function toVersionRanges(
  apiKeys: readonly { apiKey: number; minVersion: number; maxVersion: number }[],
): ReadonlyMap<number, VersionRange> {
  return new Map(apiKeys.map((row) => [row.apiKey, { min: row.minVersion, max: row.maxVersion }]))
}
