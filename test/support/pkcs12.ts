/** Writes PKCS #12 files (RFC 7292) that OpenSSL and Java read. */
import { createHash, createHmac, type KeyObject, randomBytes } from 'node:crypto'
import { der } from '../../src/testkit/embedded/security/der.ts'

const { explicit, integer, NULL, octets, oid, sequence, set, tagged } = der

const bmp = (text: string): Buffer => Buffer.from(text, 'utf16le').swap16()
const data = (content: Buffer): Buffer => sequence(oid('1.2.840.113549.1.7.1'), explicit(0, octets(content)))
const attribute = (type: string, value: Buffer): Buffer => sequence(oid(type), set(value))
const alias = (name: string): Buffer => attribute('1.2.840.113549.1.9.20', tagged(0x1e, bmp(name)))
const localKeyId = attribute('1.2.840.113549.1.9.21', octets(Buffer.from([1])))
/** Java ignores a certificate without a key unless it has this attribute. */
const trustedByJava = attribute('2.16.840.1.113894.746875.1.1', oid('2.5.29.37.0'))

function certificateBag(certificate: Buffer, attributes: Buffer[]): Buffer {
  const value = sequence(oid('1.2.840.113549.1.9.22.1'), explicit(0, octets(certificate)))
  return sequence(oid('1.2.840.113549.1.12.10.1.3'), explicit(0, value), set(...attributes))
}

/** The key derivation of appendix B.2, for one iteration and one block of SHA-256. */
function macKey(password: string, salt: Buffer): Buffer {
  const repeated = (bytes: Buffer) => Buffer.alloc(64 * Math.ceil(bytes.length / 64), bytes)
  const input = Buffer.concat([Buffer.alloc(64, 3), repeated(salt), repeated(bmp(`${password}\0`))])
  return createHash('sha256').update(input).digest()
}

function file(bags: Buffer[], password: string): Buffer {
  const content = sequence(data(sequence(...bags)))
  const salt = randomBytes(16)
  const mac = createHmac('sha256', macKey(password, salt)).update(content).digest()
  const digest = sequence(sequence(oid('2.16.840.1.101.3.4.2.1'), NULL), octets(mac))
  return sequence(integer(3), data(content), sequence(digest, octets(salt)))
}

/** `chain` is in DER and starts with the key's own certificate. */
export function keyStore(key: KeyObject, chain: Buffer[], password: string): Buffer {
  const encrypted = key.export({ type: 'pkcs8', format: 'der', cipher: 'aes-256-cbc', passphrase: password })
  const own = [alias('key'), localKeyId]
  const keyBag = sequence(oid('1.2.840.113549.1.12.10.1.2'), explicit(0, encrypted), set(...own))
  return file(
    [keyBag, ...chain.map((der, i) => certificateBag(der, i === 0 ? own : [alias(`issuer-${i}`)]))],
    password,
  )
}

export function trustStore(certificate: Buffer, password: string): Buffer {
  return file([certificateBag(certificate, [alias('ca'), trustedByJava])], password)
}
