/** What a broker's ports expose to the network: warnings, and the combinations that it refuses to start with. */
import type { BrokerEvent, EventName } from '../base/event.ts'
import {
  type ClientListener,
  formatHostPort,
  formatListener,
  type HostPort,
  type Listener,
  usesSasl,
  usesTls,
} from './listeners.ts'
import { PeerPortUnsecured, type PeerSecurity } from './peer-security.ts'
import type { Settings } from './settings.ts'
import { invalidSetting } from './values.ts'

/** `lograft start` repeats these events after its ready line. */
export const openPortEvent = 'security.open'

const defaultBuilder = 'org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder'

export const isLocal = ({ host }: Pick<HostPort, 'host'>): boolean =>
  /^(localhost|::1|(::ffff:)?127(\.\d+){3})$/i.test(host)
const hasAuthorizer = (settings: Settings): boolean => settings.get('authorizer.class.name') !== ''

/** As in Kafka, the general ssl.client.auth does not apply to SASL_SSL. @source KIP-684 */
export function clientAuthOf(settings: Settings, listener: Listener): 'none' | 'requested' | 'required' {
  const own = settings.ofListener(listener.name)
  if (usesSasl(listener) && own.nameOf('ssl.client.auth') === 'ssl.client.auth') return 'none'
  return own.get('ssl.client.auth').toLowerCase() as 'none' | 'requested' | 'required'
}

/** Whether the listener serves clients without credentials. */
export function isOpen(settings: Settings, listener: Listener): boolean {
  return (
    listener.protocol === 'PLAINTEXT' ||
    (listener.protocol === 'SSL' && clientAuthOf(settings, listener) !== 'required')
  )
}

/** Returns the warnings about a listener. @throws Refused INVALID_CONFIG */
export function checkListener(settings: Settings, listener: ClientListener): BrokerEvent[] {
  const own = settings.ofListener(listener.name)
  const { name, protocol } = listener
  const usesPrincipals = protocol !== 'PLAINTEXT' || hasAuthorizer(settings)
  if (usesPrincipals && !['', defaultBuilder].includes(own.get('principal.builder.class'))) {
    const instead = 'remove it, and use ssl.principal.mapping.rules for certificates'
    throw invalidSetting(
      own.nameOf('principal.builder.class'),
      `names a Java class, which cannot be loaded: ${instead}`,
    )
  }
  const events: BrokerEvent[] = []
  const warn = (event: EventName<'warn'>, message: string) =>
    events.push({ level: 'warn', event, message, listener: name })
  const clientAuth = own.nameOf('ssl.client.auth')
  const isScoped = clientAuth !== 'ssl.client.auth'
  if (own.get('ssl.client.auth').toLowerCase() !== 'none') {
    const scoped = `listener.name.${name.toLowerCase()}.ssl.client.auth`
    if (protocol === 'SASL_SSL' && !isScoped)
      warn('config.ignored', `ssl.client.auth does not apply to the SASL_SSL listener ${name}: set ${scoped}`)
    else if (isScoped && !protocol.endsWith('SSL'))
      throw invalidSetting(
        clientAuth,
        `is for a listener without TLS: map ${name} to SSL or SASL_SSL, or remove it`,
      )
  }
  if (isLocal(listener)) return events
  const subject = `the listener ${formatListener(listener)}`
  if (isOpen(settings, listener)) {
    const rights = hasAuthorizer(settings)
      ? 'has the rights of User:ANONYMOUS'
      : 'can read, change and delete all data'
    const remedy =
      protocol === 'SSL'
        ? 'Set ssl.client.auth=required, or use SASL_SSL'
        : 'Use SSL or SASL_SSL, or listen on 127.0.0.1'
    warn(
      openPortEvent,
      `${subject} does not authenticate clients: anyone who reaches it ${rights}. ${remedy} (docs/security.md)`,
    )
  } else if (protocol === 'SASL_PLAINTEXT')
    warn(
      'security.unencrypted',
      `${subject} is not encrypted: records, PLAIN passwords and tokens can be read on the network. Use SASL_SSL`,
    )
  return events
}

/** The listener whose TLS settings a peer port off loopback inherits; undefined unless all listeners off loopback have TLS. */
export function fallbackTlsListener(address: HostPort, listeners: readonly Listener[]): Listener | undefined {
  const remote = listeners.filter((listener) => !isLocal(listener))
  return !isLocal(address) && remote.every(usesTls) ? remote[0] : undefined
}

/** Returns the warnings about the port for other brokers. @throws PeerPortUnsecured */
export function checkPeerPort(
  settings: Settings,
  address: HostPort,
  security: PeerSecurity,
  listeners: readonly Listener[],
): BrokerEvent[] {
  if (isLocal(address)) return []
  const subject = `the port for other brokers, ${formatHostPort(address)},`
  const warning = (event: EventName<'warn'>, message: string): BrokerEvent[] => [
    { level: 'warn', event, message },
  ]
  if (security.isAuthenticated) {
    if (security.tls?.mode === 'require' || !listeners.some(usesTls)) return []
    const remedy = `${security.tls === null ? 'Map the controller listener to SSL, with' : 'Set'} lograft.peer.tls.mode=require`
    return warning(
      'security.unencrypted',
      `${subject} does not require TLS: replicated records can be read and changed on the network. ${remedy}`,
    )
  }
  const fault = `${subject} does not authenticate: anyone who reaches it can read, change and delete all data`
  if (security.isRollingOut)
    return warning(
      openPortEvent,
      `${fault}, until lograft.peer.secret.mode or lograft.peer.tls.mode is require`,
    )
  const remedy = 'Set lograft.peer.secret.file on all brokers, or map the controller listener to SSL'
  if (settings.get('lograft.peer.allow.anonymous'))
    return warning(openPortEvent, `${fault}. ${remedy} (docs/security.md)`)
  throw new PeerPortUnsecured(
    `${fault}, whatever the listeners and ACLs allow. ${remedy}; for a running cluster, see lograft.peer.secret.mode. ` +
      'If only brokers can reach this port, set lograft.peer.allow.anonymous=true',
  )
}

/** Kafka makes a single node name itself as its controller, so an unsecured port without peers is closed, not refused. */
export function closedPortEvent(port: number, refusal: PeerPortUnsecured): BrokerEvent {
  const message = `no other broker can join this one, because port ${port} stays closed. Otherwise ${refusal.detail}`
  return { level: 'warn', event: 'security.peer.closed', message }
}
