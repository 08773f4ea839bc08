/** Which address of a broker the clients of a listener are told. */
import { type HostPort, type Listener, primaryOf } from '../config/listeners.ts'
import type { RegisteredBroker } from '../machines/cluster/state.ts'

type Registration = Pick<RegisteredBroker, 'host' | 'port' | 'endpoints'>

export interface AskedBroker {
  readonly nodeId: number
  /** Empty until the broker has its addresses. */
  readonly advertised: readonly Listener[]
  readonly image: { readonly brokers: ReadonlyMap<number, Registration> }
}

/**
 * Returns the address of a broker for a client that has connected to `listener` of the asked one, or undefined
 * when it has no such listener.
 * @param listener undefined, or not the name of a listener, for the gateway, which gets the primary address
 */
export function endpointOf(asked: AskedBroker, nodeId: number, listener?: string): HostPort | undefined {
  const { advertised } = asked
  const own = advertised.find(({ name }) => name === listener)
  const other = asked.image.brokers.get(nodeId)
  const found =
    nodeId === asked.nodeId && advertised.length > 0
      ? (own ?? primaryOf(advertised))
      : other && (own === undefined ? other : counterpart(other, own, advertised))
  return found && { host: found.host, port: found.port }
}

function counterpart(other: Registration, own: Listener, all: readonly Listener[]): HostPort | undefined {
  const { endpoints = [] } = other
  const named = endpoints.find(({ name }) => name === own.name)
  if (named !== undefined || own.protocol !== 'PLAINTEXT' || own !== primaryOf(all)) return named
  // Releases below level 3 have one PLAINTEXT listener and register no name. Nor does the name matter between
  // brokers that have only such a listener.
  const areSingle = all.length === 1 && endpoints.length === 1 && endpoints[0]?.protocol === 'PLAINTEXT'
  return endpoints.length === 0 || areSingle ? other : undefined
}
