/** Files with which Kafka's tools or kcat connect. */
import { writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import t from 'tap'
import { Client, type OAuthBearerOptions, type TlsOptions } from '../../../../client/client.ts'
import { readCommandConfig } from '../../../../src/tools/cli/command-config/command-config.ts'
import {
  kafkaSecurity,
  plainModule,
  saslSettings,
  unsecuredModule,
} from '../../../security/authentication/fixture.ts'
import { start, temporaryDirectory } from '../../../security/tls/fixture.ts'
import { CertificateAuthority } from '../../../support/certificates.ts'
import { whole } from '../../../support/whole.ts'
import { propertiesText } from './properties-text.ts'

const directory = temporaryDirectory()
const authority = new CertificateAuthority()
const alice = authority.issue({ subject: 'CN=alice' })
const files = alice.save(directory, 'alice')

function saved(name: string, content: string | Buffer): string {
  writeFileSync(join(directory, name), content)
  return join(directory, name)
}
const read = (...lines: string[]) =>
  readCommandConfig(saved('client.properties', propertiesText(lines, directory)))
const tlsOf = (...lines: string[]) => read('security.protocol=SSL', ...lines).options.tls as TlsOptions
const plain = ['security.protocol=SASL_PLAINTEXT', 'sasl.mechanism=PLAIN']

t.test('lines that Java accepts cause at most a warning', async (t) => {
  const lines = [
    'ssl.endpoint.identification.algorithm',
    'ssl.protocol=SSL',
    'ssl.protocol=TLSv1.1',
    'sasl.enabled.mechanisms=PLAIN',
    'sasl.mechanism.inter.broker.protocol=PLAIN',
    'security.inter.broker.protocol=SSL',
    'ssl.principal.mapping.rules=DEFAULT',
    'ssl.enable=true',
    'client.dns.lookup=resolve_canonical_bootstrap_servers_only',
    'metadata.max.age.ms=9223372036854775807',
    'request.timeout.ms=+30000',
    'retry.backoff.ms=0',
    'ssl.cipher.suites=TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,TLS_ECDH_RSA_WITH_AES_256_GCM_SHA384',
    `sasl.login.class=${kafkaSecurity}.authenticator.DefaultLogin`,
    `sasl.client.callback.handler.class=${kafkaSecurity}.authenticator.SaslClientCallbackHandler`,
    'EOF',
  ]
  const base = ['security.protocol=SASL_SSL', 'sasl.mechanism=PLAIN', 'sasl.username=a', 'sasl.password=b']
  for (const line of lines) {
    const opened = async () =>
      new Client({ bootstrap: '127.0.0.1:1', ...read(...base, line).options }).close()
    await t.resolves(opened, line)
  }
  t.ok(tlsOf('ssl.endpoint.identification.algorithm').checkServerIdentity)
})

t.test('a file in ISO-8859-1, the encoding of Java, is refused', async (t) => {
  const text = [...plain, `sasl.jaas.config=${plainModule} required username=a password="sésame";`].join('\n')
  t.throws(
    () => readCommandConfig(saved('latin1.properties', Buffer.from(text, 'latin1'))),
    /not valid UTF-8/,
  )
})

t.test("librdkafka's key and certificate may be one file, and its ciphers are OpenSSL's", async (t) => {
  const both = saved('both.pem', alice.encryptedKey('secret') + alice.cert)
  const locations = [`ssl.key.location=${both}`, `ssl.certificate.location=${both}`]
  t.match(tlsOf(...locations, 'ssl.key.password=secret'), { key: alice.key, cert: alice.cert })
  for (const ciphers of ['ECDHE-RSA-AES256-GCM-SHA384:ECDHE-RSA-AES128-GCM-SHA256', 'HIGH:!aNULL'])
    t.match(tlsOf(`ssl.cipher.suites=${ciphers}`), { ciphers, maxVersion: 'TLSv1.3' })
  t.throws(() => tlsOf('ssl.cipher.suites=NOTHING'), /ssl.cipher.suites/)
  t.equal(tlsOf('enable.ssl.certificate.verification=0').rejectUnauthorized, false)
})

t.test('a file for both Java and librdkafka uses the stores of Java', async (t) => {
  const lines = [
    `ssl.truststore.location=${saved('ca.pem', authority.cert)}`,
    `ssl.ca.location=${files.cert}`,
  ]
  t.strictSame(tlsOf(...lines).ca, [authority.cert])
  t.match(read('security.protocol=SSL', ...lines).warnings, whole([/no effect.*ssl.ca.location/]))
})

t.test('the section KafkaClient of the JAAS file in KAFKA_OPTS', async (t) => {
  const section = (name: string, user: string) =>
    `${name} { ${plainModule} required username="${user}" password="secret"; };`
  const path = saved('jaas.conf', section('KafkaServer', 'broker') + section('KafkaClient', 'alice'))
  t.teardown(() => void delete process.env.KAFKA_OPTS)
  // KAFKA_OPTS is split at spaces, which the name of the directory may have.
  t.chdir(directory)
  process.env.KAFKA_OPTS = `-Xmx1g -Djava.security.auth.login.config=${basename(path)}`
  t.match(read(...plain).options.sasl, { username: 'alice', password: 'secret' })
  t.match(read(...plain, 'sasl.username=bob', 'sasl.password=b').options.sasl, { username: 'bob' })
  saved('jaas.conf', section('KafkaServer', 'broker'))
  t.throws(() => read(...plain), /KAFKA_OPTS.*no section KafkaClient/)
})

t.test("Kafka's unsecured login creates its own token", async (t) => {
  const { broker } = await start(t, saslSettings)
  const { options } = read(
    'security.protocol=SASL_PLAINTEXT',
    'sasl.mechanism=OAUTHBEARER',
    `sasl.jaas.config=${unsecuredModule}`,
  )
  t.equal((options.sasl as OAuthBearerOptions).mechanism, 'OAUTHBEARER')
  const client = new Client({ ...options, bootstrap: broker.bootstrap })
  t.teardown(() => client.close())
  t.strictSame(await client.admin().listTopics(), [])
})
