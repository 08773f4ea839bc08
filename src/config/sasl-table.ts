/**
 * The settings of SASL, part of table.ts. src/security/authentication checks them together, and only for listeners that
 * use SASL: a file that was written for Kafka may name GSSAPI for a listener that this broker does not open.
 */
import { boolean, int, long, row, secretText, text } from './row.ts'

const perListener = { per: 'listener' } as const
const perMechanism = { per: 'mechanism' } as const

export const saslTable = {
  'sasl.enabled.mechanisms': row(
    'list',
    '',
    'The mechanisms of listeners that use SASL: PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER.',
    perListener,
  ),
  'sasl.jaas.config': secretText(
    'The login module of a mechanism, in JAAS syntax. For PLAIN it lists the users, as user_NAME="PASSWORD". Quotes, escapes and comments are Java\'s, so a backslash in a password is written four times in a properties file. The options username and password have no effect, because brokers do not use SASL with each other.',
    perMechanism,
  ),
  'java.security.auth.login.config': text(
    '',
    'A JAAS file with a KafkaServer section, for mechanisms without sasl.jaas.config. Kafka takes it as a system property. A placeholder for a system property in the file is rejected.',
  ),
  'sasl.server.callback.handler.class': text(
    '',
    "One of Kafka's own handlers for the mechanism. Other Java classes cannot be loaded, and are rejected.",
    perMechanism,
  ),
  'sasl.server.max.receive.size': int(
    524_288,
    'The largest request that is accepted before a client has authenticated, in bytes.',
    { negative: 2 ** 31 - 1, ...perListener },
  ),
  'connection.failed.authentication.delay.ms': int(
    100,
    'How long the response to a failed authentication is delayed, in ms.',
    { min: 0, ...perListener },
  ),
  'connections.max.reauth.ms': long(
    0,
    'How long a SASL session lasts before the client has to authenticate again, in ms; 0 for no limit. A session also ends when its token expires. Clients with KIP-368 authenticate again on the same connection, as the same user with the same mechanism; any other request after the end closes it. A re-authentication within a second of the previous one, or within half of this time if that is less, gets ILLEGAL_SASL_STATE.',
    { negative: 0, ...perMechanism },
  ),
  'sasl.oauthbearer.jwks.endpoint.url': text(
    '',
    'The public keys that sign OAUTHBEARER tokens: the https:, http: or file: URL of a JSON Web Key Set. A file must be valid at startup. A URL is loaded in the background, within 5 s and without redirects or a proxy; until that succeeds, connections are closed and clients retry. The set may have 1 MiB. For a private certificate authority, set NODE_EXTRA_CA_CERTS.',
    perMechanism,
  ),
  'sasl.oauthbearer.jwks.endpoint.refresh.ms': long(
    3_600_000,
    'How long the keys are used before they are loaded again, in ms. A token with an unknown key loads them earlier. That happens at most once in 10 s, or once a second for a file.',
    { negative: 0, ...perMechanism },
  ),
  'sasl.oauthbearer.expected.issuer': text(
    '',
    "The 'iss' claim that a token must have. Required with a key set.",
    perMechanism,
  ),
  'sasl.oauthbearer.allow.unverified.issuer': boolean(
    false,
    'Whether sasl.oauthbearer.expected.issuer may be empty. Every issuer that signs with the same keys, such as another tenant of the provider, can then name any user.',
    perMechanism,
  ),
  'sasl.oauthbearer.expected.audience': row(
    'list',
    '',
    "The audiences of which the 'aud' claim of a token must name one. Without them, a token must have no such claim.",
    perMechanism,
  ),
  'sasl.oauthbearer.sub.claim.name': text('sub', 'The claim that names the user.', perMechanism),
  'sasl.oauthbearer.clock.skew.seconds': int(
    30,
    'By how much the clocks of the broker and the issuer of tokens may differ, in seconds.',
    { negative: 0, ...perMechanism },
  ),
  'sasl.oauthbearer.jwt.validator.class': text(
    '',
    "Kafka's DefaultJwtValidator or BrokerJwtValidator. Other Java classes cannot be loaded, and are rejected.",
    perMechanism,
  ),
  'principal.builder.class': text(
    '',
    "Kafka's DefaultKafkaPrincipalBuilder. Other Java classes cannot be loaded, and are rejected.",
    perListener,
  ),
  'delegation.token.secret.key': secretText(
    'Rejected where SASL is used, because delegation tokens are not supported.',
  ),
  'lograft.scram.initial.users': secretText(
    'The first SCRAM users of a cluster, as SCRAM-SHA-256=[name=admin,password=PASSWORD], separated by commas. It has no effect ' +
      'once the cluster has had a SCRAM user. This is the notation of kafka-storage format --add-scram: put a value with a comma or ' +
      'a bracket in double quotes; iterations is 4096 by default; salt and saltedpassword, in base64, may replace password.',
  ),
  'lograft.scram.reset.users': secretText(
    'SCRAM credentials that the broker sets at every start, in the notation of lograft.scram.initial.users. Set it for one start ' +
      'when all passwords are lost. It needs a majority of the controllers, and changes no other credentials.',
  ),
} as const
