/** The source or the target cluster of a migration. Its errors name the cluster and any missing permission. */
import {
  type ConfigEntry,
  type ErrorCode,
  KafkaError,
  RegistryFailed,
  type SchemaRegistry,
} from '../../../client/client.ts'
import { Admin, Cluster, Snapshots } from '../../../client/internal.ts'
import { migrationOfVersion } from '../../protocol/migrations.ts'

export class SideError extends Error {
  override name = 'SideError'
  override readonly cause: KafkaError

  constructor(message: string, cause: KafkaError) {
    super(message)
    this.cause = cause
  }
}

export interface SideOptions {
  readonly name: 'source' | 'target'
  /** The caller must close the cluster. */
  readonly cluster: Cluster
  /** The cluster's schema registry; null if schemas are not migrated. */
  readonly registry: SchemaRegistry | null
  /** Aborts all requests. */
  readonly signal: AbortSignal
  /** Returns the message of an error, with advice that fits the caller, such as the command-line flags to check. */
  explain(error: KafkaError): string
}

export class Side {
  readonly cluster: Cluster
  readonly snapshots: Snapshots
  readonly registry: SchemaRegistry | null
  readonly #options: SideOptions

  constructor(options: SideOptions) {
    this.cluster = options.cluster
    this.snapshots = new Snapshots(options.cluster)
    this.registry = options.registry
    this.#options = options
  }

  /** The migration that the connections name (`migrationSettings`); null for the source, and for a run that only reads. */
  get migrationId(): string | null {
    return migrationOfVersion(this.cluster.settings.softwareVersion)
  }

  /**
   * Runs an admin request.
   * @param right the permission that the request needs, such as 'Describe on the group'
   * @throws SideError if the request fails. The message names the cluster, and `right` if permission was denied
   * @throws the signal's abort reason if the migration is aborted
   */
  async call<T>(right: string, request: (admin: Admin) => Promise<T>): Promise<T> {
    const { name, signal } = this.#options
    signal.throwIfAborted()
    try {
      return await request(new Admin(this.cluster, { signal }))
    } catch (error) {
      signal.throwIfAborted()
      if (!(error instanceof KafkaError)) throw error
      const message = isDenial(error)
        ? `the user of the ${name} needs ${right}`
        : `the ${name}: ${this.#options.explain(error)}`
      throw new SideError(message, error)
    }
  }

  async withOwnConnections<T>(work: (side: Side) => Promise<T>): Promise<T> {
    const cluster = new Cluster(this.cluster.settings)
    try {
      return await work(new Side({ ...this.#options, cluster }))
    } finally {
      cluster.close()
    }
  }

  /** Like `call`, but passes the low-level `Cluster` to `request`, for Kafka APIs that `Admin` has no method for. */
  callCluster<T>(right: string, request: (cluster: Cluster) => Promise<T>): Promise<T> {
    return this.call(right, (admin) => admin.withCluster(request, 'migrate'))
  }
}

const isDenial = (error: KafkaError): boolean =>
  error.code.endsWith('_AUTHORIZATION_FAILED') || (error instanceof RegistryFailed && error.status === 403)

/** Resolves with null if the request fails with one of these codes. */
export function nullOn<T>(codes: readonly ErrorCode[], request: Promise<T>): Promise<T | null> {
  return request.catch((error: unknown) => {
    if (error instanceof SideError && codes.includes(error.cause.code)) return null
    throw error
  })
}

/** Returns a setting of the controller; null if the user may not read it, or the broker hides it. */
export async function brokerSetting(side: Side, name: string): Promise<string | null> {
  const entries = await nullOn(
    ['CLUSTER_AUTHORIZATION_FAILED'],
    controllerSettings(side, 'DescribeConfigs on the cluster', [name]),
  )
  return entries?.[0]?.value ?? null
}

/** Describes the settings of the controller, by default all of them. */
export function controllerSettings(
  side: Side,
  right: string,
  names?: readonly string[],
): Promise<ConfigEntry[]> {
  return side.call(right, async (admin) => {
    const { controllerId, brokers } = await admin.describeCluster()
    const id = controllerId >= 0 ? controllerId : brokers[0]?.nodeId
    return admin.describeConfigs({ type: 'broker', name: String(id) }, names)
  })
}
