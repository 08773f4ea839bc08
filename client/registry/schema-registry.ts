/**
 * A client for the HTTP API of a schema registry. Schemas and their ids never
 * change, so both are cached. Concurrent calls for the same schema share one request. Failures are not
 * cached.
 * @source https://docs.confluent.io/platform/current/schema-registry/develop/api.html
 */

import { isError, messageOf } from '../../src/base/errors.ts'
import { BoundedMap } from '../../src/base/maps.ts'
import { timerDelay } from '../../src/base/timer-delay.ts'
import { encryptionRuleOf, type RuleSet } from '../../src/formats/schema-rules.ts'
import { exponentialBackoff } from '../base/backoff.ts'
import { InvalidArgument, RegistryFailed, SerdeFailed } from '../base/errors.ts'
import { type HttpFetch, httpsFetch } from '../base/https-fetch.ts'
import { checkOptions } from '../base/options.ts'
import { patientFetch } from '../base/patient-fetch.ts'
import { checkMinimum, withoutUndefined } from '../base/settings.ts'
import { describeTlsError, type TlsOptions, TlsSettings } from '../base/tls.ts'
import { defaultTransport, type Transport } from '../base/transport.ts'
import { type Credentials, credentialsOf, type RegistryAuth, registryUrls } from './registry-credentials.ts'

export type { RegistryAuth }

const contentHeaders = {
  accept: 'application/vnd.schemaregistry.v1+json, application/json',
  'content-type': 'application/vnd.schemaregistry.v1+json',
}

export interface SchemaRegistryOptions {
  /**
   * One or several addresses, as a list or separated by commas. The next one is used when an address does not respond.
   */
  readonly url: string | readonly string[]
  /** `{ username, password }` for Basic authentication, or `{ token }` as in `OAuthBearerOptions`. */
  readonly auth?: RegistryAuth
  /** Certificate authorities and a client certificate for https addresses. */
  readonly tls?: TlsOptions
  /** The timeout of one request. */
  readonly timeoutMs?: number
  /** The number of rounds in which all addresses are tried. */
  readonly attemptsMax?: number
  /** The number of schemas in the cache, and likewise of ids. */
  readonly cacheMax?: number
  readonly fetch?: typeof globalThis.fetch
  readonly transport?: Transport
}

export type SchemaType = 'AVRO' | 'PROTOBUF' | 'JSON'

export interface SchemaReference {
  /** The name by which the schema refers to it. */
  readonly name: string
  readonly subject: string
  readonly version: number
}

export interface RegisteredSchema {
  readonly schema: string
  /** AVRO, JSON or PROTOBUF. */
  readonly schemaType: string
  readonly references: readonly SchemaReference[]
  /** The rules of its data contract, as the registry returns them. This client does not execute them. */
  readonly ruleSet?: object
}

export interface SchemaVersion extends RegisteredSchema {
  readonly subject: string
  readonly id: number
  readonly version: number
}

export interface NewSchema {
  readonly schema: string
  /** AVRO by default. */
  readonly schemaType?: SchemaType
  readonly references?: readonly SchemaReference[]
}

export interface CompatibilityResult {
  readonly compatible: boolean
  /** What breaks, where the registry tells. */
  readonly messages: readonly string[]
}

interface FoundVersion extends Pick<SchemaVersion, 'subject' | 'id' | 'version' | 'schema'> {
  readonly guid?: string
  readonly ruleSet?: object | undefined
}

interface ErrorBody {
  readonly error_code?: number
  readonly message?: string
  /** A starting broker or a proxy responds with a problem of RFC 9457 instead. */
  readonly detail?: string
}

type Settings = Required<Omit<SchemaRegistryOptions, 'url' | 'auth' | 'tls'>>

export class SchemaRegistry {
  readonly #urls: readonly string[]
  readonly #credentials: Credentials
  readonly #fetch: HttpFetch
  readonly #settings: Settings
  readonly #schemas: BoundedMap<string, Promise<RegisteredSchema>>
  readonly #ids: BoundedMap<string, Promise<number>>
  /** The index of the address that has responded last. */
  #current = 0

