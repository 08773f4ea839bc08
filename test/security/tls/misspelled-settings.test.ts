import t from 'tap'
import { Settings } from '../../../src/config/settings.ts'
import { brokerOptions } from '../../../src/tools/cli/start-options.ts'
import { whole } from '../../support/whole.ts'
import { start } from './fixture.ts'

t.test('a misspelled security setting is not called removable', async (t) => {
  const settings = new Settings()
  for (const name of ['ssl.keystore.pasword', 'ssl.keymanager.algorithm'])
    settings.set(name, 'required', 'file')
  const { events } = await start(t, {}, { settings })
  t.match(
    events.named('config.ignored'),
    whole([
      /'ssl.keystore.pasword' .* did you mean 'ssl.keystore.password'/,
      /can be removed: ssl.keymanager.algorithm$/,
    ]),
  )
})

t.test('a misspelling that would leave the broker open is refused, wherever it is set', async (t) => {
  for (const [name, intended] of [
    ['ssl.client.authentication', 'ssl.client.auth'],
    ['listener.name.clients.ssl.client.auht', 'ssl.client.auth'],
    ['ssl.trustore.location', 'ssl.truststore.location'],
    ['authoriser.class.name', 'authorizer.class.name'],
  ] as const) {
    const message = new RegExp(`did you mean '${intended}'`)
    const variable = name.toUpperCase().replaceAll('.', '_')
    t.throws(() => new Settings().set(name, 'x', 'file'), { message })
    t.throws(() => brokerOptions({}, { [`LOGRAFT_${variable}`]: 'x' }), { message })
    t.throws(() => brokerOptions({ kafkaEnv: true }, { [`KAFKA_${variable}`]: 'x' }), { message })
  }
  for (const name of [
    'zookeeper.ssl.truststore.location',
    'confluent.metrics.reporter.ssl.truststore.location',
  ])
    t.doesNotThrow(() => new Settings().set(name, 'x', 'file'), `${name} is for a different program`)
})
