/** The content of a keystore or truststore, in any of the formats of Kafka. */
import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto'
import { decodeLossy } from '../../io/text-encoding.ts'
import { derOf, descend, parseAsn1 } from './asn1.ts'
import { Jks } from './jks.ts'
import { decrypt, isPbes2 } from './password-encryption.ts'
import { Pkcs12 } from './pkcs12.ts'
import { type StoreContent, WrongPassword } from './store-content.ts'

/** The format is recognized by the content, as Java does for JKS and PKCS12. @throws WrongPassword, Error */
export function parseStore(bytes: Buffer, password: string): StoreContent {
  if (Jks.isFormatOf(bytes)) return new Jks(bytes, password)
  if (Pkcs12.isFormatOf(bytes)) return new Pkcs12(bytes, password)
  const text = decodeLossy(bytes)
  if (isPem(text)) return parsePem(text)
  if (isBase64Store(text)) throw new Error('it is encoded in base64: decode it, as with base64 -d')
  if (bytes[0] === 0x30 && (bytes[1] ?? 0) > 0x80)
    throw new Error(
      'it is in DER format: convert it to PEM with openssl x509 -inform der, or with openssl pkey or pkcs7',
    )
  throw new Error(`it is ${bytes.length === 0 ? 'empty' : 'neither PEM, PKCS12 nor JKS'}`)
}

/** Whether the text is a store that is still in base64, as in the manifest of a Kubernetes secret. */
function isBase64Store(text: string): boolean {
  if (!/^[A-Za-z\d+/=\s]+$/.test(text)) return false
  const bytes = Buffer.from(text, 'base64')
  return Jks.isFormatOf(bytes) || Pkcs12.isFormatOf(bytes) || isPem(bytes.toString())
}

export const isPem = (text: string): boolean => text.includes('-----BEGIN ')

/** Parses PEM, also when a properties file has joined its lines with blanks or with nothing. @throws Error */
export function parsePem(text: string): StoreContent {
  const blocks = [...text.matchAll(/-----BEGIN ([A-Z\d. ]+)-----((?:(?!-----)[\s\S])*)-----END \1-----/g)]
  if (blocks.length !== text.split('-----BEGIN ').length - 1) throw new Error('a PEM block has no end')
  const bodiesOf = (label: RegExp) => blocks.filter(([, name = '']) => label.test(name))
  // OpenSSL appends its own trust settings to a TRUSTED CERTIFICATE. As in Java, they are not read.
  const certificates = bodiesOf(/^(X\.?509 |TRUSTED )?CERTIFICATE$/).map(
    ([, , body = '']) => new X509Certificate(Buffer.from(body, 'base64')),
  )
  if (certificates.length === 0 && bodiesOf(/^PKCS7$/).length > 0)
    throw new Error('its certificates are in PKCS #7 format: convert them with openssl pkcs7 -print_certs')
  return {
    certificates,
    trusted: certificates,
    keys: (password) =>
      bodiesOf(/PRIVATE KEY$/).map(([, label = '', body = '']) => pemKey(label, body, password)),
  }
}

function pemKey(label: string, body: string, passphrase: string): KeyObject {
  const info = label === 'ENCRYPTED PRIVATE KEY' ? parseAsn1(Buffer.from(body, 'base64')) : null
  if (info !== null && !isPbes2(descend(info, 0))) {
    const key = derOf(decrypt(descend(info, 0), descend(info, 1), passphrase, 'key'))
    return createPrivateKey({ key, format: 'der', type: 'pkcs8' })
  }
  // OpenSSL's traditional encryption has two header lines.
  const [, cipher, data = body] = /DEK-Info:\s*([\w-]+,[\dA-F]+)\s([\s\S]*)$/i.exec(body) ?? []
  const headers = cipher === undefined ? '' : `Proc-Type: 4,ENCRYPTED\nDEK-Info: ${cipher}\n\n`
  const lines = data.replace(/\s/g, '').replace(/.{1,64}/g, '$&\n')
  try {
    return createPrivateKey({
      key: `-----BEGIN ${label}-----\n${headers}${lines}-----END ${label}-----\n`,
      passphrase,
    })
  } catch (error) {
    if (cipher !== undefined || label.startsWith('ENCRYPTED')) throw new WrongPassword('key')
    throw error
  }
}
