/** Issues certificates for test clusters, synchronously and in about a millisecond each (the keys are P-256). */
import {
  createHash,
  generateKeyPairSync,
  type KeyObject,
  randomBytes,
  sign,
  X509Certificate,
} from 'node:crypto'
import { isIPv4 } from 'node:net'
import { der } from './der.ts'

const { bits, explicit, integer, octets, oid, sequence, set, TRUE, tagged, time } = der

export interface CertificateOptions {
  /** A distinguished name as Java prints it (RFC 2253): `CN=alice,OU=Sales,O=Acme\, Inc.`. Default: `CN=localhost`. */
  subject?: string
  /** Subject alternative names: DNS names, IPv4 addresses or `::1`. Default: the loopback names. */
  hosts?: string[]
  /** Default: a day before `notAfter` or before now, whichever is earlier. */
  notBefore?: Date
  /** Default: in 30 days. */
  notAfter?: Date
  /** The extended key usage. Default: both. */
  usage?: 'server' | 'client'
  /** Default: `ec`. An RSA key takes a few hundred milliseconds to generate. */
  keyType?: 'ec' | 'rsa'
}

const dayMs = 86_400_000
const ecdsaWithSha256 = sequence(oid('1.2.840.10045.4.3.2'))
const usages = { server: oid('1.3.6.1.5.5.7.3.1'), client: oid('1.3.6.1.5.5.7.3.2') }
const nameTypes: Record<string, [type: string, stringTag: number]> = {
  CN: ['2.5.4.3', 0x0c],
  C: ['2.5.4.6', 0x13],
  L: ['2.5.4.7', 0x0c],
  ST: ['2.5.4.8', 0x0c],
  O: ['2.5.4.10', 0x0c],
  OU: ['2.5.4.11', 0x0c],
  UID: ['0.9.2342.19200300.100.1.1', 0x0c],
  DC: ['0.9.2342.19200300.100.1.25', 0x16],
  EMAILADDRESS: ['1.2.840.113549.1.9.1', 0x16],
}

export class CertificateIssuer {
  /** The authority's own certificate, in PEM. */
  readonly cert: string
  readonly #name: Buffer
  readonly #keys = generateKeys('ec')
  readonly #chain: Buffer[]

  /** Creates a root authority, or an intermediate one that `parent` signs. */
  constructor(
    options: Pick<CertificateOptions, 'subject' | 'notBefore' | 'notAfter'> = {},
    parent?: CertificateIssuer,
  ) {
    const subject = options.subject ?? `CN=Test CA ${randomBytes(4).toString('hex')}`
    this.#name = distinguishedName(subject)
    const own = (parent ?? this).#sign(this.#keys.publicKey, { ...options, subject }, [
      extension('2.5.29.19', sequence(TRUE), TRUE),
      extension('2.5.29.15', bits(Buffer.from([0x06]), 1), TRUE),
    ])
    this.#chain = parent ? [own, ...parent.#chain] : [own]
    this.cert = certificatePem(own)
  }

  /** Issues a key and its certificate chain, in DER, which ends with the root. */
  issueChain(options: CertificateOptions = {}): { key: KeyObject; chain: Buffer[] } {
    const { hosts = ['localhost', '127.0.0.1', '::1'], usage, keyType = 'ec' } = options
    const { publicKey, privateKey } = generateKeys(keyType)
    const extensions = [
      extension('2.5.29.37', usage ? sequence(usages[usage]) : sequence(usages.server, usages.client)),
    ]
    if (hosts.length > 0) extensions.push(extension('2.5.29.17', sequence(...hosts.map(alternativeName))))
    return { key: privateKey, chain: [this.#sign(publicKey, options, extensions), ...this.#chain] }
  }

  #sign(publicKey: KeyObject, options: CertificateOptions, extensions: Buffer[]): Buffer {
    const { subject = 'CN=localhost', notAfter = new Date(Date.now() + 30 * dayMs) } = options
    const notBefore = options.notBefore ?? new Date(Math.min(Date.now(), notAfter.getTime()) - dayMs)
    // Add key identifiers, because Python verifies strictly and rejects a chain without them.
    const identifiers = [
      extension('2.5.29.14', octets(keyIdentifier(publicKey))),
      extension('2.5.29.35', sequence(tagged(0x80, keyIdentifier(this.#keys.publicKey)))),
    ]
    const body = sequence(
      explicit(0, integer(2)),
      integer(1, ...randomBytes(12)),
      ecdsaWithSha256,
      this.#name,
      sequence(time(notBefore), time(notAfter)),
      distinguishedName(subject),
      spki(publicKey),
      explicit(3, sequence(...extensions, ...identifiers)),
    )
    return sequence(body, ecdsaWithSha256, bits(sign('sha256', body, this.#keys.privateKey)))
  }
}

function generateKeys(type: 'ec' | 'rsa'): { publicKey: KeyObject; privateKey: KeyObject } {
  return type === 'ec'
    ? generateKeyPairSync('ec', { namedCurve: 'P-256' })
    : generateKeyPairSync('rsa', { modulusLength: 2048 })
}

const spki = (key: KeyObject): Buffer => key.export({ type: 'spki', format: 'der' })
const keyIdentifier = (key: KeyObject): Buffer => createHash('sha1').update(spki(key)).digest()
export const certificatePem = (der: Buffer): string => new X509Certificate(der).toString()

function extension(type: string, value: Buffer, ...critical: Buffer[]): Buffer {
  return sequence(oid(type), ...critical, octets(value))
}

function alternativeName(host: string): Buffer {
  if (host === '::1') return tagged(0x87, Buffer.alloc(15), Buffer.from([1]))
  return isIPv4(host)
    ? tagged(0x87, Buffer.from(host.split('.').map(Number)))
    : tagged(0x82, Buffer.from(host))
}

/** Encodes a name given in RFC 2253 form, which lists the parts in the reverse of their encoded order. */
function distinguishedName(text: string): Buffer {
  const parts = [...text.matchAll(/(\w+)=((?:\\.|[^,\\])*)/g)].map(([, name = '', value = '']) => {
    const known = nameTypes[name.toUpperCase()]
    if (!known) throw new Error(`The subject ${text} has the unknown attribute ${name}.`)
    return set(sequence(oid(known[0]), tagged(known[1], Buffer.from(value.replace(/\\(.)/g, '$1')))))
  })
  return sequence(...parts.reverse())
}
