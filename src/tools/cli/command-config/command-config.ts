/** `--command-config`: converts a client.properties file to options of the client. */
import { readFileSync } from 'node:fs'
import type { ClientOptions } from '../../../../client/client.ts'
import { parseChoice } from '../../../base/choices.ts'
import { messageOf, Refused } from '../../../base/errors.ts'
import { parseAmount, unitAdvice } from '../../../base/units.ts'
import { securityProtocols } from '../../../config/listener-table.ts'
import { invalidSetting } from '../../../config/values.ts'
import { NodeDisk } from '../../../io/node-disk.ts'
import { decodeText } from '../../../io/text-encoding.ts'
import { UsageError } from '../errors.ts'
import { ClientProperties } from './client-properties.ts'
import { type RegistrySettings, registrySettingsOf } from './registry-options.ts'
import { saslOptionsOf } from './sasl-options.ts'
import { tlsOptionsOf } from './tls-options.ts'

export interface CommandConfig {
  readonly options: Partial<ClientOptions>
  readonly registry: RegistrySettings
  readonly warnings: readonly string[]
}

export const durationOptions = {
  'request.timeout.ms': 'requestTimeoutMs',
  'default.api.timeout.ms': 'callTimeoutMs',
  'socket.connection.setup.timeout.ms': 'connectTimeoutMs',
  'retry.backoff.ms': 'retryBackoffMs',
  'retry.backoff.max.ms': 'retryBackoffMaxMs',
  'metadata.max.age.ms': 'metadataMaxAgeMs',
} as const

/** The longest delay of a timer. Java's files write Long.MAX_VALUE for no limit. */
const durationMsMax = 2 ** 31 - 1

/** @throws UsageError, which never quotes a secret */
export function readCommandConfig(path: string): CommandConfig {
  try {
    return parseCommandConfig(readPropertiesText('--command-config', path))
  } catch (error) {
    throw error instanceof Refused ? new UsageError(`--command-config ${path}: ${error.detail}`) : error
  }
}

/** @throws UsageError, whose message begins with `subject` */
export function readPropertiesText(subject: string, path: string): string {
  try {
    // The path may be a pipe, which keeps the secrets off the disk.
    return decodeText(readFileSync(path))
  } catch (error) {
    throw new UsageError(`${subject}: ${path} cannot be read: ${messageOf(error)}`)
  }
}

/** @throws Refused INVALID_CONFIG */
export function parseCommandConfig(text: string): CommandConfig {
  const properties = ClientProperties.parse(text)
  const warnings: string[] = []
  const protocol = parseChoice(properties.get('security.protocol') || 'PLAINTEXT', securityProtocols)
  if (protocol === null)
    throw invalidSetting('security.protocol', 'must be PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL')
  const disk = new NodeDisk()
  const tls = protocol.endsWith('SSL') ? tlsOptionsOf(properties, disk) : undefined
  const sasl = protocol.startsWith('SASL')
    ? saslOptionsOf(properties, disk, (message) => warnings.push(message))
    : undefined
  if (tls?.rejectUnauthorized === false)
    warnings.push('certificates are not verified, so anyone can pose as a broker')
  const options = { ...connectionOptions(properties), ...(tls && { tls }), ...(sasl && { sasl }) }
  const registry = registrySettingsOf(properties, disk)
  return { options, registry, warnings: [...warnings, ...unusedWarnings(properties.unused(), protocol)] }
}

function connectionOptions(properties: ClientProperties): Partial<ClientOptions> {
  const bootstrap = properties.get('bootstrap.servers', 'metadata.broker.list')
  const clientId = properties.get('client.id')
  const options: { -readonly [N in keyof ClientOptions]?: ClientOptions[N] } = {
    ...(bootstrap !== '' && { bootstrap }),
    ...(clientId !== '' && { clientId }),
  }
  for (const [name, option] of Object.entries(durationOptions)) {
    const value = properties.get(name)
    if (value === '') continue
    const ms = parseAmount(value, 'milliseconds') ?? -1
    if (ms < 0 || !Number.isInteger(ms))
      throw invalidSetting(name, `must be a whole number of milliseconds; ${unitAdvice('milliseconds')}`)
    options[option] = Math.min(Math.max(1, ms), durationMsMax)
  }
  // The values make no difference: all addresses of a host are tried, and canonical names matter only to Kerberos.
  properties.refuseUnless(
    'client.dns.lookup',
    /^(use_all_dns_ips|resolve_canonical_bootstrap_servers_only|default)$/i,
    'must be use_all_dns_ips or resolve_canonical_bootstrap_servers_only',
  )
  return options
}

function unusedWarnings(unused: readonly string[], protocol: string): string[] {
  // Show only names that look like settings: the line after a missing backslash may be a part of a secret.
  const names = unused.filter((name) => /^([a-z][a-z\d_]*(\.[a-z\d_]+)+|acks|retries|debug)$/.test(name))
  const isOff = (name: string) =>
    (name.startsWith('ssl.') && !protocol.endsWith('SSL')) ||
    (name.startsWith('sasl.') && !protocol.startsWith('SASL'))
  const [off, others] = [names.filter(isOff), names.filter((name) => !isOff(name))]
  const strays = unused.length - names.length
  return [
    ...(off.length > 0
      ? [`security.protocol is ${protocol}, so these settings have no effect: ${off.join(', ')}`]
      : []),
    ...(others.length > 0
      ? [`these settings have no effect on lograft's commands: ${others.join(', ')}`]
      : []),
    ...(strays > 0
      ? [`lines that are not settings are ignored (${strays}); a continued line must end with a backslash`]
      : []),
  ]
}
