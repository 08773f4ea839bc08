/** One secured listener, in the settings of each broker and each client. */
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { ClientOptions } from '../client/client.ts'
import type { Settings } from '../test/support/broker-process.ts'
import { CertificateAuthority } from '../test/support/certificates.ts'
import type { KafkaOptions } from '../test/support/kafka.ts'

export type SecureProtocol = 'SSL' | 'SASL_SSL'

export interface Security {
  readonly lograftSettings: Settings
  readonly kafka: Pick<KafkaOptions, 'protocol' | 'settings' | 'formatArguments'>
  readonly clientOptions: Pick<ClientOptions, 'tls' | 'sasl'>
  readonly javaProperties: Settings
}

const sasl = { mechanism: 'SCRAM-SHA-512', username: 'service', password: 'benchmark' } as const
const scramUser = `${sasl.mechanism}=[name=${sasl.username},password=${sasl.password}]`
const loginModule = 'org.apache.kafka.common.security.scram.ScramLoginModule required'

/** Writes a new certificate to the temporary directory. With `SSL`, the SCRAM user exists but nobody logs in. */
export function createSecurity(protocol: SecureProtocol): Security {
  const identity = new CertificateAuthority().issue()
  const files = identity.save(mkdtempSync(join(tmpdir(), 'certificate-')), 'broker')
  const common = {
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.location': files.keyAndCert,
    'sasl.enabled.mechanisms': sasl.mechanism,
  }
  return {
    lograftSettings: {
      ...common,
      listeners: `${protocol}://127.0.0.1:0`,
      'lograft.scram.initial.users': scramUser,
    },
    kafka: {
      protocol,
      settings: { ...common, 'listener.name.clients.scram-sha-512.sasl.jaas.config': `${loginModule};` },
      formatArguments: ['--add-scram', scramUser],
    },
    clientOptions: { tls: { ca: identity.ca }, ...(protocol === 'SASL_SSL' && { sasl }) },
    javaProperties: {
      'security.protocol': protocol,
      'ssl.truststore.type': 'PEM',
      'ssl.truststore.location': files.ca,
      // The brokers could otherwise choose ciphers of different cost.
      'ssl.cipher.suites': 'TLS_AES_256_GCM_SHA384',
      'sasl.mechanism': sasl.mechanism,
      'sasl.jaas.config': `${loginModule} username="${sasl.username}" password="${sasl.password}";`,
    },
  }
}
