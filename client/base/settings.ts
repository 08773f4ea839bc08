/**
 * The settings of a client and their defaults. Comments give Kafka's name of a setting where there is one.
 */

import { releaseVersion } from '../../src/base/version.ts'
import { oldNodeFault } from '../../src/io/runtime.ts'
import type { Mechanism } from '../security/mechanism.ts'
import { mechanismOf, type SaslOptions } from '../security/sasl-options.ts'
import { type Address, parseBootstrap, securityProtocol } from './address.ts'
import { InvalidArgument, KafkaError } from './errors.ts'
import { checkOptions, checkTypes } from './options.ts'
import { type TlsOptions, type TlsSettings, tlsSettingsOf } from './tls.ts'
import { defaultTransport, nodeTransport, processWarnings, type Transport } from './transport.ts'

/** What the client needs of a logger. pino has it. */
export interface Logger {
  debug(details: object, message: string): void
  info(details: object, message: string): void
  warn(details: object, message: string): void
  error(details: object, message: string): void
}

/** The module `@opentelemetry/api`. */
export interface OpenTelemetryApi {
  readonly trace: object
  readonly metrics: object
  readonly context: object
  readonly propagation: object
}

/**
 * The options of `new Client(...)`. Here and elsewhere, an unknown option is an error that names the nearest known one.
 */
export interface ClientOptions {
  /**
   * bootstrap.servers: one or several HOST:PORT, from which the client learns the other brokers. In a string they may
   * be separated by commas, semicolons or white space, be quoted, or form a JSON list. A listener name may precede an
   * address, as in `INTERNAL://kafka:9092`. One that is a security protocol, such as `SASL_SSL://` or Heroku's
   * `kafka+ssl://`, must agree with `tls` and `sasl`, and turns neither on.
   */
  readonly bootstrap: string | readonly string[]
  /**
   * `true` trusts the certificate authorities that Node trusts. An object has options of Node's `tls.connect`: `ca`;
   * `cert`, `key` and `passphrase`, or `pfx`; `servername`, `checkServerIdentity`, `rejectUnauthorized`,
   * `secureContext`, `crl`, `minVersion`, `maxVersion` and `ciphers`. Each broker's host name is sent in SNI and
   * verified.
   *
   * Keys and certificates are the content of files, not their names. In PEM, line
   * breaks may be escaped, indented or replaced by blanks. A certificate may also be DER. A damaged or incomplete block
   * is an InvalidArgument, or only a warning if `ca` has a sound certificate before it.
   */
  readonly tls?: boolean | TlsOptions | undefined
  /**
   * `PasswordOptions` or `OAuthBearerOptions`. Without `tls`, PLAIN and OAUTHBEARER send their secret in plain text.
   * When a broker limits sessions, the client re-authenticates on the same connection, and requests wait for that. No
   * password, token or key appears in an error, an event or `util.inspect(client)`.
   */
  readonly sasl?: SaslOptions | undefined
  /** client.id */
  readonly clientId?: string
  /**
   * request.timeout.ms: the time that a broker has to respond to one request. A pause for a quota does not count
   * towards it, but does towards `callTimeoutMs` and `deliveryTimeoutMs`.
   */
  readonly requestTimeoutMs?: number
  /** socket.connection.setup.timeout.ms */
  readonly connectTimeoutMs?: number
  /**
   * connections.max.idle.ms: a connection that was idle for so long is replaced before its next request, because a load
   * balancer may have dropped it silently. TCP keep-alive probes begin after 30 s.
   */
  readonly idleTimeoutMs?: number
  /** default.api.timeout.ms: the time that one call has, all its retries included. */
  readonly callTimeoutMs?: number
  /** How long a call is retried while no broker has ever responded. 0 means a single attempt. */
  readonly bootstrapTimeoutMs?: number
  /** How long a call waits for a topic that does not exist, because it may have just been created. */
  readonly topicTimeoutMs?: number
  /** retry.backoff.ms: the first delay before a retry. It doubles with each retry, and varies by 20 %. */
  readonly retryBackoffMs?: number
  /** retry.backoff.max.ms: the longest delay before a retry. */
  readonly retryBackoffMaxMs?: number
  /**
   * Replaces `retryBackoffMs`, if it is shorter, after a change of leader, controller or coordinator: a successor is
   * usually elected within milliseconds.
   */
  readonly leaderBackoffMs?: number
  /** metadata.max.age.ms. Values below 50 count as 50, so that a response is used before it expires. */
  readonly metadataMaxAgeMs?: number
  /** max.in.flight.requests.per.connection */
  readonly inFlightMax?: number
  /** The number of requests that may wait for those in flight, per connection. */
  readonly queueMax?: number
  /** The largest response that the client accepts, bytes. */
  readonly responseBytesMax?: number
  /**
   * How many threads may compress large batches: by default one less than the cores, from 1 to 4. With 0, or after a
   * thread has died, the client compresses on the event loop. So does an application that is bundled into one file,
   * unless it has a second entry point: `esbuild app.js compression-thread=lograft/client/compression-thread --bundle
   * --platform=node --format=esm --splitting --outdir=dist
   * --banner:js="const require = process.getBuiltinModule('module').createRequire(import.meta.url);"`. In any ES bundle,
   * CommonJS packages such as the Avro library need that banner.
   */
  readonly compressionThreadsMax?: number
  /**
   * An object with `debug`, `info`, `warn` and `error`, such as a pino logger. Without one, or if it throws, warnings
   * and errors become warnings of the process. A call that waits for its brokers logs the reason after a second.
   */
  readonly logger?: Logger
  /**
   * With true, the default, the client reports spans and metrics as soon as an OpenTelemetry SDK is registered. A
   * bundled application passes the module `@opentelemetry/api`, which the client cannot load there.
   */
  readonly openTelemetry?: boolean | OpenTelemetryApi
  /** Aborting this signal closes the client. */
  readonly signal?: AbortSignal
  /** Replaces the network, the clock and the random numbers. Simulations use it. */
  readonly transport?: Transport
}

