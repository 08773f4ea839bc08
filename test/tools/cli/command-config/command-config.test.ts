import { X509Certificate } from 'node:crypto'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import t from 'tap'
import type { OAuthBearerOptions, TlsOptions, TokenProvider } from '../../../../client/client.ts'
import { readCommandConfig } from '../../../../src/tools/cli/command-config/command-config.ts'
import { ScriptedSasl } from '../../../client/security/scripted-sasl.ts'
import { CertificateAuthority } from '../../../support/certificates.ts'
import { newDirectory } from '../../../support/directory.ts'
import { whole } from '../../../support/whole.ts'
import { clientSecret, IdentityProvider } from '../../../wire/security/identity-provider.ts'
import { lograft } from '../executable.ts'
import { propertiesText } from './properties-text.ts'

const directory = newDirectory(t)
const file = join(directory, 'client.properties')
const alice = new CertificateAuthority().issue({ subject: 'CN=alice' })
const files = alice.save(directory, 'alice')

function read(...lines: string[]) {
  writeFileSync(file, propertiesText(lines, directory))
  return readCommandConfig(file)
}

const plain = ['security.protocol=SASL_PLAINTEXT', 'sasl.mechanism=PLAIN']
const jaas = (module: string, options: string) =>
  `sasl.jaas.config=org.apache.kafka.x.${module}LoginModule required ${options};`

t.test("a hosted cluster's file, however an editor saves it", async (t) => {
  const text = [
    '# Required connection configs',
    'bootstrap.servers = a.example.com:9092 ',
    'security.protocol=SASL_SSL\t',
    'sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \\',
    "    username='KEY' password='sé+s/a=me';",
    'sasl.mechanism=PLAIN',
    'client.dns.lookup=use_all_dns_ips',
    'request.timeout.ms=20s',
    'acks=all',
    'basic.auth.user.info=key:sesame',
  ].join('\r\n')
  for (const bytes of [
    Buffer.from(text),
    Buffer.from(`\ufeff${text}`),
    Buffer.from(`\ufeff${text}`, 'utf16le'),
  ]) {
    writeFileSync(file, bytes)
    const { registry, ...config } = readCommandConfig(file)
    t.ok(registry().auth)
    t.strictSame(config, {
      options: {
        bootstrap: 'a.example.com:9092',
        requestTimeoutMs: 20_000,
        tls: { minVersion: 'TLSv1.2', maxVersion: 'TLSv1.3' },
        sasl: { mechanism: 'PLAIN', username: 'KEY', password: 'sé+s/a=me' },
      },
      warnings: ["these settings have no effect on lograft's commands: acks"],
    })
  }
})

t.test("librdkafka's password has no escapes", async (t) => {
  const { options } = read(
    'security.protocol=sasl_plaintext',
    'sasl.mechanisms=SCRAM-SHA-256',
    'sasl.username=a\\b',
    'sasl.password=x#\\n\\',
    'client.id=c',
  )
  t.strictSame(options, {
    clientId: 'c',
    sasl: { mechanism: 'SCRAM-SHA-256', username: 'a\\b', password: 'x#\\n\\' },
  })
})

t.test('stores in every notation give the same keys', async (t) => {
  const inline = (pem: string) => pem.trim().replaceAll('\n', ' \\\n')
  writeFileSync(join(directory, 'encrypted.key'), alice.encryptedKey('sesame'))
  mkdirSync(join(directory, 'authorities'))
  writeFileSync(join(directory, 'authorities/1a2b3c4d.0'), alice.ca)
  const notations = [
    [
      `ssl.truststore.location=${files.trustStore}`,
      `ssl.truststore.password=${files.password}`,
      `ssl.keystore.location=${files.keyStore}`,
      `ssl.keystore.password=${files.password}`,
    ],
    [
      `ssl.truststore.certificates=${inline(alice.ca)}`,
      `ssl.keystore.key=${inline(alice.key)}`,
      `ssl.keystore.certificate.chain=${inline(alice.cert)}`,
    ],
    [
      `ssl.ca.location=${files.ca}`,
      `ssl.certificate.location=${files.cert}`,
      `ssl.key.location=${directory}/encrypted.key`,
      'ssl.key.password=sesame',
    ],
    [
      `ssl.ca.location=${directory}/authorities`,
      `ssl.certificate.pem=${inline(alice.cert)}`,
      `ssl.key.pem=${inline(alice.key)}`,
    ],
  ]
  for (const lines of notations) {
    const { options, warnings } = read('security.protocol=SSL', ...lines)
    const { key, cert, ca } = options.tls as TlsOptions
    t.strictSame(
      [key, new X509Certificate(String(cert)).subject, ca, warnings],
      [readFileSync(files.key, 'utf8'), 'CN=alice', [alice.ca], []],
    )
  }
})

t.test('verification is turned off only on request', async (t) => {
  const tlsOf = (line: string) => Object.keys(read('security.protocol=SSL', line).options.tls ?? {}).slice(2)
  t.strictSame(tlsOf('ssl.endpoint.identification.algorithm=HTTPS'), [])
  t.strictSame(tlsOf('ssl.endpoint.identification.algorithm='), ['checkServerIdentity'])
  t.strictSame(tlsOf('enable.ssl.certificate.verification=false'), ['rejectUnauthorized'])
  t.match(readCommandConfig(file).warnings, whole([/not verified/]))
})

