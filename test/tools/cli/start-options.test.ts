/** The options of `lograft start`, as people write them in files and scripts. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { brokerOptions } from '../../../src/tools/cli/start-options.ts'
import { whole } from '../../support/whole.ts'

t.test('a settings file in the encodings of editors and shells', async (t) => {
  const config = join(t.testdir(), 'server.properties')
  for (const [what, bytes] of [
    ['UTF-8 with a byte-order mark', Buffer.from('\ufeffnode.id=7\r\nbroker.rack=süd')],
    ['UTF-16', Buffer.from('\ufeffnode.id=7\r\nbroker.rack=süd', 'utf16le')],
  ] as const) {
    writeFileSync(config, bytes)
    const { nodeId, settings } = brokerOptions({ config }, {})
    t.same([nodeId, settings.get('broker.rack'), settings.takeIgnored()], [7, 'süd', []], what)
  }
})

t.test('settings of single listeners in the environment', async (t) => {
  const { settings, warnings } = brokerOptions(
    { set: { listeners: 'SASL_SSL://:9092' } },
    {
      LOGRAFT_LISTENER_NAME_SASL_SSL_SSL_CLIENT_AUTH: 'required',
      LOGRAFT_LISTENER_NAME_SASL__SSL_SCRAM___SHA___256_SASL_JAAS_CONFIG: 'Module required;',
      LOGRAFT_LISTENER_NAME_OTHER_SSL_CLIENT_AUTH: 'required',
    },
  )
  t.equal(settings.ofListener('SASL_SSL').get('ssl.client.auth'), 'required')
  t.equal(settings.ofListener('SASL_SSL', 'SCRAM-SHA-256').get('sasl.jaas.config'), 'Module required;')
  t.equal(settings.get('ssl.client.auth'), 'none')
  t.match(warnings, whole([/LOGRAFT_LISTENER_NAME_OTHER_SSL_CLIENT_AUTH has no effect/]))
})
