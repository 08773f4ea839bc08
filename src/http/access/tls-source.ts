/** Decides whether HTTP uses TLS, and with the settings of which listener. */
import { clientAuthOf } from '../../config/exposure.ts'
import { type Listener, primaryOf, usesSasl, usesTls } from '../../config/listeners.ts'
import type { Settings } from '../../config/settings.ts'
import { invalidSetting } from '../../config/values.ts'
import type { ClientAuth } from '../../io/node-tls.ts'

export interface TlsSource {
  /** Its `ssl.*` settings apply. */
  readonly listener: string
  readonly clientAuth: ClientAuth
  /** False where Kafka clients need SASL in addition to their certificate. */
  readonly certificateIsCredential: boolean
}

const clientAuthSetting = 'listener.name.http.ssl.client.auth'

/** Returns null for HTTP without TLS. @throws Refused INVALID_CONFIG */
export function tlsSourceOf(settings: Settings, listeners: readonly Listener[]): TlsSource | null {
  const ownNames = settings.scopedNames
    .map(({ name }) => name)
    .filter((name) => name.startsWith('listener.name.http.ssl.'))
  const hasOwnClientAuth = ownNames.includes(clientAuthSetting)
  const hasOwnStores = ownNames.some((name) => name !== clientAuthSetting)
  const ownClientAuth = settings.ofListener('HTTP').get('ssl.client.auth').toLowerCase() as ClientAuth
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
  const followed = [primary, ...listeners].find(usesTls)
  const listener = hasOwnStores || followed === undefined ? 'HTTP' : followed.name
  if (hasOwnClientAuth || followed === undefined)
    return { listener, clientAuth: ownClientAuth, certificateIsCredential: true }
  return {
    listener,
    clientAuth: clientAuthOf(settings, followed),
    certificateIsCredential: !usesSasl(followed),
  }
}
