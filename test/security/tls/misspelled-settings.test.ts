import t from 'tap'
import { Settings } from '../../../src/config/settings.ts'
import { whole } from '../../support/whole.ts'
import { start } from './fixture.ts'

t.test('a misspelled security setting is not called removable', async (t) => {
  const settings = new Settings()
  for (const name of ['ssl.client.authentication', 'ssl.keystore.pasword', 'ssl.keymanager.algorithm'])
    settings.set(name, 'required', 'file')
  const { events } = await start(t, {}, { settings })
  t.match(
    events.named('config.ignored'),
    whole([
      /'ssl.client.authentication' .* did you mean 'ssl.client.auth'/,
      /'ssl.keystore.pasword' .* did you mean 'ssl.keystore.password'/,
      /can be removed: ssl.keymanager.algorithm$/,
    ]),
  )
})
