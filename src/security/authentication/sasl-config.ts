/** Reads and checks the SASL settings of a listener. No message quotes a JAAS configuration. */
import { Refused } from '../../base/errors.ts'
import { httpListenerName } from '../../config/http-listener.ts'
import { jaasFilePath, type LoginModule, parseJaasConfig, parseJaasFile } from '../../config/jaas.ts'
import type { ListenerSettings, Settings } from '../../config/settings.ts'
import type { SettingName } from '../../config/table.ts'
import { invalidSetting, listItems } from '../../config/values.ts'
import { readTextFile } from '../../io/secret-file.ts'
import type { Disk } from '../../io/world.ts'
import { isScramMechanism, type ScramMechanism } from '../../protocol/scram.ts'

export interface TokenRules {
  /** The expected issuer; '' accepts any. */
  readonly issuer: string
  readonly audiences: readonly string[]
  readonly subjectClaim: string
  readonly clockSkewMs: number
}

export interface TokenConfig {
  /** null for tokens without a signature. `setting` is the name under which the URL was set. */
  readonly keySet: { readonly url: URL; readonly setting: string; readonly refreshMs: number } | null
  readonly rules: TokenRules
}

export type MechanismConfig =
  | { readonly name: 'PLAIN'; readonly passwords: ReadonlyMap<string, string> }
  | { readonly name: ScramMechanism }
  | { readonly name: 'OAUTHBEARER'; readonly tokens: TokenConfig }

const supported = 'PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 and OAUTHBEARER'
const jaasFileSetting = 'java.security.auth.login.config'
const handlerSetting = 'sasl.server.callback.handler.class'
const keySetSetting = 'sasl.oauthbearer.jwks.endpoint.url'

/** The prefix of Kafka's class names, which this file writes without it. */
const kafkaPackage = 'org.apache.kafka.common.security.'
const unsecuredHandler = 'oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler'
const oauthHandlers = [
  'oauthbearer.OAuthBearerValidatorCallbackHandler',
  'oauthbearer.secured.OAuthBearerValidatorCallbackHandler',
  unsecuredHandler,
]

/** Returns the enabled mechanisms; at least one. @throws Refused INVALID_CONFIG */
export function mechanismConfigs(settings: Settings, disk: Disk, listener: string): MechanismConfig[] {
  const own = settings.ofListener(listener)
  const setting = own.nameOf('sasl.enabled.mechanisms')
  const names = new Set(listItems(own.get('sasl.enabled.mechanisms').toUpperCase()))
  if (names.size === 0)
    throw invalidSetting(
      setting,
      `is empty, but the listener ${listener} uses SASL: choose from ${supported}`,
    )
  checkClass(own, 'principal.builder.class', ['authenticator.DefaultKafkaPrincipalBuilder'])
  if (settings.get('delegation.token.secret.key') !== '')
    throw invalidSetting(
      'delegation.token.secret.key',
      'enables delegation tokens, which are not supported: remove it, and use SCRAM users or OAUTHBEARER',
    )
  return [...names].map((name): MechanismConfig => {
    const view = settings.ofListener(listener, name)
    const optionsOf = (module: string) =>
      loginOptions({ settings, disk, listener, view }, kafkaPackage + module)
    if (name === 'PLAIN') {
      checkClass(view, handlerSetting, ['plain.internals.PlainServerCallbackHandler'])
      return { name, passwords: plainPasswords(optionsOf('plain.PlainLoginModule'), listener) }
    }
    if (isScramMechanism(name)) {
      checkClass(view, handlerSetting, ['scram.internals.ScramServerCallbackHandler'])
      // SCRAM needs no options. This call only rejects a different login module.
      optionsOf('scram.ScramLoginModule')
      return { name }
    }
    if (name === 'OAUTHBEARER')
      return { name, tokens: tokenConfig(view, optionsOf('oauthbearer.OAuthBearerLoginModule'), listener) }
    const what = name === 'GSSAPI' ? 'GSSAPI (Kerberos)' : `'${name}'`
    throw invalidSetting(setting, `names ${what}, which is not supported: choose from ${supported}`)
  })
}

function checkClass(view: ListenerSettings, setting: SettingName, accepted: readonly string[]): void {
  const name = String(view.get(setting))
  if (name === '' || accepted.some((known) => name === kafkaPackage + known)) return
  throw invalidSetting(
    view.nameOf(setting),
    `names ${name}, but Java classes cannot be loaded: remove the setting to get the behavior of ${kafkaPackage}${accepted[0]}`,
  )
}

