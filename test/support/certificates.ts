/**
 * Issues certificates for tests, synchronously and in about a millisecond each (the keys are P-256).
 *
 *     const ca = new CertificateAuthority()
 *     const server = ca.issue()                                // valid for localhost, 127.0.0.1 and ::1
 *     const alice = ca.issue({ subject: 'CN=alice,O=Acme' })
 *     tls.createServer({ key: server.key, cert: server.cert, ca: ca.cert })
 *     const { keyStore, trustStore, password } = server.save(t.testdir(), 'broker')
 */
import { type KeyObject, X509Certificate } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import {
  CertificateIssuer,
  type CertificateOptions,
  certificatePem,
} from '../../src/testkit/embedded/security/certificate-issuer.ts'
import { keyStore, trustStore } from './pkcs12.ts'

export type { CertificateOptions }

/** The paths that `Identity.save` has written. */
export interface IdentityFiles {
  /** PEM: the private key, the certificate chain, both in one file, and the root certificate. */
  key: string
  cert: string
  keyAndCert: string
  ca: string
  /** PKCS #12, protected by `password`. */
  keyStore: string
  trustStore: string
  password: string
}

const PASSWORD = 'store-secret'

/** A key with its certificate. */
export class Identity {
  /** The private key, as unencrypted PKCS #8 in PEM. */
  readonly key: string
  /** The certificate and those of intermediate authorities, in PEM. */
  readonly cert: string
  /** The root certificate, in PEM. */
  readonly ca: string
  readonly #key: KeyObject
  readonly #chain: Buffer[]

  /** `chain` is in DER and ends with the root. */
  constructor(key: KeyObject, chain: Buffer[]) {
    this.#key = key
    this.#chain = chain
    this.key = key.export({ type: 'pkcs8', format: 'pem' }).toString()
    this.cert = chain.slice(0, -1).map(certificatePem).join('')
    this.ca = chain.slice(-1).map(certificatePem).join('')
  }

  encryptedKey(passphrase = PASSWORD): string {
    return this.#key.export({ type: 'pkcs8', format: 'pem', cipher: 'aes-256-cbc', passphrase }).toString()
  }

  /** The key and the whole chain, in PKCS #12. */
  keyStore(password = PASSWORD): Buffer {
    return keyStore(this.#key, this.#chain, password)
  }

  /** Writes every format into `directory`. The file names start with `name`, so saving again under it replaces them. */
  save(directory: string, name: string, password = PASSWORD): IdentityFiles {
    mkdirSync(directory, { recursive: true })
    const write = (suffix: string, content: string | Buffer): string => {
      const path = join(directory, `${name}.${suffix}`)
      writeFileSync(path, content)
      return path
    }
    return {
      key: write('key', this.key),
      cert: write('crt', this.cert),
      keyAndCert: write('pem', this.key + this.cert),
      ca: write('ca.crt', this.ca),
      keyStore: write('keystore.p12', this.keyStore(password)),
      trustStore: write('truststore.p12', trustStore(new X509Certificate(this.ca).raw, password)),
      password,
    }
  }
}

export class CertificateAuthority extends CertificateIssuer {
  issue(options: CertificateOptions = {}): Identity {
    const { key, chain } = this.issueChain(options)
    return new Identity(key, chain)
  }

  /** The authority's certificate in PKCS #12, as `keytool -importcert` would store it. */
  trustStore(password = PASSWORD): Buffer {
    return trustStore(new X509Certificate(this.cert).raw, password)
  }
}
