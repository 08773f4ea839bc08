/** The settings of listeners, part of table.ts. listeners.ts interprets them. */
import { row, text } from './row.ts'

export const securityProtocols = ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL'] as const

export const listenerTable = {
  listeners: text(
    '',
    'The addresses on which the broker listens, as NAME://HOST:PORT, separated by commas. An empty host stands for all interfaces.',
  ),
  'advertised.listeners': text(
    '',
    'The address that the clients of each listener are told, as NAME://HOST:PORT, where it differs from the one in listeners.',
  ),
  'listener.security.protocol.map': text(
    securityProtocols.map((protocol) => `${protocol}:${protocol}`).join(','),
    'The security protocol of each listener, as NAME:PROTOCOL, separated by commas.',
  ),
  'controller.listener.names': row(
    'list',
    '',
    'The listeners that are not opened for clients. The first one configures the port for other brokers.',
  ),
  'inter.broker.listener.name': text(
    '',
    'The listener whose security settings apply to the port for other brokers, if it is more secure than the controller listener.',
  ),
  'security.inter.broker.protocol': text(
    '',
    'As inter.broker.listener.name, for a listener that is named after its protocol.',
    { oneOf: ['', ...securityProtocols] },
  ),
} as const
