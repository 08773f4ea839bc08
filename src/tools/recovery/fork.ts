/**
 * A fork makes a copy of a cluster a cluster of its own. It is a recovery that also replaces the cluster id and forgets
 * every address. Peers refuse a different cluster id, and objects in the store are written and deleted only under a
 * cluster's own id, so neither side can touch the other.
 */
import { DataFolderRefused, type DirectoryIdentity, type Voter } from '../../broker/storage/identity.ts'
import type { ClusterChange } from '../../machines/cluster/changes.ts'
import type { ClusterState, RegisteredBroker } from '../../machines/cluster/state.ts'
import type { Inspection } from './inspection.ts'

export interface Fork {
  readonly clusterId: string
  /** The controllers of the new cluster, at their new addresses; [] for a single host. */
  readonly voters: readonly Voter[]
}

/** The address of a broker until it registers. The name never resolves (RFC 6761). */
const nowhere = { host: 'unregistered.invalid', port: 0 }

/**
 * Returns the copies whose metadata may continue: the voters, or the first broker of a single host. No other address is known.
 * @param copies in the order of their ids
 * @throws DataFolderRefused
 */
export function forkControllers({ clusterId, voters }: Fork, copies: readonly Inspection[]): Inspection[] {
  if (copies.some((copy) => copy.clusterId === clusterId))
    throw new DataFolderRefused(
      `these directories already belong to cluster ${clusterId}: a fork needs a new id`,
    )
  if (voters.length === 0) return copies.slice(0, 1)
  const missing = voters.find(({ id }) => copies.every(({ nodeId }) => nodeId !== id))
  if (missing !== undefined) {
    throw new DataFolderRefused(
      `--voters names broker ${missing.id}, which is not among the copies: add its directory, or its export with --with`,
    )
  }
  return copies.filter(({ nodeId }) => voters.some(({ id }) => id === nodeId))
}

export function withoutAddresses(broker: RegisteredBroker): RegisteredBroker {
  const endpoints = broker.endpoints?.map((endpoint) => ({ ...endpoint, ...nowhere })) ?? []
  return { ...broker, ...nowhere, endpoints, peerHost: null, peerPort: 0 }
}

export function forkChanges(state: Readonly<ClusterState>, { clusterId }: Fork): ClusterChange[] {
  // Without a stored target, the controllers are the voters in identity.json.
  const configs = new Map(state.brokerConfigs.get(''))
  configs.delete('lograft.controllers')
  return [
    { type: 'brokerConfigsChanged', broker: '', configs },
    { type: 'clusterFormed', clusterId },
  ]
}

export function forkIdentity(
  { clusterId, voters }: Fork,
  nodeId: number,
  controller: number,
): Partial<DirectoryIdentity> {
  // A further broker of a single host gets the address of the first from the supervisor.
  const isFurther = voters.length === 0 && nodeId !== controller
  return { clusterId, voters: isFurther ? [{ id: controller, ...nowhere }] : voters, seeds: [] }
}
