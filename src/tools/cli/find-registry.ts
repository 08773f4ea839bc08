/** The one rule by which every command finds its schema registry. */
import { Client, type ClientOptions, RegistryFailed, SchemaRegistry } from '../../../client/client.ts'
import { Refused } from '../../base/errors.ts'
import type { RegistrySettings } from './command-config/registry-options.ts'
import {
  type ClusterChoice,
  defaultRegistry,
  isAtDefaultAddress,
  whyNoRegistry,
} from './contexts/cluster-choice.ts'
import { NoRegistry, UsageError } from './errors.ts'

export interface FoundRegistry {
  readonly registry: SchemaRegistry
  readonly address: string
}

export interface RegistrySearch {
  /** The value of --registry. */
  readonly url: string | undefined
  readonly settings: RegistrySettings | undefined
  readonly choice: ClusterChoice
  readonly options: ClientOptions
  /** False for a command that talks only to the registry. */
  readonly usesCluster: boolean
}

/**
 * Returns the schema registry whose URL the user has given. If there is no URL and the cluster is at the default
 * address, returns the registry at the default URL. No credentials are sent to that default registry.
 * @throws UsageError if the registry settings are invalid, or no registry is found
 * @throws KafkaError if the cluster's id cannot be read
 */
export async function findRegistry(search: RegistrySearch): Promise<FoundRegistry> {
  const { url, settings, choice, options, usesCluster } = search
  const named = namedRegistry(url, settings)
  if (named !== null) return named
  if (!isAtDefaultAddress(choice)) throw new NoRegistry(whyNoRegistry(choice))
  const registry = new SchemaRegistry({ url: defaultRegistry })
  if (usesCluster || choice.by !== 'default') await checkSameCluster(registry, options)
  return { registry, address: defaultRegistry }
}

/**
 * Creates a client for the schema registry at `url`, or else at the URL in `settings`. Returns null without any URL.
 * @param configFlag the command-line flag that supplied `settings`, for use in the error message
 * @throws UsageError if the settings are invalid
 */
export function namedRegistry(
  url: string | undefined,
  settings: RegistrySettings | undefined,
  configFlag = '--command-config',
): FoundRegistry | null {
  try {
    const options = settings?.() ?? {}
    const address = url ?? options.url
    if (address === undefined) return null
    return { registry: new SchemaRegistry({ ...options, url: address }), address: String(address) }
  } catch (error) {
    throw error instanceof Refused ? new UsageError(`${configFlag}: ${error.detail}`) : error
  }
}

/**
 * Checks that the registry at the default HTTP port belongs to the cluster at the default Kafka port. It may not: a
 * broker of another cluster may have taken the HTTP port, or the Kafka port may be a tunnel to a remote cluster.
 * Another cluster's registry would map the schema ids in the records to the wrong schemas.
 */
async function checkSameCluster(registry: SchemaRegistry, options: ClientOptions): Promise<void> {
  const clusterId = await clusterIdOf(options)
  const registryClusterId = await registry.clusterId().catch((error: unknown) => {
    if (!(error instanceof RegistryFailed)) throw error
    throw new NoRegistry(`no registry of this cluster was found (${error.message})`)
  })
  if (registryClusterId !== clusterId)
    throw new NoRegistry(`the registry at ${defaultRegistry} belongs to a different cluster`)
}

async function clusterIdOf(options: ClientOptions): Promise<string | null> {
  const client = new Client(options)
  try {
    return (await client.admin().describeCluster()).clusterId
  } finally {
    await client.close()
  }
}
