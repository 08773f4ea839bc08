/** Hosts, the hard failure domain: the brokers with the same `lograft.host` fail together. */

/** The id of a host's first broker must be lower, so that `start --brokers` never derives the same id on two hosts. */
export const idStride = 1000

/** The name that `start --brokers` gives a host without `lograft.host`. */
export const defaultHostName = (firstId: number): string => `host-${firstId}`

export interface HostedBroker {
  readonly id: number
  /** The broker's `lograft.host`. Absent or empty: the broker is its own host. */
  readonly hostName?: string | undefined
}

/** Returns a key that is equal for the brokers of one host. A number never equals a name. */
export function hostOf({ id, hostName = '' }: HostedBroker): string | number {
  return hostName === '' ? id : hostName
}

export function countHosts(brokers: Iterable<HostedBroker>): number {
  return new Set(Array.from(brokers, hostOf)).size
}

/** Returns those of `ids` that share their host with another one of them. An unknown broker is its own host. */
export function sharingHost(brokers: ReadonlyMap<number, HostedBroker>, ids: readonly number[]): number[] {
  const hosts = ids.map((id) => hostOf(brokers.get(id) ?? { id }))
  return ids.filter((_, at) => hosts.some((host, other) => other !== at && host === hosts[at]))
}

/**
 * Returns the ids of the other brokers that are registered on the host of `own`. A broker without a host name keeps the
 * further brokers that `--brokers` once started next to it.
 */
export function othersOnHost(brokers: Iterable<HostedBroker>, own: HostedBroker): number[] {
  const isOnHost = ({ id, hostName }: HostedBroker): boolean =>
    own.hostName
      ? hostName === own.hostName
      : hostName === defaultHostName(own.id) && id % idStride === own.id
  return [...brokers].filter((broker) => broker.id !== own.id && isOnHost(broker)).map(({ id }) => id)
}
