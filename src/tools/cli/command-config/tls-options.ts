/** Converts the `ssl.*` settings of a client to its `tls` option. */
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import type { TlsOptions } from '../../../../client/client.ts'
import type { TlsProperties, TlsSettingName } from '../../../config/tls-table.ts'
import { invalidSetting } from '../../../config/values.ts'
import { readPemFile } from '../../../io/secret-file.ts'
import type { Disk } from '../../../io/world.ts'
import { isSupported, protocolOptions } from '../../../security/tls/protocols.ts'
import { Stores } from '../../../security/tls/stores.ts'
import type { ClientProperties } from './client-properties.ts'

/** What librdkafka has in place of a Java setting: its PEM text, and a file with that text. */
const pemSynonyms: { readonly [N in TlsSettingName]?: readonly [inline: string, file: string] } = {
  'ssl.truststore.certificates': ['ssl.ca.pem', 'ssl.ca.location'],
  'ssl.keystore.certificate.chain': ['ssl.certificate.pem', 'ssl.certificate.location'],
  'ssl.keystore.key': ['ssl.key.pem', 'ssl.key.location'],
}

/** @throws Refused INVALID_CONFIG */
export function tlsOptionsOf(properties: ClientProperties, disk: Disk): TlsOptions {
  properties.refuseUnless(
    'ssl.engine.factory.class',
    /\.DefaultSslEngineFactory$/,
    'names a Java class, which cannot be loaded',
  )
  properties.refuseUnless(
    'ssl.protocol',
    /^(TLS(v1(\.[123])?)?|SSL(v3)?|Default)$/i,
    'must be TLS, TLSv1.2 or TLSv1.3',
  )
  // Mark all passwords as read, to avoid a warning: which of them are needed depends on the formats of the stores.
  for (const name of ['keystore.password', 'truststore.password', 'key.password'])
    properties.get(`ssl.${name}`)
  const java = inJavaNames(properties, disk)
  const stores = new Stores(java, disk).toPem()
  const protocols = protocolOptions(java)
  const crl = properties.get('ssl.crl.location')
  const [ecdhCurve, sigalgs] = [properties.get('ssl.curves.list'), properties.get('ssl.sigalgs.list')]
  return {
    ...stores,
    ...protocols,
    ...openSslCiphers(properties),
    // As in Java, every certificate of the truststore is an anchor, also one that is not self-signed.
    ...(stores.ca !== undefined && { allowPartialTrustChain: true }),
    ...(properties.get('ssl.protocol') === 'TLSv1.2' &&
      protocols.minVersion === 'TLSv1.2' && { maxVersion: 'TLSv1.2' }),
    ...(crl !== '' && { crl: readPemFile(disk, crl, 'ssl.crl.location') }),
    ...(ecdhCurve !== '' && { ecdhCurve }),
    ...(sigalgs !== '' && { sigalgs }),
    ...verification(properties),
  }
}

const isJavaSuites = (text: string): boolean =>
  text.split(/[\s,:]+/).every((name) => /^((TLS|SSL)_\w+)?$/.test(name))

/** librdkafka's ssl.cipher.suites is a cipher string of OpenSSL. */
function openSslCiphers(properties: ClientProperties): TlsOptions {
  const ciphers = properties.get('ssl.cipher.suites')
  if (isJavaSuites(ciphers)) return {}
  if (isSupported(ciphers)) return { ciphers }
  throw invalidSetting('ssl.cipher.suites', 'names no cipher suite that is supported')
}

function verification(properties: ClientProperties): TlsOptions {
  const [host, chain] = ['ssl.endpoint.identification.algorithm', 'enable.ssl.certificate.verification']
  properties.refuseUnless(host, /^(https|none)$/i, 'must be https, or empty to accept any host name')
  properties.refuseUnless(chain, /^(true|false|[tf10])$/i, 'must be true or false')
  const acceptsAnyHost = properties.has(host) && properties.get(host).toLowerCase() !== 'https'
  return {
    ...(acceptsAnyHost && { checkServerIdentity: () => undefined }),
    ...(/^(false|f|0)$/i.test(properties.get(chain)) && { rejectUnauthorized: false }),
  }
}

function inJavaNames(properties: ClientProperties, disk: Disk): TlsProperties {
  // If a file has settings for both libraries, Java's store takes precedence over librdkafka's PEM.
  const hasStore = (name: TlsSettingName) => properties.get(name.replace(/(?<=store\.).*/, 'location')) !== ''
  const synonymsOf = (name: TlsSettingName) => {
    const synonyms = pemSynonyms[name] ?? []
    return synonyms.length === 0 || hasStore(name) ? [name] : [name, ...synonyms]
  }
  const nameOf = (name: TlsSettingName) => properties.nameOf(...synonymsOf(name))
  return {
    nameOf,
    get(name) {
      const value = properties.get(...synonymsOf(name))
      if (name === 'ssl.cipher.suites') return isJavaSuites(value) ? value.replaceAll(':', ',') : ''
      return nameOf(name) === pemSynonyms[name]?.[1] ? readPem(disk, value, nameOf(name)) : value
    },
  }
}

/** ssl.ca.location may also be a directory, or 'probe' for the system's authorities. */
function readPem(disk: Disk, path: string, setting: string): string {
  if (setting !== 'ssl.ca.location') return readPemFile(disk, path, setting)
  if (path === 'probe') return ''
  const stat = (file: string) => statSync(file, { throwIfNoEntry: false })
  if (stat(path)?.isDirectory() !== true) return readPemFile(disk, path, setting)
  const files = readdirSync(path)
    .filter((name) => /\.(pem|crt|\d+)$/.test(name))
    .map((name) => join(path, name))
    .filter((file) => stat(file)?.isFile())
  if (files.length === 0)
    throw invalidSetting(setting, `names the directory ${path}, which has no certificates`)
  return files.map((file) => readPemFile(disk, file, setting)).join('\n')
}
