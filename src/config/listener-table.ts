/** The settings of listeners, part of table.ts. listeners.ts interprets them. */
import { boolean, row, text } from './row.ts'

export const securityProtocols = ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL'] as const

const rolloutModes = { oneOf: ['allow', 'prefer', 'require'] } as const

export const listenerTable = {
  listeners: text(
    '',
    "The addresses on which the broker listens, as NAME://HOST:PORT, separated by commas. An empty host stands for all interfaces. So does 0.0.0.0, for IPv4 and IPv6; both are advertised as the machine's host name. Port 0 picks a free port. The names HTTP and REGISTRY are reserved.",
  ),
  'advertised.listeners': text(
    '',
    'The address that each listener advertises to clients, as NAME://HOST:PORT, where it differs from the one in listeners. 0.0.0.0, :: and hosts with characters that no name has, such as an unsubstituted variable, are rejected.',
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
  'java.net.preferIPv4Stack': boolean(
    false,
    'Whether listeners on all interfaces accept only IPv4, and not IPv6 too. Kafka takes it as a system property. --host 0.0.0.0 also leaves out IPv6.',
  ),
  'lograft.peer.principals': text(
    '',
    "The principals whose certificates are those of brokers, separated by semicolons; by default super.users. The subject of this broker's own certificate always counts.",
    {
      format: {
        pattern: /^(?!.*,\s*User:)\s*(User:[^;]+)?(;\s*(User:[^;]+)?)*$/,
        description: 'principals separated by semicolons, such as User:CN=one;User:CN=two',
      },
    },
  ),
  'lograft.peer.tls.mode': text(
    'require',
    'Turns TLS between brokers on in three rolling restarts. allow: accept TLS, connect without it; prefer: connect with it, accept both; require.',
    rolloutModes,
  ),
  'lograft.peer.secret.mode': text(
    'require',
    'Turns lograft.peer.secret.file on in three rolling restarts. allow: accept the secret, do not prove it; prefer: prove it, accept brokers without it; require.',
    rolloutModes,
  ),
  'lograft.peer.allow.anonymous': boolean(
    false,
    'Whether the port for other brokers may open off loopback without a secret or certificates. Anyone who reaches it can then join, so set this only when a firewall protects that port.',
  ),
} as const
