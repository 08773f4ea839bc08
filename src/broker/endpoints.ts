/** Which address of a broker the clients of a listener are told. */
import { type HostPort, type Listener, primaryOf } from '../config/listeners.ts'
import type { RegisteredBroker } from '../machines/cluster/state.ts'

/**
 * Returns the address of `other` for a client that has connected to `listener` of this broker, or undefined
 * when it has no such listener.
 * @param own the advertised listeners of this broker
 * @param listener undefined, or a name that is not among `own`, for the gateway, which gets the primary address
 */
export function endpointFor(
  other: Pick<RegisteredBroker, 'host' | 'port' | 'endpoints'>,
  own: readonly Listener[],
  listener: string | undefined,
): HostPort | undefined {
  const { endpoints = [] } = other
  const asked = own.find(({ name }) => name === listener)
  const found = asked === undefined ? other : endpoints.find(({ name }) => name === listener)
  if (found !== undefined) return { host: found.host, port: found.port }
  if (asked?.protocol !== 'PLAINTEXT' || asked !== primaryOf(own)) return undefined
  // Releases below level 3 have one PLAINTEXT listener and register no name. Nor does the name matter between
  // brokers that have only such a listener.
  const areSingle = own.length === 1 && endpoints.length === 1 && endpoints[0]?.protocol === 'PLAINTEXT'
  return endpoints.length === 0 || areSingle ? { host: other.host, port: other.port } : undefined
}

/** As `endpointFor`, for this broker; undefined until it has its addresses. */
export function ownEndpoint(own: readonly Listener[], listener: string | undefined): HostPort | undefined {
  if (own.length === 0) return undefined
  const { host, port } = own.find(({ name }) => name === listener) ?? primaryOf(own)
  return { host, port }
}
