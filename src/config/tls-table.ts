/** The settings of TLS, part of table.ts. src/security/tls interprets them. Each may be set for a single listener. */
import { row, secretText, text } from './row.ts'

const per = { per: 'listener' } as const
/** Booleans are declared as text, because `TlsProperties` returns only text. */
const trueOrFalse = { ...per, format: { pattern: /^(true|false)$/i, description: 'true or false' } } as const
const storeTypes =
  'JKS, PKCS12 or PEM. The content of the file decides, so a PKCS12 file may be declared as JKS.'

export const tlsTable = {
  'ssl.keystore.location': text(
    '',
    "The file with the private key and the certificate chain of this broker. It is reloaded when it changes. It may be PEM, PKCS12 with current or legacy ciphers, JKS, or JCEKS without secret keys. A PEM file holds the key and the certificates in any order. Of several keys, the first that is not an authority's is used. A DSA key is reported as an error, because Node has no cipher suite for it. Reloading JCEKS or legacy PKCS12 can pause the broker for a second.",
    per,
  ),
  'ssl.keystore.type': text('JKS', `The format of the keystore: ${storeTypes}`, per),
  'ssl.keystore.password': secretText('The password of a JKS or PKCS12 keystore.', per),
  'ssl.key.password': secretText('The password of the private key, if it is not that of the keystore.', per),
  'ssl.keystore.key': secretText('The private key in PEM format, in place of a keystore.', per),
  'ssl.keystore.certificate.chain': secretText(
    'The certificate chain of ssl.keystore.key, in PEM format.',
    per,
  ),
  'ssl.truststore.location': text(
    '',
    "The file with the certificate authorities that sign the certificates of clients and other brokers. It is reloaded when it changes. As in Java, the trust settings of OpenSSL's TRUSTED CERTIFICATE are not read.",
    per,
  ),
  'ssl.truststore.type': text('JKS', `The format of the truststore: ${storeTypes}`, per),
  'ssl.truststore.password': secretText('The password of a JKS or PKCS12 truststore.', per),
  'ssl.truststore.certificates': secretText(
    'The trusted certificates in PEM format, in place of a truststore.',
    per,
  ),
  'ssl.client.auth': text(
    'none',
    'Whether clients must present a certificate: required, requested or none. A SASL_SSL listener needs its own listener.name.NAME.ssl.client.auth. With requested, a client may present none, but not an invalid one. Both need a truststore.',
    {
      ...per,
      format: { pattern: /^(required|requested|none)$/i, description: 'required, requested or none' },
    },
  ),
  'ssl.principal.mapping.rules': text(
    'DEFAULT',
    'How the subject of a client certificate becomes a principal: RULE:PATTERN/REPLACEMENT/[L|U] or DEFAULT, separated by commas. The first match applies. A pattern must match the whole subject, and a client that no rule matches is disconnected. Patterns are JavaScript regular expressions and may begin with (?i); constructs that only Java has are rejected.',
    per,
  ),
  'ssl.enabled.protocols': row(
    'list',
    'TLSv1.2,TLSv1.3',
    'The versions of TLS that are accepted. Versions before 1.2 stay disabled, as in Java.',
    per,
  ),
  'ssl.cipher.suites': row(
    'list',
    '',
    "The cipher suites that are accepted, under their names in Java, the preferred one first. Empty for Node's defaults. Suites that OpenSSL lacks are skipped, and a version of TLS without a suite in the list is disabled.",
    per,
  ),
  'ssl.endpoint.identification.algorithm': text(
    'https',
    "Whether another broker's certificate must be valid for its host name: https, or empty for no check.",
    per,
  ),
  'ssl.allow.dn.changes': text(
    'true',
    "Whether a certificate that is reloaded may have a different subject. Kafka's default is false.",
    trueOrFalse,
  ),
  'ssl.allow.san.changes': text(
    'true',
    "Whether a certificate that is reloaded may lack subject alternative names of the previous one. Kafka's default is false.",
    trueOrFalse,
  ),
  'ssl.engine.factory.class': text(
    '',
    "A Java class cannot be loaded: only Kafka's default is accepted.",
    per,
  ),
  'principal.builder.class': text(
    '',
    "A Java class cannot be loaded: only Kafka's default is accepted.",
    per,
  ),
} as const

export type TlsSettingName = keyof typeof tlsTable

/** The `ssl.*` settings of one listener, or of a client. `Settings.ofListener` returns such a view. */
export interface TlsProperties {
  /** '' where the setting has no value. */
  get(name: TlsSettingName): string
  /** The name under which the value was set, for messages. */
  nameOf(name: TlsSettingName): string
}