interface JaasSources {
  readonly settings: Settings
  readonly disk: Disk
  readonly listener: string
  readonly view: ListenerSettings
}

/**
 * The options of a login module: from the mechanism's own setting, else from the JAAS file, as in Kafka. A setting
 * without a mechanism's name, which Kafka ignores, comes last.
 */
function loginOptions({ settings, disk, listener, view }: JaasSources, module: string): Map<string, string> {
  const setting = view.nameOf('sasl.jaas.config')
  const text = view.get('sasl.jaas.config')
  const path = jaasFilePath(settings.get(jaasFileSetting))
  const isForMechanism = setting !== settings.ofListener(listener).nameOf('sasl.jaas.config')
  const inline = () => parsing(setting, 'is not valid JAAS', () => parseJaasConfig(text))
  let modules: readonly LoginModule[] = []
  if (text !== '' && (isForMechanism || !yieldsToFile(settings, listener))) {
    modules = inline()
    if (isForMechanism && modules.some(({ name }) => name !== module))
      throw invalidSetting(
        setting,
        `must name the login module ${module}: other Java classes cannot be loaded`,
      )
  } else if (path !== '') {
    const section = serverSection(disk, path, listener)
    // The general setting is no fallback: it may be meant for a client, or hold passwords that the file has replaced.
    const hasFallback = text !== '' && setting !== 'sasl.jaas.config'
    if (section === undefined && !hasFallback)
      throw invalidSetting(
        jaasFileSetting,
        `names ${path}, which has no section KafkaServer or ${sectionNameOf(listener)}`,
      )
    modules = section ?? []
    if (hasFallback && text.includes(module) && !modules.some(({ name }) => name === module))
      modules = inline()
  }
  // Of several modules with the same option, Kafka takes the first.
  return new Map(
    modules
      .filter(({ name }) => name === module)
      .reverse()
      .flatMap(({ options }) => [...options]),
  )
}

/** Whether the JAAS file overrides a `sasl.jaas.config` without a mechanism, as in Kafka. HTTP's own is exempt. */
function yieldsToFile(settings: Settings, listener: string): boolean {
  const isGeneral = settings.ofListener(listener).nameOf('sasl.jaas.config') === 'sasl.jaas.config'
  return settings.get(jaasFileSetting) !== '' && (isGeneral || listener !== httpListenerName)
}

export function jaasWarnings(settings: Settings, listener: string): string[] {
  const setting = settings.ofListener(listener).nameOf('sasl.jaas.config')
  if (setting === 'sasl.jaas.config' || !yieldsToFile(settings, listener)) return []
  const scoped = `listener.name.${listener.toLowerCase()}.MECHANISM.sasl.jaas.config`
  return [
    `${setting} has no effect on the login modules that the JAAS file has, as in Kafka: to override the file, set ${scoped}`,
  ]
}

function serverSection(disk: Disk, path: string, listener: string): readonly LoginModule[] | undefined {
  const text = readTextFile(disk, path, jaasFileSetting)
  const sections = parsing(jaasFileSetting, `names ${path}, which is not valid JAAS`, () =>
    parseJaasFile(text),
  )
  return sections.get(sectionNameOf(listener)) ?? sections.get('KafkaServer')
}

const sectionNameOf = (listener: string): string => `${listener.toLowerCase()}.KafkaServer`

function parsing<Result>(setting: string, problem: string, parse: () => Result): Result {
  try {
    return parse()
  } catch (error) {
    throw error instanceof Refused ? invalidSetting(setting, `${problem}: ${error.detail}`) : error
  }
}

function plainPasswords(options: ReadonlyMap<string, string>, listener: string): Map<string, string> {
  const users = [...options].filter(([name]) => name.startsWith('user_'))
  if (users.length > 0)
    return new Map(users.map(([name, password]) => [name.slice('user_'.length), password]))
  throw invalidSetting(
    `listener.name.${listener.toLowerCase()}.plain.sasl.jaas.config`,
    `must list the users of PLAIN, as in ${kafkaPackage}plain.PlainLoginModule required user_NAME="PASSWORD"; ` +
      `or name a JAAS file that does in ${jaasFileSetting}`,
  )
}