  /** @throws InvalidArgument naming the setting */
  constructor(options: SchemaRegistryOptions) {
    const { url, auth, tls, ...others } = options ?? {}
    this.#urls = registryUrls(url)
    const defaults = {
      timeoutMs: 10_000,
      attemptsMax: 3,
      cacheMax: 1_000,
      fetch: globalThis.fetch,
      transport: defaultTransport(),
    }
    checkOptions('schema registry', options, ['url', 'auth', 'tls', ...Object.keys(defaults)])
    this.#settings = { ...defaults, ...withoutUndefined(others) }
    this.#schemas = new BoundedMap(this.#settings.cacheMax)
    this.#ids = new BoundedMap(this.#settings.cacheMax)
    for (const name of ['timeoutMs', 'attemptsMax', 'cacheMax'] as const)
      checkMinimum(name, this.#settings[name], 1)
    this.#credentials = credentialsOf(auth, this.#settings.transport.clock, this.#settings.timeoutMs)
    if (
      tls !== undefined &&
      (options.fetch !== undefined || this.#urls.some((text) => !text.startsWith('https:')))
    )
      throw new InvalidArgument('tls needs https addresses, and cannot be combined with fetch')
    this.#fetch = tls === undefined ? patientFetch(this.#settings.fetch) : httpsFetch(new TlsSettings(tls))
  }

  /**
   * Each context of a registry has its own ids. `subject` selects the context, which the references then name, too.
   * @throws RegistryFailed with errorCode 40403 when the id does not exist
   */
  schema(id: number, subject?: string): Promise<RegisteredSchema> {
    const query =
      subject === undefined ? '' : `?subject=${encodeURIComponent(subject)}&referenceFormat=qualified`
    return this.#schemaAt(`/schemas/ids/${id}${query}`)
  }

  /** @throws RegistryFailed with errorCode 40403 when the GUID does not exist */
  schemaByGuid(guid: string): Promise<RegisteredSchema> {
    return this.#schemaAt(`/schemas/guids/${encodeURIComponent(guid)}`)
  }

  /**
   * Returns the id of the schema and registers it if necessary.
   * @throws RegistryFailed with status 409 when the schema is incompatible with earlier versions
   */
  register(
    subject: string,
    schema: string,
    references: readonly SchemaReference[] = [],
    schemaType: SchemaType = 'AVRO',
  ): Promise<number> {
    return this.#id(`${subjectPath(subject)}/versions`, {
      schema,
      references,
      schemaType,
    })
  }

