import t from 'tap'
import { clientListeners } from '../../../src/config/listeners.ts'
import { mayAdminister } from '../../../src/http/access/administrators.ts'
import { securityApi } from '../../../src/http/routes/security.ts'
import { type SettingValues, settingsOf } from '../../support/settings.ts'
import { bearer } from '../send.ts'
import { SecuredBrokers, securedSettings, sharedToken } from './secured.ts'

const callers = {
  anonymous: { method: 'anonymous', principal: 'User:ANONYMOUS' },
  'token file': { method: 'token', principal: 'User:http-token' },
  password: { method: 'password', principal: 'User:alice' },
  certificate: { method: 'certificate', principal: 'User:CN=alice' },
} as const

t.test(
  'a caller is eligible if the listeners admit it, or if only an operator can have given it rights',
  async (t) => {
    const plain = { listeners: 'PLAINTEXT://127.0.0.1:9092' }
    const sasl = { listeners: 'SASL_SSL://127.0.0.1:9093' }
    const both = { ...sasl, 'listener.name.sasl_ssl.ssl.client.auth': 'required' }
    const mutual = { listeners: 'SSL://127.0.0.1:9092', 'ssl.client.auth': 'required' }
    const acls = { ...sasl, 'authorizer.class.name': securedSettings['authorizer.class.name'] }
    const cases: [keyof typeof callers, boolean, SettingValues, httpHost?: string][] = [
      ['anonymous', true, plain],
      ['anonymous', false, plain, '0.0.0.0'],
      ['anonymous', false, { listeners: `${plain.listeners},${sasl.listeners}` }],
      ['anonymous', false, mutual],
      ['anonymous', false, acls],
      ['token file', true, plain],
      ['token file', false, sasl],
      ['token file', true, acls],
      ['token file', false, { ...acls, 'allow.everyone.if.no.acl.found': true }],
      ['password', true, sasl],
      ['password', false, { ...sasl, 'listener.name.http.sasl.enabled.mechanisms': 'PLAIN' }],
      ['password', true, both],
      ['password', false, { ...both, 'lograft.http.tls': false }],
      ['password', false, { ...both, 'listener.name.http.ssl.client.auth': 'requested' }],
      ['certificate', true, mutual],
      ['certificate', false, { ...mutual, 'listener.name.http.ssl.truststore.location': '/other.pem' }],
      ['certificate', false, { ...sasl, 'listener.name.http.ssl.client.auth': 'required' }],
    ]
    for (const [caller, expected, values, host = '127.0.0.1'] of cases) {
      const settings = settingsOf(values)
      const exposure = { host, settings, listeners: clientListeners(settings) }
      t.equal(mayAdminister(callers[caller], exposure), expected, `${caller} ${JSON.stringify(values)}`)
    }
  },
)

t.test('a caller whom only HTTP admits keeps its topics, and gets no security route', async (t) => {
  const anonymous = { 'lograft.http.allow.anonymous': true, 'lograft.http.token.file': '' }
  const noAuthorizer = { 'authorizer.class.name': '', 'super.users': '' }
  const cases: [SettingValues, Record<string, string>][] = [
    [{ ...anonymous, ...noAuthorizer }, {}],
    [{ ...anonymous, 'allow.everyone.if.no.acl.found': true }, {}],
    [noAuthorizer, bearer(sharedToken)],
  ]
  const routes = [...Object.values(securityApi), { method: 'GET', path: '/api/brokers/1/configs' }]
  for (const [settings, headers] of cases) {
    const secured = await SecuredBrokers.start(t, [{}], settings)
    const caller = secured.with(headers)
    t.equal((await caller('POST', '/api/topics', { name: 'orders' })).status, 201)
    for (const { method, path } of routes)
      t.match((await caller(method, path)).body, { status: 403, detail: /only by HTTP/ }, `${method} ${path}`)
    const user = { user: 'dave', password: 'secret' }
    t.equal((await caller('POST', '/api/users', user)).status, 403)
    t.equal((await secured.as('alice')('POST', '/api/users', user)).status, 204)
  }
})