function tokenConfig(
  view: ListenerSettings,
  options: ReadonlyMap<string, string>,
  listener: string,
): TokenConfig {
  checkClass(view, handlerSetting, oauthHandlers)
  checkClass(view, 'sasl.oauthbearer.jwt.validator.class', [
    'oauthbearer.DefaultJwtValidator',
    'oauthbearer.BrokerJwtValidator',
  ])
  const handler = view.get(handlerSetting)
  const setting = view.nameOf(keySetSetting)
  const url = view.get(keySetSetting)
  const hasUnsecuredOption = [...options.keys()].some((name) => name.startsWith('unsecured'))
  if (handler === kafkaPackage + unsecuredHandler || (handler === '' && url === '' && hasUnsecuredOption))
    return { keySet: null, rules: unsecuredRules(view, options) }
  if (url === '')
    throw invalidSetting(
      setting,
      `is empty, but the listener ${listener} has OAUTHBEARER enabled: set it to the key set of your identity provider`,
    )
  const issuer = view.get('sasl.oauthbearer.expected.issuer')
  // Some providers sign the tokens of all their tenants with the same keys. Apache Kafka 4.4 has this rule too.
  if (issuer === '' && !view.get('sasl.oauthbearer.allow.unverified.issuer'))
    throw invalidSetting(
      view.nameOf('sasl.oauthbearer.expected.issuer'),
      `is empty, so the listener ${listener} would accept the tokens of every issuer that uses the same keys: ` +
        "set it to the 'iss' claim of your tokens, or set sasl.oauthbearer.allow.unverified.issuer=true",
    )
  return {
    keySet: {
      url: keySetUrl(setting, url),
      setting,
      refreshMs: view.get('sasl.oauthbearer.jwks.endpoint.refresh.ms'),
    },
    rules: {
      issuer,
      audiences: listItems(view.get('sasl.oauthbearer.expected.audience')),
      subjectClaim: view.get('sasl.oauthbearer.sub.claim.name'),
      clockSkewMs: view.get('sasl.oauthbearer.clock.skew.seconds') * 1000,
    },
  }
}

function unsecuredRules(view: ListenerSettings, options: ReadonlyMap<string, string>): TokenRules {
  const setting = view.nameOf('sasl.jaas.config')
  const skew = options.get('unsecuredValidatorAllowableClockSkewMs') ?? '0'
  if (!/^\d{1,9}$/.test(skew))
    throw invalidSetting(setting, 'must have a whole number in unsecuredValidatorAllowableClockSkewMs')
  if (options.has('unsecuredValidatorRequiredScope'))
    throw invalidSetting(setting, 'has unsecuredValidatorRequiredScope, which is not supported: remove it')
  const subjectClaim = options.get('unsecuredValidatorPrincipalClaimName') ?? 'sub'
  return { issuer: '', audiences: [], subjectClaim, clockSkewMs: Number(skew) }
}

function keySetUrl(setting: string, text: string): URL {
  const url = URL.canParse(text) ? new URL(text) : null
  const isLocalFile = url?.protocol === 'file:' && url.host === '' && /^file:\//i.test(text)
  if (url === null || !(isLocalFile || /^https?:$/.test(url.protocol)))
    throw invalidSetting(setting, 'must be a URL that starts with https://, http:// or file:///')
  // Reject credentials in the URL, because DescribeConfigs shows it.
  if (url.username !== '' || url.password !== '')
    throw invalidSetting(setting, 'must not contain a user or a password')
  return url
}

/** What an operator should know about a configuration that works but is weak, in full sentences. */
export function tokenWarnings({ keySet, rules }: TokenConfig, listener: string): string[] {
  if (keySet === null)
    return [
      `the listener ${listener} accepts tokens without a signature, so every client can act as every user: outside development, set ${keySetSetting} instead`,
    ]
  const { protocol, hostname } = keySet.url
  const warnings: string[] = []
  if (protocol === 'http:' && !/^(localhost|127(\.\d+){3}|\[::1\])$/.test(hostname))
    warnings.push(
      `the listener ${listener} loads the keys for tokens without TLS, so anyone on the network path can replace them: use an https: URL in ${keySet.setting}`,
    )
  if (rules.issuer === '')
    warnings.push(
      `the listener ${listener} accepts tokens of every issuer that uses the same keys: set sasl.oauthbearer.expected.issuer`,
    )
  if (rules.audiences.length === 0)
    warnings.push(
      `the listener ${listener} rejects all tokens with an 'aud' claim, and accepts those without: set sasl.oauthbearer.expected.audience`,
    )
  return warnings
}