export type ClientSettings = Required<Omit<ClientOptions, 'bootstrap' | 'signal' | 'tls' | 'sasl'>> & {
  readonly signal?: AbortSignal | undefined
  readonly tls: TlsSettings | null
  readonly sasl: Mechanism | null
  readonly bootstrap: readonly Address[]
  /** Sent to brokers, which report it in their metrics (KIP-511). */
  readonly softwareVersion: string
}

const metadataAgeMsMin = 50

const silent: Logger = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} }

/** @throws InvalidArgument naming the setting; KafkaError UNSUPPORTED_VERSION on a Node that is too old */
export function settingsOf(options: ClientOptions): ClientSettings {
  if (oldNodeFault !== null) throw new KafkaError('UNSUPPORTED_VERSION', oldNodeFault)
  const transport = options?.transport ?? defaultTransport()
  const defaults = {
    clientId: 'lograft',
    requestTimeoutMs: 30_000,
    connectTimeoutMs: 10_000,
    // Azure drops a connection after 240 s.
    idleTimeoutMs: 180_000,
    callTimeoutMs: 60_000,
    bootstrapTimeoutMs: 30_000,
    topicTimeoutMs: 5_000,
    retryBackoffMs: 100,
    retryBackoffMaxMs: 1_000,
    leaderBackoffMs: 20,
    metadataMaxAgeMs: 300_000,
    inFlightMax: 5,
    queueMax: 1_000,
    responseBytesMax: 256 * 1024 * 1024,
    compressionThreadsMax: transport.threads?.max ?? 0,
    logger:
      options?.transport === undefined && transport === nodeTransport
        ? { ...silent, ...processWarnings }
        : silent,
    transport,
  }
  checkOptions('client', options, [
    ...Object.keys(defaults),
    'openTelemetry',
    'bootstrap',
    'signal',
    'tls',
    'sasl',
  ])
  checkTypes(defaults, options)
  const given = { ...defaults, ...withoutUndefined(options) }
  const tls = tlsSettingsOf(options.tls)
  const sasl = mechanismOf(options.sasl, given.transport.clock, given.connectTimeoutMs)
  const settings: ClientSettings = {
    ...given,
    // By default the embedded broker's own clients are not traced, because they are not part of the application.
    openTelemetry: options.openTelemetry ?? transport.localBroker === undefined,
    requestTimeoutMs: toInt32Timeout(given.requestTimeoutMs),
    logger: guardedLogger(given.logger, defaults.logger),
    tls,
    sasl,
    bootstrap: parseBootstrap(options.bootstrap, securityProtocol(tls !== null, sasl !== null)),
    softwareVersion: releaseVersion,
  }
  for (const name of durations) checkMinimum(name, settings[name], 0)
  // A shorter time could pass between the handshake and the first request.
  checkMinimum('idleTimeoutMs', settings.idleTimeoutMs, 100)
  checkMinimum('compressionThreadsMax', settings.compressionThreadsMax, 0)
  for (const name of ['inFlightMax', 'queueMax', 'responseBytesMax'] as const)
    checkMinimum(name, settings[name], 1)
  if (tls?.warning !== undefined) settings.logger.warn({ code: 'INVALID_ARGUMENT' }, tls.warning)
  return { ...settings, metadataMaxAgeMs: Math.max(settings.metadataMaxAgeMs, metadataAgeMsMin) }
}

/**
 * A logger must not fail the work that it reports on, so `fallback` gets the lines of a level that throws, rejects
 * or is missing.
 * @throws InvalidArgument
 */
function guardedLogger(logger: Logger, fallback: Logger): Logger {
  const levels = Object.keys(silent) as (keyof Logger)[]
  if (!levels.some((level) => typeof logger?.[level] === 'function'))
    throw new InvalidArgument(`logger must have the functions ${levels.join(', ')}`)
  const guarded = (level: keyof Logger) => (details: object, message: string) => {
    try {
      const result: unknown = logger[level](details, message)
      if (result !== undefined) Promise.resolve(result).catch(() => fallback[level](details, message))
    } catch {
      fallback[level](details, message)
    }
  }
  return { debug: guarded('debug'), info: guarded('info'), warn: guarded('warn'), error: guarded('error') }
}

/** Kafka requests hold a timeout as an int32 of milliseconds, so a longer one is capped at about 24 days. */
export function toInt32Timeout(ms: number): number {
  return Math.min(Math.ceil(ms), 2 ** 31 - 1)
}

const durations = [
  'requestTimeoutMs',
  'connectTimeoutMs',
  'callTimeoutMs',
  'bootstrapTimeoutMs',
  'topicTimeoutMs',
  'retryBackoffMs',
  'retryBackoffMaxMs',
  'leaderBackoffMs',
  'metadataMaxAgeMs',
] as const

/** Drops properties that are undefined, so that spreading the options does not overwrite defaults. */
export function withoutUndefined<T extends object>(options: T): Partial<T> {
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined)) as Partial<T>
}

/** @throws InvalidArgument naming the setting */
export function checkMinimum(name: string, value: number, min: number): void {
  if (!(value >= min)) throw new InvalidArgument(`${name} must be a number of at least ${min}, not ${value}`)
}
