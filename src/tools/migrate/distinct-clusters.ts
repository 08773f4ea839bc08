/** Keeps a migration from writing to its own source. */
import { RegistryFailed } from '../../../client/client.ts'
import { type ClusterMetadata, formatAddress } from '../../../client/internal.ts'
import { type Side, SideError } from './side.ts'
import { fetchMetadata } from './topics.ts'

/**
 * Checks that the source and the target are separate clusters. Returns an error message, or null if all is well. Call
 * this function before sending any other request: later requests go to the addresses that the brokers advertise, and
 * those addresses may lead to the wrong cluster.
 * @throws SideError if a cluster or the target's schema registry cannot be queried
 */
export async function findMixUp(source: Side, target: Side): Promise<string | null> {
  const [inSource, inTarget] = await Promise.all([fetchMetadata(source), fetchMetadata(target)])
  const shared = addressesOf(inSource).find((address) => addressesOf(inTarget).includes(address))
  if (
    isSameCluster(inSource, inTarget) ||
    (shared !== undefined && inSource.clusterId === inTarget.clusterId)
  )
    return `the source and the target are the same cluster, ${inSource.clusterId}`
  if (shared !== undefined)
    return `both clusters advertise the address ${shared}, so requests would reach the wrong one: correct advertised.listeners`
  if (source.registry === null) return null
  const targetId = await registryClusterOf(target, 'Describe on the cluster to identify its registry')
  if (targetId !== inTarget.clusterId)
    return "the target's registry does not belong to the target cluster: name the HTTP address of one of its brokers with --registry"
  const sourceId = await registryClusterOf(source, '').catch(() => null)
  return sourceId === targetId && sourceId !== inSource.clusterId
    ? "--source-registry names the target's registry"
    : null
}

const addressesOf = ({ brokers }: ClusterMetadata): string[] =>
  brokers.map((broker) => formatAddress(broker).replace(/^localhost:/i, '127.0.0.1:'))

/** Compares topics as well as cluster ids, because many container images have a hard-coded cluster id. */
function isSameCluster(a: ClusterMetadata, b: ClusterMetadata): boolean {
  if (a.clusterId !== b.clusterId) return false
  const topics = [...a.topics.values()]
  return (
    topics.length + b.topics.size === 0 ||
    topics.some(({ name, topicId }) => b.topics.get(name)?.topicId === topicId)
  )
}

/** Returns the cluster id that a schema registry reports; null if the registry reports none. */
function registryClusterOf(side: Side, right: string): Promise<string | null> {
  return side
    .call(right, async () => (await side.registry?.clusterId()) ?? null)
    .catch((error: unknown) => {
      if (
        error instanceof SideError &&
        error.cause instanceof RegistryFailed &&
        [200, 404].includes(error.cause.status)
      )
        return null
      throw error
    })
}
