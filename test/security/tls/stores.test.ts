// @slow
/** Keystores and truststores as keytool, OpenSSL and editors write them. */
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { parseProperties } from '../../../src/config/properties.ts'
import { NodeDisk } from '../../../src/io/node-disk.ts'
import { Stores } from '../../../src/security/tls/stores.ts'
import { subjectOf } from '../../../src/security/tls/subject.ts'
import { CertificateAuthority } from '../../support/certificates.ts'
import { type SettingValues, settingsOf } from '../../support/settings.ts'
import { temporaryDirectory } from './fixture.ts'

const byKeytool = (name: string) => fileURLToPath(new URL(`./keytool/${name}`, import.meta.url))
const keytoolCertificate = new X509Certificate(readFileSync(byKeytool('certificate.pem')))
const password = 'store-secret'
const directory = temporaryDirectory()
const root = new CertificateAuthority({ subject: 'CN=root' })
const broker = new CertificateAuthority({ subject: 'CN=middle' }, root).issue({ subject: 'CN=broker' })
const files = broker.save(directory, 'broker')

const storesOf = (values: SettingValues) => new Stores(settingsOf(values).ofListener('SSL'), new NodeDisk())
const chainOf = (values: SettingValues) => storesOf(values).keyAndChain()?.chain.map(subjectOf)
const keystore = (path: string, secret = password) => ({
  'ssl.keystore.location': path,
  'ssl.keystore.password': secret,
})
const truststore = (path: string, secret = password) => ({
  'ssl.truststore.location': path,
  'ssl.truststore.password': secret,
})

function saved(name: string, content: string | Buffer): string {
  writeFileSync(join(directory, name), content)
  return join(directory, name)
}

t.test('the stores of keytool: PKCS12 declared as JKS, legacy ciphers, JKS and JCEKS', async (t) => {
  const keystores = [
    keystore(byKeytool('modern.p12')),
    { ...keystore(byKeytool('legacy.p12')), 'ssl.keystore.type': 'PKCS12' },
    { ...keystore(byKeytool('keystore.jks')), 'ssl.key.password': 'key-secret' },
    { ...keystore(byKeytool('keystore.jceks')), 'ssl.key.password': 'key-secret' },
  ]
  for (const values of keystores) t.equal(storesOf(values).toPem().cert, String(keytoolCertificate))
  for (const name of ['modern-trust.p12', 'legacy-trust.p12', 'trust.jks', 'trust.jceks'])
    t.strictSame(storesOf(truststore(byKeytool(name))).toPem(), { ca: [String(keytoolCertificate)] }, name)
  t.equal(storesOf(truststore(byKeytool('trust.jks'), '')).trusted()?.length, 1, 'JKS needs no password')
})

t.test('JKS holds keys of any type', async (t) => {
  for (const type of ['ed25519', 'rsassa-pss'])
    t.strictSame(chainOf(keystore(byKeytool(`${type}.jks`))), [`CN=${type}`])
})

t.test('keys under the older schemes of encryption, which Node does not have', async (t) => {
  const path = byKeytool('../openssl/older.pem')
  t.strictSame(chainOf(keystore(path)), ['CN=older'], 'all keys of a store are decrypted')
  t.throws(() => chainOf({ ...keystore(path), 'ssl.key.password': 'wrong' }), /is not the password/)
})

t.test('of several keys, one with a certificate is used, and that of an authority last', async (t) => {
  t.strictSame(chainOf(keystore(byKeytool('two-keys.jks'))), ['CN=broker'])
  const stray = saved('two.pem', root.issue().key + broker.key + broker.key + broker.cert)
  t.equal(storesOf(keystore(stray)).toPem().key, broker.key)
})

t.test("a truststore may have OpenSSL's TRUSTED CERTIFICATE form", async (t) => {
  const trustedForClients = Buffer.from('300c300a06082b06010505070302', 'hex')
  const body = Buffer.concat([keytoolCertificate.raw, trustedForClients]).toString('base64')
  const text = `-----BEGIN TRUSTED CERTIFICATE-----\n${body}\n-----END TRUSTED CERTIFICATE-----\n`
  t.strictSame(storesOf(truststore(saved('trusted.pem', text))).toPem().ca, [String(keytoolCertificate)])
})

t.test('a subject is printed as Java prints it', async (t) => {
  t.equal(
    subjectOf(keytoolCertificate),
    '1.2.840.113549.1.9.1=#16106f7073406578616d706c652e74657374,CN=José \\#1+UID=j,OU=\\ a\\=b\\ ,O=Acme\\, Inc.,' +
      '2.5.4.5=#130137,STREET=Main,DC=example,C=DE',
  )
})

t.test(
  'a keystore that serves as truststore vouches for its own certificate, not for the issuers',
  async (t) => {
    t.strictSame(chainOf(keystore(files.keyStore)), ['CN=broker', 'CN=middle', 'CN=root'])
    t.strictSame(storesOf(truststore(byKeytool('modern.p12'))).trusted()?.length, 1)
    t.notOk(storesOf(truststore(files.keyStore)).trusted()?.map(subjectOf).includes('CN=root'))
  },
)

