/** The content of a keystore or truststore, in any of the three formats of Kafka. */
import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto'
import jks from 'jks-js'
import { messageOf } from '../base/errors.ts'
import { decodeText } from '../io/text-encoding.ts'
import { Pkcs12 } from './pkcs12.ts'
import { type StoreContent, WrongPassword } from './store-content.ts'

const jksMagic = 'feedfeed'
const jceksMagic = 'cececece'

/** The format is recognized by the content, as Java does for JKS and PKCS12. @throws WrongPassword, Error */
export function parseStore(bytes: Buffer, password: string, path: string): StoreContent {
  const magic = bytes.toString('hex', 0, 4)
  if (magic === jksMagic) return parseJks(bytes, password)
  if (magic === jceksMagic) {
    const quoted = `'${path.replaceAll("'", "'\\''")}'`
    throw new Error(
      'it is a JCEKS store; convert it with: ' +
        `keytool -importkeystore -srckeystore ${quoted} -srcstoretype JCEKS -destkeystore store.p12 -deststoretype PKCS12`,
    )
  }
  if (Pkcs12.isFormatOf(bytes)) return new Pkcs12(bytes, password)
  const text = decodeText(bytes)
  if (text.includes('-----BEGIN ')) return parsePem(text)
  throw new Error(`it is ${bytes.length === 0 ? 'empty' : 'neither PEM, PKCS12 nor JKS'}`)
}

/** A properties file joins the lines of a PEM block with blanks, or with nothing. @throws Error */
export function parsePem(text: string): StoreContent {
  const blocks = [...text.matchAll(/-----BEGIN ([A-Z\d ]+)-----((?:(?!-----)[\s\S])*)-----END \1-----/g)]
  if (blocks.length !== text.split('-----BEGIN ').length - 1) throw new Error('a PEM block has no end')
  const bodiesOf = (label: RegExp) => blocks.filter(([, name = '']) => label.test(name))
  const certificates = bodiesOf(/^(X509 )?CERTIFICATE$/).map(
    ([, , body = '']) => new X509Certificate(Buffer.from(body, 'base64')),
  )
  return {
    certificates,
    trusted: certificates,
    keys: (password) =>
      bodiesOf(/PRIVATE KEY$/).map(([, label = '', body = '']) => pemKey(label, body, password)),
  }
}

function pemKey(label: string, body: string, passphrase: string): KeyObject {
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

function parseJks(bytes: Buffer, password: string): StoreContent {
  const entries = unlock('store', /Password verification/, () => jks.parseJks(bytes, password))
  const chains = entries.map((entry) =>
    ('chain' in entry ? entry.chain : [entry.cert]).map(({ value }) => new X509Certificate(value)),
  )
  return {
    certificates: chains.flat(),
    trusted: chains.flatMap((chain) => chain.slice(0, 1)),
    keys: (keyPassword) =>
      entries.flatMap((entry) =>
        'chain' in entry
          ? createPrivateKey(
              unlock('key', /Cannot recover/, () => jks.decrypt(entry.protectedPrivateKey, keyPassword)),
            )
          : [],
      ),
  }
}

function unlock<T>(of: WrongPassword['of'], failure: RegExp, read: () => T): T {
  try {
    return read()
  } catch (error) {
    throw failure.test(messageOf(error)) ? new WrongPassword(of) : error
  }
}
