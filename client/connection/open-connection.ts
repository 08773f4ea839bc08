/** Opens a connection, and names the cause when a broker only closes it. */
import { ApiVersions } from '../../src/protocol/apis/api-versions.ts'
import type { Address } from '../base/address.ts'
import type { CancellationScope } from '../base/cancellation-scope.ts'
import { ConnectionLost } from '../base/errors.ts'
import type { ClientSettings } from '../base/settings.ts'
import { ClosedDuringTlsHandshake } from '../base/transport.ts'
import type { Connection } from './connection.ts'
import { Diagnosis } from './diagnosis.ts'
import { ClosedWithoutResponse, connectWithVersion } from './handshake.ts'

export interface ConnectionHistory {
  /**
   * A broker of this cluster has responded before, so one that closes the connection at once is probably shutting
   * down.
   */
  readonly hasConnected: boolean
  /** A broker closed the last connection at the first request after the handshake. */
  readonly wasTurnedAway: boolean
}

/**
 * @throws ConnectFailed, ConnectionLost, NotKafka, TlsFailed, AuthenticationFailed, TimedOut, or the reason of the
 * scope's cancellation
 */
export async function openConnection(
  address: Address,
  settings: ClientSettings,
  scope: CancellationScope,
  { hasConnected, wasTurnedAway }: ConnectionHistory,
): Promise<Connection> {
  const diagnosis = new Diagnosis(address, settings, scope)
  const missingSasl = wasTurnedAway && settings.sasl === null ? await diagnosis.saslListener() : null
  if (missingSasl !== null) throw missingSasl
  const connect = (version: number) => connectWithVersion(version, address, settings, scope)
  try {
    return await connect(ApiVersions.clientMax)
  } catch (cause) {
    if (cause instanceof ClosedDuringTlsHandshake) throw (await diagnosis.plaintextListener()) ?? cause
    if (!(cause instanceof ClosedWithoutResponse)) throw cause
  }
  // An old broker may only know the first version.
  const fallback = await connect(0).catch(async (cause: unknown) => {
    if (!(cause instanceof ClosedWithoutResponse) || hasConnected) throw cause
    throw (await diagnosis.silentListener(cause)) ?? cause
  })
  if ((fallback.versions.get(ApiVersions.key)?.max ?? 0) < ApiVersions.clientMax) return fallback
  // The broker may have started between the two attempts, and the first version does not list its features.
  const connection = await connect(ApiVersions.clientMax).catch(() => fallback)
  if (connection !== fallback) fallback.close(new ConnectionLost(fallback.address, 'it is no longer needed'))
  return connection
}