t.test('PEM in any order, encrypted, inline, and as editors save it', async (t) => {
  const expected = ['CN=broker', 'CN=middle']
  const reversed = broker.cert
    .split(/(?=-----BEGIN)/)
    .reverse()
    .join('')
  const text = `Bag Attributes\n${reversed}${broker.key}`
  const variants = [text, `\ufeff${text.replaceAll('\n', ' \r\n')}`, Buffer.from(`\ufeff${text}`, 'utf16le')]
  for (const content of variants) t.strictSame(chainOf(keystore(saved('variant.pem', content), '')), expected)
  const traditional = createPrivateKey(broker.key).export({
    type: 'sec1',
    format: 'pem',
    cipher: 'aes-128-cbc',
    passphrase: password,
  })
  for (const key of [broker.encryptedKey(), String(traditional)]) {
    for (const continuation of [' \\\n', '\\\n', '\\n']) {
      const inline = (pem: string) =>
        pem
          .trim()
          .replaceAll('\n\n', '\n')
          .replace(/(DEK-Info.*)/, '$1 ')
          .replaceAll('\n', continuation)
      const properties = `ssl.keystore.key=${inline(key)}\nssl.keystore.certificate.chain=${inline(broker.cert)}`
      const values = { ...Object.fromEntries(parseProperties(properties)), 'ssl.key.password': password }
      t.strictSame(chainOf(values), expected)
    }
  }
})

t.test('an error names the setting and the cause, and never a secret', async (t) => {
  const other = root.issue()
  const inline = { 'ssl.keystore.key': broker.key, 'ssl.keystore.certificate.chain': broker.cert }
  const cases: [SettingValues, RegExp][] = [
    [
      keystore(files.keyStore, 'wrong-secret'),
      /'ssl.keystore.password' is not the password of .*broker.keystore.p12/,
    ],
    [keystore(byKeytool('modern.p12'), ''), /'ssl.keystore.password' must be set to the password of/],
    [keystore(byKeytool('keystore.jks'), 'wrong-secret'), /'ssl.keystore.password' is not the password of/],
    [
      { ...keystore(byKeytool('keystore.jks')), 'ssl.key.password': 'wrong-secret' },
      /'ssl.key.password' is not the password of the private key in/,
    ],
    [{ ...inline, 'ssl.keystore.key': broker.encryptedKey() }, /'ssl.key.password' must be set to/],
    [
      { 'listener.name.ssl.ssl.keystore.location': join(directory, 'absent') },
      /'listener.name.ssl.ssl.keystore.location'.*absent/,
    ],
    [keystore(files.cert), /holds no private key/],
    [keystore(files.key), /holds no certificate for its private key/],
    [keystore(saved('cut.jks', readFileSync(byKeytool('keystore.jks')).subarray(0, 200))), /it is truncated/],
    [{ ...inline, 'ssl.keystore.key': 'MIIEvQ' }, /ssl.keystore.key is not in PEM format/],
    [truststore(saved('ca.der', keytoolCertificate.raw)), /in DER format.*openssl x509/],
    [keystore(saved('cut.pem', (broker.key + broker.cert).slice(0, -40))), /a PEM block has no end/],
    [keystore(saved('cut.p12', broker.keyStore().subarray(0, 200))), /cut.p12 cannot be used/],
    [keystore(saved('empty', '')), /it is empty/],
    [{ ...inline, 'ssl.keystore.key': other.key }, /none of its certificates belongs to its private key/],
    [
      { ...inline, ...keystore(files.keyStore) },
      /'ssl.keystore.key' and 'ssl.keystore.location' are both set/,
    ],
    [{ ...inline, 'ssl.keystore.type': 'PKCS11' }, /must be JKS, PKCS12 or PEM, not 'PKCS11'/],
    [truststore(files.key), /holds no trusted certificate/],
    [truststore(saved('text', 'hello')), /neither PEM, PKCS12 nor JKS/],
    [keystore(directory), /is a directory, not a file/],
    [
      truststore(saved('ca.p7b', '-----BEGIN PKCS7-----\nMIIB\n-----END PKCS7-----')),
      /openssl pkcs7 -print_certs/,
    ],
    ...[broker.keyStore(), readFileSync(byKeytool('keystore.jks')), Buffer.from(broker.key)].map(
      (store, at): [SettingValues, RegExp] => [
        keystore(saved(`encoded-${at}`, store.toString('base64').replace(/.{76}/g, '$&\n'))),
        /encoded in base64/,
      ],
    ),
    [keystore(byKeytool('keystore.jceks')), /'ssl.key.password' must be set to/],
  ]
  for (const [values, expected] of cases) {
    const error = t.throws(() => storesOf(values).toPem(), expected)
    t.match(error, { code: 'INVALID_CONFIG' })
    t.notMatch((error as Error).message, /-secret|BEGIN/)
  }
})

t.test('a key in place of the name of its file is not quoted', async (t) => {
  for (const text of [broker.key, broker.key.replaceAll('\n', ' '), broker.keyStore().toString('base64')])
    t.throws(() => storesOf(keystore(text)), {
      message: /'ssl.keystore.location': it must name a file, but seems to hold the content of one$/,
    })
})

t.test('a key with a password of its own asks for ssl.key.password', async (t) => {
  t.throws(() => chainOf(keystore(byKeytool('keystore.jks'))), {
    message: /'ssl.key.password' must be set to the password of the private key in/,
  })
})
