/**
 * The TLS settings and users that HTTP inherits from the Kafka listeners. It admits nobody whom they would not admit.
 */
import { canonicalAddress } from '../base/ip-address.ts'
import { clientAuthOf, isLocal } from './exposure.ts'
import { type Listener, primaryOf, usesSasl, usesTls } from './listeners.ts'
import type { Settings } from './settings.ts'
import type { TlsProperties, TlsSettingName } from './tls-table.ts'
import { invalidSetting } from './values.ts'

/** The name under which HTTP has settings and metrics of its own. */
export const httpListenerName = 'HTTP'

export interface HttpTls {
  /** The listener under whose name the certificates are reported and renewed. */
  readonly listener: string
  readonly properties: TlsProperties
  readonly clientAuth: ReturnType<typeof clientAuthOf>
  /** False where Kafka clients need SASL in addition to their certificate, or cannot use it from everywhere. */
  readonly certificateIsCredential: boolean
}

const ownPrefix = 'listener.name.http.'
const clientAuthSetting = `${ownPrefix}ssl.client.auth`
/**
 * The groups of settings that decide who a client is. Each is inherited as a whole, so that a file keeps its password.
 */
const trustGroups = ['ssl.truststore.', 'ssl.principal.mapping.rules']

/** Returns null for HTTP without TLS. @throws Refused INVALID_CONFIG */
export function httpTlsOf(settings: Settings, listeners: readonly Listener[]): HttpTls | null {
  const ownNames = settings.scopedNames
    .map(({ name }) => name)
    .filter((name) => name.startsWith(`${ownPrefix}ssl.`))
  const hasOwnClientAuth = ownNames.includes(clientAuthSetting)
  const hasOwnStores = ownNames.some((name) => name !== clientAuthSetting)
  const own = settings.ofListener(httpListenerName)
  const ownClientAuth = own.get('ssl.client.auth').toLowerCase() as HttpTls['clientAuth']
  const asksForCertificates = hasOwnClientAuth && ownClientAuth !== 'none'
  const mode = settings.get('lograft.http.tls').toLowerCase()
  if (mode === 'false') {
    if (asksForCertificates)
      throw invalidSetting(clientAuthSetting, 'needs TLS: remove it, or lograft.http.tls=false')
    return null
  }
  // HTTP has the host of the primary listener, so the same machines reach both.
  const primary = primaryOf(listeners)
  if (mode === 'auto' && !usesTls(primary) && !hasOwnStores && !asksForCertificates) return null
  const followed = followedListener(listeners)
  if (followed === undefined)
    return {
      listener: httpListenerName,
      properties: own,
      clientAuth: ownClientAuth,
      certificateIsCredential: true,
    }
  const inherited = trustGroups.filter(
    (group) => !ownNames.some((name) => name.startsWith(ownPrefix + group)),
  )
  const isOwn = (name: TlsSettingName): boolean =>
    name === 'ssl.client.auth'
      ? hasOwnClientAuth
      : hasOwnStores && !inherited.some((group) => name.startsWith(group))
  const viewOf = (name: TlsSettingName): TlsProperties =>
    isOwn(name) ? own : settings.ofListener(followed.name)
  return {
    listener: hasOwnStores ? httpListenerName : followed.name,
    properties: { get: (name) => viewOf(name).get(name), nameOf: (name) => viewOf(name).nameOf(name) },
    clientAuth: hasOwnClientAuth ? ownClientAuth : clientAuthOf(settings, followed),
    certificateIsCredential:
      hasOwnClientAuth || (!usesSasl(followed) && isReachableFrom(primary.host, followed.host)),
  }
}

/** The SASL listeners whose users HTTP accepts. One that also requires a certificate counts only if HTTP follows it. */
export function httpUserListeners(settings: Settings, listeners: readonly Listener[]): Listener[] {
  const needsCertificate = (one: Listener) => usesTls(one) && clientAuthOf(settings, one) === 'required'
  const isFollowed = (one: Listener) =>
    one === primaryOf(listeners) ||
    (one === followedListener(listeners) && httpTlsOf(settings, listeners) !== null)
  const withheld = listenersNeedingHttps(settings, listeners)
  return listeners.filter(
    (one) => usesSasl(one) && !withheld.includes(one) && (!needsCertificate(one) || isFollowed(one)),
  )
}

/** The SASL_SSL listeners whose users HTTP turns away, because it has no TLS and no setting has asked for that. */
export function listenersNeedingHttps(settings: Settings, listeners: readonly Listener[]): Listener[] {
  const isChosen = settings.get('lograft.http.tls').toLowerCase() !== 'auto' || hasOwnHttpUsers(settings)
  if (isChosen || httpTlsOf(settings, listeners) !== null) return []
  return listeners.filter(({ protocol }) => protocol === 'SASL_SSL')
}

/** Whether HTTP has SASL mechanisms of its own, in place of the listeners'. */
export function hasOwnHttpUsers(settings: Settings): boolean {
  const setting = 'sasl.enabled.mechanisms'
  return settings.ofListener(httpListenerName).nameOf(setting) !== setting
}

/** Whether everybody who has reached this broker at `host` can also reach a port that listens on `listenerHost`. */
export function isReachableFrom(host: string, listenerHost: string): boolean {
  const [from, to] = [canonicalAddress(host) ?? host, canonicalAddress(listenerHost) ?? listenerHost]
  if (from === to || listenerHost === '' || listenerHost === '::') return true
  if (listenerHost === '0.0.0.0' && /^[\d.]+$/.test(from)) return true
  // Otherwise only a client on this machine qualifies, because it reaches all of the machine's interfaces.
  return isLocal({ host }) && !isLocal({ host: listenerHost })
}

const followedListener = (listeners: readonly Listener[]): Listener | undefined =>
  [primaryOf(listeners), ...listeners].find(usesTls)
