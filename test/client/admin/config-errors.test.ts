import t from 'tap'
import { BrokerRefused } from '../../../client/client.ts'
import { levelTooLow } from '../../../src/machines/cluster/features.ts'
import { simulated } from '../simulated.ts'

t.test('an error names the defaults of all brokers', async (t) => {
  await simulated({}, async ({ client }) => {
    await t.rejects(
      client.admin().alterConfigs({ type: 'broker', name: '' }, { 'log.retention.ms': 'soon' }),
      {
        message: /^all brokers: /,
        advice: /check the name/,
      },
    )
  })
})

t.test('a refusal at too low a feature level does not blame the value', async (t) => {
  t.equal(new BrokerRefused('INVALID_CONFIG', 'broker 1', levelTooLow("'true'", 8, 7)).advice, '')
})