t.test('OAuth client credentials in three notations, and a token in a file', async (t) => {
  const provider = new IdentityProvider()
  const oauth = ['security.protocol=SASL_PLAINTEXT', 'sasl.mechanism=OAUTHBEARER']
  const endpoint = `sasl.oauthbearer.token.endpoint.url=${await provider.listen(t)}`
  const tokenOf = async (...lines: string[]) => {
    const { options, warnings } = read(...oauth, ...lines)
    const { token, extensions } = options.sasl as OAuthBearerOptions
    return {
      granted: await (token as TokenProvider)({ signal: new AbortController().signal }),
      extensions,
      warnings,
    }
  }
  const prefixed = (...lines: string[]) => lines.map((line) => `sasl.oauthbearer.${line}`)
  for (const lines of [
    [jaas('OAuthBearer', `clientId="a" clientSecret="${clientSecret}" scope="x y" extension_pool="p=1"`)],
    [
      jaas('OAuthBearer', 'extension_pool="p=1"'),
      ...prefixed(
        'client.credentials.client.id=a',
        `client.credentials.client.secret=${clientSecret}`,
        'scope=x y',
      ),
    ],
    prefixed(
      'method=oidc',
      'client.id=a',
      `client.secret=${clientSecret}`,
      'scope=x y',
      'extensions=pool=p=1',
    ),
  ]) {
    const { granted, ...others } = await tokenOf(endpoint, ...lines)
    t.match(granted, { token: /^ey/ })
    t.strictSame(others, { extensions: { pool: 'p=1' }, warnings: [] })
    t.equal(provider.requests.pop(), 'grant_type=client_credentials&scope=x+y')
  }
  await t.rejects(tokenOf(endpoint, ...prefixed('client.id=a', 'client.secret=wrong')), {
    message: /invalid_client \(HTTP 401\)/,
    retriable: false,
  })
  writeFileSync(join(directory, 'token'), '\ufeffabc\r\n')
  t.match(
    await tokenOf(`sasl.oauthbearer.token.endpoint.url=${pathToFileURL(join(directory, 'token')).href}`),
    {
      granted: /^abc$/,
    },
  )
})

t.test('what cannot be honoured is refused, without quoting a secret', async (t) => {
  const cases: [string[], RegExp][] = [
    [['security.protocol=TLS'], /must be PLAINTEXT, SSL/],
    [['securty.protocol=SSL'], /did you mean 'security.protocol'/],
    [['security.protocol=SSL', 'ssl.trustore.password=sesame'], /did you mean 'ssl.truststore.password'/],
    [['security.protocol=SSL', 'ssl.ca.location=/no/such/file'], /'ssl.ca.location'.*no such file/],
    [
      ['security.protocol=SSL', `ssl.keystore.location=${files.keyStore}`, 'ssl.keystore.password=sesame'],
      /'ssl.keystore.password' is not the password/,
    ],
    [['security.protocol=SASL_SSL'], /GSSAPI, is not supported/],
    [[...plain, 'sasl.mechanisms=SCRAM-SHA-256'], /different values/],
    [[...plain, 'sasl.client.callback.handler.class=com.example.Handler'], /Java class/],
    [[...plain, jaas('Plain', 'username="a"')], /must have the option password/],
    [[...plain, jaas('Plain', 'username="a" password="sesame')], /quote is not closed/],
    [[...plain, jaas('Krb5', '')], /must use Kafka's PlainLoginModule/],
    [[...plain, jaas('Scram', 'username="a" password="sesame" tokenauth=true')], /delegation token/],
    [
      [
        'security.protocol=SASL_SSL',
        'sasl.mechanism=OAUTHBEARER',
        'sasl.oauthbearer.token.endpoint.url=https://a:sesame@b',
      ],
      /without credentials/,
    ],
    [['request.timeout.ms=30M'], /whole number/],
  ]
  for (const [lines, message] of cases) {
    const error = t.throws(() => read(...lines), { name: 'UsageError', message })
    t.notMatch(String(error), /sesame/)
  }
})

t.test('settings without effect are named, and stray lines are not quoted', async (t) => {
  t.strictSame(read('sasl.username=a', 'ssl.ca.location=x', 'open sesame').warnings, [
    'security.protocol is PLAINTEXT, so these settings have no effect: sasl.username, ssl.ca.location',
    'lines that are not settings are ignored (1); a continued line must end with a backslash',
  ])
})

t.test('a command authenticates with the file, and --bootstrap takes precedence', async (t) => {
  const server = await ScriptedSasl.listen(t, 'PLAIN')
  read(...plain, jaas('Plain', 'username="a" password="b"'), 'bootstrap.servers=127.0.0.1:1', 'acks=1')
  const outcome = await lograft([
    'topic',
    'list',
    '--command-config',
    file,
    '--bootstrap',
    `SASL_PLAINTEXT://${server.bootstrap}`,
  ])
  t.match(outcome, { code: 0, stderr: /^lograft: warning: .*no effect .*: acks\n$/ })
  t.strictSame(server.messages, ['\0a\0b'])
})
