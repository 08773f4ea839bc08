/**
 * Finds credentials where the AWS command line does: in the variables, then in the profile, then in a role. Keys need
 * no library. Roles, single sign-on and programs are left to the SDK's provider, which the container image has,
 * and others install if they need it.
 */
import type { Agent } from 'node:https'
import { messageOf, Refused } from '../../../base/errors.ts'
import { loadNative } from '../../../base/native.ts'
import { StoreFaulted } from '../../../io/object-store.ts'
import type { World } from '../../../io/world.ts'
import { type AwsProfile, awsVariable, readAwsProfile } from './aws-profile.ts'
import { failureOfStatus } from './failures.ts'

export interface AwsKeys {
  readonly accessKeyId: string
  readonly secretAccessKey: string
  readonly sessionToken?: string | undefined
}

export interface AwsCredentials extends AwsKeys {
  /** Where they come from, for messages. */
  readonly source: string
}

/** Caches its result, and renews it before it expires. */
type RoleProvider = () => Promise<AwsKeys>

/** What is used of the SDK's package. */
export interface ProviderPackage {
  defaultProvider(init: object): RoleProvider
}

/** How soon a rotated file is read again without a refusal that asks for it. */
const cacheMs = 60_000
/** The names with which a profile asks for more than its own keys. */
const roleNames = ['role_arn', 'sso_session', 'sso_start_url']
/** Each of these says that an agent on this machine issues the credentials. */
const agentVariables = [
  'AWS_CONTAINER_CREDENTIALS_RELATIVE_URI',
  'AWS_CONTAINER_CREDENTIALS_FULL_URI',
  'AWS_EC2_METADATA_SERVICE_ENDPOINT',
]

function loadProviderPackage(): ProviderPackage | null {
  return loadNative<ProviderPackage>(
    '@aws-sdk/credential-provider-node',
    ({ defaultProvider }) => defaultProvider !== undefined,
  )
}

export interface RoleOptions {
  /** For requests to STS and single sign-on. Those to an agent on this machine never use it. */
  readonly httpsAgent?: Agent
  /** The region of STS, unless the role's profile has its own. */
  readonly region?: string
  readonly loadPackage?: () => ProviderPackage | null
}

export class CredentialSource {
  readonly #world: Pick<World, 'disk' | 'clock'>
  readonly #env: NodeJS.ProcessEnv
  readonly #roleOptions: RoleOptions
  /** Whether a variable names an agent, or a role has given credentials before. */
  #expectsRole: boolean
  #provider: RoleProvider | undefined
  #cached: { readonly credentials: Promise<AwsCredentials>; readonly untilMs: number } | null = null

  constructor(world: Pick<World, 'disk' | 'clock'>, env: NodeJS.ProcessEnv, roleOptions: RoleOptions = {}) {
    this.#world = world
    this.#env = env
    this.#roleOptions = roleOptions
    this.#expectsRole = agentVariables.some((name) => awsVariable(env, name) !== undefined)
  }

  /** @throws StoreFaulted */
  get(): Promise<AwsCredentials> {
    const nowMs = this.#world.clock.monotonic()
    if (this.#cached === null || nowMs >= this.#cached.untilMs) {
      const credentials = this.#find().catch((error: unknown) => {
        this.#cached = null
        throw error instanceof Refused ? new StoreFaulted('refused', error.detail) : error
      })
      this.#cached = { credentials, untilMs: nowMs + cacheMs }
    }
    return this.#cached.credentials
  }

  /** Makes the next `get` look again, because the store has refused the last credentials. */
  invalidate(): void {
    this.#cached = null
    this.#provider = undefined
  }

  async #find(): Promise<AwsCredentials> {
    const fromVariables = keysOf('the environment', (name) => awsVariable(this.#env, name.toUpperCase()))
    if (fromVariables !== null) return fromVariables
    const profile = readAwsProfile(this.#world.disk, this.#env)
    const { name, values } = profile
    const isRole = roleNames.some((one) => values.has(one))
    return (
      (isRole ? null : keysOf(`the AWS profile '${name}'`, (key) => values.get(key))) ??
      this.#fromRole(profile)
    )
  }

  async #fromRole({ name, files }: AwsProfile): Promise<AwsCredentials> {
    const noKeys = `AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY are not set, and the profile '${name}' in ${files} has no keys to use directly`
    const { httpsAgent, region, loadPackage = loadProviderPackage } = this.#roleOptions
    this.#provider ??= loadPackage()?.defaultProvider({
      profile: name,
      ignoreCache: true,
      parentClientConfig: { region },
      clientConfig: {
        requestHandler: { connectionTimeout: 5000, socketTimeout: 10_000, httpsAgent },
      },
    })
    if (this.#provider === undefined)
      throw new StoreFaulted(
        'refused',
        `${noKeys}. For a role, install @aws-sdk/credential-provider-node next to lograft`,
      )
    try {
      const { accessKeyId, secretAccessKey, sessionToken } = await this.#provider()
      this.#expectsRole = true
      return { accessKeyId, secretAccessKey, sessionToken, source: 'the AWS role' }
    } catch (error) {
      // A provider remembers a refusal, and would not notice that the operator has corrected the role.
      this.#provider = undefined
      // The SDK hides why an agent has failed, and reports the same as on a machine that has none.
      if (this.#expectsRole && messageOf(error).includes('from any providers'))
        throw new StoreFaulted(
          'unavailable',
          'the credential agent of this container or instance gave no credentials. If that lasts, check that it runs, and that a role is assigned',
        )
      throw new StoreFaulted(
        isTemporary(error) ? 'unavailable' : 'refused',
        `${noKeys}. A role gave no credentials either: ${messageOf(error)}`,
      )
    }
  }
}

/** Returns null if there are none. @throws StoreFaulted if they are incomplete, or cannot be sent in a header */
function keysOf(source: string, lookUp: (name: string) => string | undefined): AwsCredentials | null {
  const [accessKeyId, secretAccessKey] = [lookUp('aws_access_key_id'), lookUp('aws_secret_access_key')]
  const sessionToken = lookUp('aws_session_token')
  if (accessKeyId === undefined && secretAccessKey === undefined) return null
  if (accessKeyId === undefined || secretAccessKey === undefined) {
    const lacking = accessKeyId === undefined ? 'AWS_ACCESS_KEY_ID' : 'AWS_SECRET_ACCESS_KEY'
    throw new StoreFaulted('refused', `${source} has half of a key pair: ${lacking} is missing`)
  }
  if (/[^\x21-\x7e]/.test(accessKeyId + (sessionToken ?? '')))
    throw new StoreFaulted(
      'refused',
      `the key id or session token in ${source} has a blank or a character that is not ASCII`,
    )
  return { accessKeyId, secretAccessKey, sessionToken, source }
}

/** Whether the service that issues credentials is down. The SDK wraps most errors, and keeps only their message. */
function isTemporary(error: unknown): boolean {
  if (error instanceof StoreFaulted) return error.failure === 'unavailable'
  const { $metadata } = error as { $metadata?: { httpStatusCode?: number } }
  if (failureOfStatus($metadata?.httpStatusCode ?? 0) === 'unavailable') return true
  return /\b(ECONN[A-Z]+|ETIMEDOUT|EAI_AGAIN|ENOTFOUND|E[A-Z]+UNREACH|socket hang up|time(d )?out|throttl|IDPCommunicationError|rate exceeded|status: 5\d\d)/i.test(
    `${String(error)}`,
  )
}