  /**
   * Returns the id of a registered schema.
   * @throws RegistryFailed with errorCode 40403 when the schema is not registered
   */
  lookup(
    subject: string,
    schema: string,
    references: readonly SchemaReference[] = [],
    schemaType: SchemaType = 'AVRO',
  ): Promise<number> {
    return this.#id(subjectPath(subject), {
      schema,
      references,
      schemaType,
    })
  }

  /**
   * Never cached, because 'latest' changes. With `deleted`, a soft-deleted version is found, too. With
   * `qualified`, the subjects of references name their context.
   * @throws RegistryFailed with errorCode 40401 when the subject does not exist, 40402 when the version does
   * not exist
   */
  async version(
    subject: string,
    version: number | 'latest',
    options: { readonly deleted?: boolean; readonly qualified?: boolean } = {},
  ): Promise<SchemaVersion> {
    const parameters = [
      ...(options.deleted === true ? ['deleted=true'] : []),
      ...(options.qualified === true ? ['referenceFormat=qualified'] : []),
    ]
    const query = parameters.length === 0 ? '' : `?${parameters.join('&')}`
    const path = `${subjectPath(subject)}/versions/${version}${query}`
    const result = await this.#request<Partial<RegisteredSchema> & { id: number; version: number }>(
      'GET',
      path,
    )
    return { ...toRegisteredSchema(result), subject, id: result.id, version: result.version }
  }

  /** Lists the subjects; with `deleted`, also the soft-deleted ones. */
  subjects(options: { readonly deleted?: boolean } = {}): Promise<string[]> {
    return this.#list('GET', `/subjects${flagQuery('deleted', options.deleted)}`)
  }

  /**
   * Lists the versions of a subject; with `deleted`, also the soft-deleted ones.
   * @throws RegistryFailed with errorCode 40401 when the subject does not exist
   */
  versions(subject: string, options: { readonly deleted?: boolean } = {}): Promise<number[]> {
    return this.#list('GET', `${subjectPath(subject)}/versions${flagQuery('deleted', options.deleted)}`)
  }

  /** As `register`, but never cached, and also returns the version. */
  async registerVersion(subject: string, schema: NewSchema): Promise<{ id: number; version: number }> {
    const post = (path: string) => this.#request<Partial<SchemaVersion>>('POST', path, bodyOf(schema))
    const registered = await post(`${subjectPath(subject)}/versions`)
    // Many registries respond with the id alone.
    const { id, version } = registered.version === undefined ? await post(subjectPath(subject)) : registered
    if (typeof id === 'number' && typeof version === 'number') return { id, version }
    throw new RegistryFailed('schema registry: the response has no id and version', 200, 0)
  }

  /** Compares a schema with one version, or by default with those that the subject's compatibility level names. */
  async checkCompatibility(
    subject: string,
    schema: NewSchema,
    version?: number | 'latest',
  ): Promise<CompatibilityResult> {
    const path = `/compatibility${subjectPath(subject)}/versions${version === undefined ? '' : `/${version}`}?verbose=true`
    const { is_compatible: compatible, messages } = await this.#request<Record<string, unknown>>(
      'POST',
      path,
      bodyOf(schema),
    )
    if (typeof compatible === 'boolean')
      return { compatible, messages: Array.isArray(messages) ? messages.map(String) : [] }
    throw new RegistryFailed(`schema registry: POST ${path}: the response has no verdict`, 200, 0)
  }

  /**
   * Soft-deletes a subject or one `version`, and returns the deleted versions. `permanent` removes what is already
   * soft-deleted.
   * @throws RegistryFailed with errorCode 42206 when another schema refers to it
   */
  async delete(
    subject: string,
    options: { readonly version?: number | undefined; readonly permanent?: boolean } = {},
  ): Promise<number[]> {
    checkOptions('delete', options, ['version', 'permanent'])
    const { version, permanent } = options
    const query = flagQuery('permanent', permanent)
    try {
      if (version === undefined) return await this.#list('DELETE', subjectPath(subject) + query)
      // 'latest' and -1 are rejected, because a retry would delete a second version.
      checkMinimum('version', version, 1)
      await this.#request('DELETE', `${subjectPath(subject)}/versions/${version}${query}`)
      return [version]
    } finally {
      this.#ids.clear()
      this.#schemas.clear()
    }
  }

  /** Returns the compatibility level that applies to a subject, such as BACKWARD; with null, the registry's default. */
  async compatibility(subject: string | null): Promise<string> {
    const path = configPath(subject) + flagQuery('defaultToGlobal', subject !== null)
    const { compatibilityLevel } = await this.#request<Record<string, unknown>>('GET', path)
    if (typeof compatibilityLevel === 'string') return compatibilityLevel
    if (subject !== null) return this.compatibility(null)
    throw new RegistryFailed(`schema registry: GET ${path}: the response has no level`, 200, 0)
  }

  /** Sets the compatibility level of a subject; with null, the registry's default. */
  async setCompatibility(subject: string | null, level: string): Promise<void> {
    await this.#request('PUT', configPath(subject), { compatibility: level })
  }

  /**
   * Returns the id of the Kafka cluster that stores the schemas.
   * @throws RegistryFailed when the registry does not tell
   */
  async clusterId(): Promise<string> {
    const path = '/v1/metadata/id'
    const { scope } = await this.#request<{ scope?: { clusters?: Record<string, unknown> } }>('GET', path)
    const id = scope?.clusters?.['kafka-cluster']
    if (typeof id === 'string') return id
    throw new RegistryFailed(`schema registry: GET ${path}: the response has no cluster id`, 200, 0)
  }

  /**
   * @internal As `register` or `lookup`, for a serde, which executes no rules.
   * @throws SerdeFailed if the subject has an encryption rule
   */
  idForClearText(subject: string, schema: NewSchema, registers: boolean): Promise<number> {
    const path = subjectPath(subject) + (registers ? '/versions' : '')
    const sent = bodyOf(schema)
    return this.#cached(this.#ids, `clear text ${path} ${JSON.stringify(sent)}`, async () => {
      // A rule is usually added as a new version of the same schema, and the registry then still finds the older one.
      const latest = await this.version(subject, 'latest').catch(nullIfNotFound)
      checkUnencrypted(subject, latest?.ruleSet)
      const { id, ruleSet } = await this.#post(path, sent)
      checkUnencrypted(subject, ruleSet)
      return id
    })
  }

  /** @internal As `lookup`, but never cached, and returns the whole version. */
  lookupVersion(subject: string, schema: NewSchema): Promise<FoundVersion> {
    return this.#request('POST', subjectPath(subject), schema)
  }

  /** @internal Returns the level that is set on the subject itself. @throws RegistryFailed 404 without a config */
  async ownCompatibility(subject: string): Promise<string | undefined> {
    return (await this.#request<{ compatibilityLevel?: string }>('GET', configPath(subject)))
      .compatibilityLevel
  }

  /** @internal For lograft's own tools, which use routes that have no method here. */
  request(method: string, path: string, body?: object): Promise<unknown> {
    return this.#request(method, path, body)
  }

  async #list<Item>(method: string, path: string): Promise<Item[]> {
    const items = await this.#request<Item[]>(method, path)
    if (Array.isArray(items)) return items
    throw new RegistryFailed(`schema registry: ${method} ${path}: the response is not a list`, 200, 0)
  }

  #schemaAt(path: string): Promise<RegisteredSchema> {
    return this.#cached(this.#schemas, path, async () =>
      toRegisteredSchema(await this.#request<Partial<RegisteredSchema>>('GET', path)),
    )
  }

  #id(path: string, schema: NewSchema) {
    const sent = bodyOf(schema)
    return this.#cached(
      this.#ids,
      `${path} ${JSON.stringify(sent)}`,
      async () => (await this.#post(path, sent)).id,
    )
  }

  async #post(path: string, schema: object): Promise<{ id: number; ruleSet: RuleSet | undefined }> {
    const { id, ruleSet } = await this.#request<{ id?: unknown; ruleSet?: RuleSet }>('POST', path, schema)
    if (typeof id === 'number' && id === (id | 0)) return { id, ruleSet }
    throw new RegistryFailed(`schema registry: POST ${path}: the response has no schema id`, 200, 0)
  }

  #cached<K, V>(cache: Map<K, Promise<V>>, key: K, request: () => Promise<V>): Promise<V> {
    const known = cache.get(key)
    if (known !== undefined) return known
    const requested = request()
    cache.set(key, requested)
    requested.catch(() => cache.delete(key))
    return requested
  }

  async #request<A>(method: string, path: string, body?: object): Promise<A> {
    const { attemptsMax, transport } = this.#settings
    for (let failures = 0; ; failures++) {
      try {
        return (await this.#requestAny(method, path, body)) as A
      } catch (cause) {
        if (!(cause instanceof RegistryFailed) || !cause.retriable || failures + 1 >= attemptsMax) throw cause
        const delayMs = exponentialBackoff(
          failures,
          { retryBackoffMs: 100, retryBackoffMaxMs: 1_000 },
          transport.random,
        )
        await new Promise<void>((resolve) => transport.clock.setTimer(delayMs, resolve))
      }
    }
  }

  /** Tries each address once, starting with the one that has responded last. */
  async #requestAny(method: string, path: string, body: object | undefined): Promise<unknown> {
    let last: unknown
    for (let i = 0; i < this.#urls.length; i++) {
      const index = (this.#current + i) % this.#urls.length
      try {
        const result = await this.#send(`${this.#urls[index]}${path}`, method, body)
        this.#current = index
        return result
      } catch (cause) {
        if (!(cause instanceof RegistryFailed) || !cause.retriable) throw cause
        last = cause
      }
    }
    throw last
  }

  async #send(url: string, method: string, body: object | undefined): Promise<unknown> {
    const fetch = this.#fetch
    const authorization = await this.#credentials()
    let status = 0
    let text: string
    try {
      const response = await fetch(url, {
        method,
        headers: { ...contentHeaders, ...authorization.headers },
        signal: AbortSignal.timeout(Math.ceil(timerDelay(this.#settings.timeoutMs))),
        ...(body !== undefined && { body: JSON.stringify(body) }),
      })
      status = response.status
      text = await response.text()
    } catch (cause) {
      throw noResponse(`${method} ${url}`, cause)
    }
    if (authorization.responded(status)) return this.#send(url, method, body)
    const result = parseJson(text)
    if (status >= 200 && status < 300 && result !== null) return result
    const { error_code: errorCode = 0, detail, message = detail } = (result ?? {}) as ErrorBody
    // A successful response without JSON does not come from a schema registry.
    const why = message ?? (status < 300 ? 'the response is not JSON' : text.slice(0, 200))
    throw new RegistryFailed(`schema registry: ${method} ${url}: ${why} (${status})`, status, errorCode)
  }
}

const subjectPath = (subject: string): string => `/subjects/${encodeURIComponent(subject)}`
const flagQuery = (name: string, isSet = false): string => (isSet ? `?${name}=true` : '')

function nullIfNotFound(error: unknown): null {
  if (error instanceof RegistryFailed && error.status === 404) return null
  throw error
}

function checkUnencrypted(subject: string, ruleSet: RuleSet | undefined): void {
  const rule = encryptionRuleOf(ruleSet)
  if (rule === undefined) return
  throw new SerdeFailed(
    `subject ${subject} has the encryption rule '${rule}', and this serde would write clear text: use a serializer that encrypts, or disable the rule`,
  )
}

function configPath(subject: string | null): string {
  if (subject === null) return '/config'
  // In a URL, these names would select the default of all subjects.
  if (/^\.{0,2}$/.test(subject)) throw new InvalidArgument(`'${subject}' is not the name of a subject`)
  return `/config/${encodeURIComponent(subject)}`
}

/** Omits the defaults, because registries before Confluent 5.5 know neither field. */
function bodyOf({ schema, references = [], schemaType = 'AVRO' }: NewSchema): object {
  return {
    schema,
    ...(references.length > 0 && { references }),
    ...(schemaType !== 'AVRO' && { schemaType }),
  }
}

function toRegisteredSchema(result: Partial<RegisteredSchema>): RegisteredSchema {
  const { schema, schemaType = 'AVRO', references = [], ruleSet } = result
  if (typeof schema !== 'string')
    throw new RegistryFailed('schema registry: the response has no schema', 200, 0)
  return { schema, schemaType, references, ...(ruleSet && { ruleSet }) }
}

function parseJson(text: string): unknown {
  try {
    const value: unknown = JSON.parse(text)
    // The response to the deletion of a version is a number.
    return typeof value === 'object' || typeof value === 'number' ? value : null
  } catch {
    return null
  }
}

function noResponse(request: string, cause: unknown): RegistryFailed {
  const tlsError = describeTlsError((cause as Error | null)?.cause ?? cause)
  if (tlsError === null)
    return new RegistryFailed(`schema registry: no response to ${request}: ${reasonOf(cause)}`, 0, 0, {
      cause,
    })
  const advice = "check the tls option and the registry's certificate"
  const message = `schema registry: ${request}: TLS failed: ${tlsError.why}`
  return new RegistryFailed(message, 0, 0, { cause, retriable: false, advice })
}

/** fetch rejects with a generic message, and its cause has the reason, or one for each address of the host. */
function reasonOf(thrown: unknown): string {
  if (!isError(thrown)) return String(thrown)
  const reason = isError(thrown.cause) ? thrown.cause : thrown
  const { errors } = (reason.cause ?? reason) as Partial<AggregateError>
  return (Array.isArray(errors) ? errors : [reason]).map(messageOf).join(', ') || thrown.message
}
