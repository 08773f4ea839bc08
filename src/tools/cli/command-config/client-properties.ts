/**
 * The settings of a client.properties file, in Java's names or librdkafka's. It records which of them are read, so
 * that none is dropped silently.
 */
import { parseProperties } from '../../../config/properties.ts'
import { isSettingName, mostSimilar } from '../../../config/settings.ts'
import { invalidSetting } from '../../../config/values.ts'
import { ConfigProviders, isProviderSetting } from '../config-providers.ts'
import { ContainerFiles } from '../container-files.ts'

/** Matches settings that only librdkafka knows. Its files have no escapes, so backslashes in them are literal. */
const literalLine =
  /^[ \t]*(sasl\.(?:username|password|oauthbearer\.client\.secret)|ssl\.(?:ca|key|certificate|crl)\.location)[ \t]*=(.*)$/gm

export const isLiteralLine = (line: string): boolean => line.search(literalLine) === 0

/** Returns the settings of a file, with the placeholders of config providers unresolved. */
export function clientValuesOf(text: string): Map<string, string> {
  const literals = [...text.matchAll(literalLine)].map(
    ([, name = '', value = '']) => [name, value.trim()] as const,
  )
  return new Map([...parseProperties(text.replace(literalLine, ''), 'kept'), ...literals])
}

/** The security settings of Java's client and of librdkafka. A near miss is rejected as a typo. */
export const securityNames = [
  'security.protocol',
  ...['mechanism', 'mechanisms', 'jaas.config', 'username', 'password'].map((name) => `sasl.${name}`),
  ...['keystore', 'truststore'].flatMap((store) =>
    ['location', 'password', 'type'].map((name) => `ssl.${store}.${name}`),
  ),
  ...['ca', 'certificate', 'key'].flatMap((part) => [`ssl.${part}.location`, `ssl.${part}.pem`]),
  ...[
    'key.password',
    'keystore.key',
    'keystore.certificate.chain',
    'truststore.certificates',
    'crl.location',
    'protocol',
    'enabled.protocols',
    'cipher.suites',
    'curves.list',
    'sigalgs.list',
    'endpoint.identification.algorithm',
    'engine.factory.class',
    'keymanager.algorithm',
    'trustmanager.algorithm',
    'secure.random.implementation',
    'provider',
    'providers',
    'client.auth',
    'ca.certificate.stores',
  ].map((name) => `ssl.${name}`),
]
const securityFamilies = /^(sasl\.(kerberos|login|oauthbearer|client)\.|security\.providers$)/

export class ClientProperties {
  readonly #values: ReadonlyMap<string, string>
  readonly #read = new Set<string>()

  /** @throws Refused INVALID_CONFIG */
  static parse(text: string): ClientProperties {
    const values = clientValuesOf(text)
    const providers = new ConfigProviders(values, process.env, new ContainerFiles())
    const settings = [...values].filter(([name]) => !isProviderSetting(name))
    return new ClientProperties(
      new Map(settings.map(([name, value]) => [name, providers.resolve(name, value).trim()])),
    )
  }

  constructor(values: ReadonlyMap<string, string>) {
    this.#values = values
  }

  /** Returns the selected settings without their prefix, and marks them as read. */
  section(isSelected: (name: string) => boolean, prefix: string): ClientProperties {
    const selected = [...this.#values].filter(([name]) => isSelected(name))
    for (const [name] of selected) this.#read.add(name)
    const unprefixed = (name: string): string => (name.startsWith(prefix) ? name.slice(prefix.length) : name)
    return new ClientProperties(new Map(selected.map(([name, value]) => [unprefixed(name), value])))
  }

  /** Whether the name is there, if only with an empty value. */
  has(name: string): boolean {
    return this.#values.has(name)
  }

  /**
   * Returns the value that one of the synonyms has, or ''.
   * @throws Refused INVALID_CONFIG when they differ
   */
  get(...synonyms: string[]): string {
    for (const name of synonyms) this.#read.add(name)
    const first = this.nameOf(...synonyms)
    const value = this.#values.get(first) ?? ''
    const other = synonyms.find((name) => (this.#values.get(name) || value) !== value)
    if (other !== undefined) throw invalidSetting(first, `and '${other}' have different values: remove one`)
    return value
  }

  /** The synonym that has a value, for messages. */
  nameOf(...synonyms: string[]): string {
    return synonyms.find((name) => this.#values.get(name)) ?? synonyms[0] ?? ''
  }

  /** @throws Refused INVALID_CONFIG unless the setting is absent or matches `accepted` */
  refuseUnless(name: string, accepted: RegExp | null, problem: string): void {
    const value = this.get(name)
    if (value !== '' && accepted?.test(value) !== true) throw invalidSetting(name, problem)
  }

  /**
   * Returns the names of the settings that nothing has read.
   * @throws Refused INVALID_CONFIG for a misspelled security setting
   */
  unused(): string[] {
    const names = [...this.#values.keys()].filter((name) => !this.#read.has(name))
    for (const name of names) {
      // Tolerate valid names, also those of brokers: files are often shared with them, and Java's client ignores those.
      if (securityNames.includes(name) || securityFamilies.test(name) || isSettingName(name)) continue
      const similar = mostSimilar(name, securityNames)
      if (similar !== null) throw invalidSetting(name, `is unknown; did you mean '${similar}'?`)
    }
    return names
  }
}
