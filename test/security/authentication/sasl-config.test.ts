import t from 'tap'
import type { SettingValues } from '../../support/settings.ts'
import { whole } from '../../support/whole.ts'
import {
  kafkaSecurity,
  keySetOf,
  openAuthentication,
  plainModule,
  saslSettings,
  signingKey,
  unsecuredToken,
} from './fixture.ts'

const own = 'listener.name.sasl_plaintext'
const plainOnly = { 'sasl.enabled.mechanisms': 'PLAIN' }
const jaasFile = { ...plainOnly, 'java.security.auth.login.config': '/jaas.conf' }
const twoListeners = {
  listeners: 'IN://127.0.0.1:0,OUT://127.0.0.1:0',
  'listener.security.protocol.map': 'IN:SASL_PLAINTEXT,OUT:SASL_PLAINTEXT',
}
const section = (name: string, user: string) =>
  `${name} {\n  ${plainModule} required\n  username="broker" password="pw"\n  user_${user}="pw";\n};\n`

/** Those of the candidates whom PLAIN accepts on the listener. */
async function usersOf(
  listener: string,
  settings: SettingValues,
  content: string | Buffer = '',
): Promise<string[]> {
  const { authentication } = await openAuthentication(settings, { files: { '/jaas.conf': content } })
  return ['ann', 'bob', 'cät', 'broker'].filter((user) => {
    try {
      const step = authentication
        .ofListener(listener)
        ?.mechanisms.get('PLAIN')
        ?.start()
        .step(Buffer.from(`\0${user}\0pw`))
      return step !== undefined
    } catch {
      return false
    }
  })
}

t.test('the JAAS file may be named as in Java: by a URL, or after a second equals sign', async (t) => {
  for (const name of ['file:/jaas.conf', 'file:///jaas.conf', '=/jaas.conf']) {
    const settings = { ...jaasFile, ...twoListeners, 'java.security.auth.login.config': name }
    t.same(await usersOf('OUT', settings, section('KafkaServer', 'ann')), ['ann'], name)
  }
})

t.test(
  "PLAIN takes its users from the listener's setting, its section of the file, or KafkaServer",
  async (t) => {
    const file = section('KafkaServer', 'ann') + section('in.KafkaServer', 'bob') + section('Client', 'cät')
    const settings = { ...jaasFile, ...twoListeners }
    const inline = `${plainModule} required user_cät="pw";`
    t.same(await usersOf('OUT', settings, file), ['ann'])
    t.same(await usersOf('IN', settings, file), ['bob'])
    t.same(await usersOf('IN', { ...settings, 'listener.name.in.plain.sasl.jaas.config': inline }, file), [
      'cät',
    ])
    t.same(await usersOf('OUT', { ...settings, 'sasl.jaas.config': inline }, file), ['ann'])
    t.same(await usersOf('OUT', { ...plainOnly, ...twoListeners, 'sasl.jaas.config': inline }), ['cät'])
  },
)

t.test("only a listener's own setting applies where the JAAS file lacks the login module", async (t) => {
  const scramOnly = `KafkaServer { ${kafkaSecurity}.scram.ScramLoginModule required; };`
  const usersWith = (name: string, file: string) =>
    usersOf(
      'SASL_PLAINTEXT',
      {
        ...jaasFile,
        'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256',
        [name]: `${plainModule} required user_cät="pw";`,
      },
      file,
    )
  const unsignedTokens = {
    ...jaasFile,
    'sasl.enabled.mechanisms': 'OAUTHBEARER',
    'sasl.jaas.config': `${kafkaSecurity}.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="a";`,
  }
  t.same(await usersWith(`${own}.sasl.jaas.config`, section('KafkaServer', 'ann')), ['ann'])
  for (const file of [scramOnly, section('Client', 'ann')]) {
    t.same(await usersWith(`${own}.sasl.jaas.config`, file), ['cät'])
    await t.rejects(usersWith('sasl.jaas.config', file), { code: 'INVALID_CONFIG' })
    await t.rejects(usersOf('SASL_PLAINTEXT', unsignedTokens, file), { code: 'INVALID_CONFIG' })
  }
})

t.test('a JAAS file is read as editors save it', async (t) => {
  const text = section('KafkaServer', 'cät')
  const marked = `\ufeff${text.replaceAll('\n', ' \r\n')}`
  for (const content of [marked, Buffer.from(marked, 'utf16le'), Buffer.from(marked, 'utf16le').swap16()])
    t.same(await usersOf('SASL_PLAINTEXT', jaasFile, content), ['cät'])
  await t.rejects(usersOf('SASL_PLAINTEXT', jaasFile, Buffer.from(text, 'latin1')), {
    message: /save it as UTF-8/,
  })
})

t.test('each listener has its own mechanisms and limits', async (t) => {
  const { authentication } = await openAuthentication({
    ...twoListeners,
    'sasl.enabled.mechanisms': 'SCRAM-SHA-256, scram-sha-512',
    'listener.name.out.sasl.enabled.mechanisms': 'SCRAM-SHA-512',
    'listener.name.in.scram-sha-512.connections.max.reauth.ms': 5000,
  })
  const limits = (name: string) =>
    [...(authentication.ofListener(name)?.mechanisms ?? [])].map(
      ([mechanism, { sessionMsMax }]) => `${mechanism} ${sessionMsMax}`,
    )
  t.same(limits('IN'), ['SCRAM-SHA-256 Infinity', 'SCRAM-SHA-512 5000'])
  t.same(limits('OUT'), ['SCRAM-SHA-512 Infinity'])
})

t.test("Kafka's own classes are accepted", async (t) => {
  const { events } = await openAuthentication(
    {
      ...saslSettings,
      'principal.builder.class': `${kafkaSecurity}.authenticator.DefaultKafkaPrincipalBuilder`,
      [`${own}.plain.sasl.server.callback.handler.class`]: `${kafkaSecurity}.plain.internals.PlainServerCallbackHandler`,
      [`${own}.scram-sha-256.sasl.jaas.config`]: `${kafkaSecurity}.scram.ScramLoginModule required username="a" password="b";`,
      [`${own}.oauthbearer.sasl.server.callback.handler.class`]: `${kafkaSecurity}.oauthbearer.OAuthBearerValidatorCallbackHandler`,
      [`${own}.oauthbearer.sasl.oauthbearer.jwks.endpoint.url`]: 'file:/the%20keys.json',
      'sasl.oauthbearer.expected.issuer': 'issuer',
      'sasl.oauthbearer.expected.audience': 'kafka',
    },
    { files: { '/the keys.json': keySetOf(await signingKey('a')) } },
  )
  t.same(events, [], 'and with keys, an unsecured login option does not turn signatures off')
})

t.test('what cannot work is refused at the start, without quoting a secret', async (t) => {
  const oauth = { 'sasl.enabled.mechanisms': 'OAUTHBEARER' }
  const keysAt = (url: string, issuer = 'issuer') => ({
    ...oauth,
    'sasl.oauthbearer.jwks.endpoint.url': url,
    'sasl.oauthbearer.expected.issuer': issuer,
  })
  const cases: [SettingValues, RegExp][] = [
    [{}, /'sasl.enabled.mechanisms' is empty, but the listener SASL_PLAINTEXT uses SASL/],
    [{ 'sasl.enabled.mechanisms': 'SCRAM-SHA-256,GSSAPI' }, /GSSAPI \(Kerberos\), which is not supported/],
    [
      { [`${own}.sasl.enabled.mechanisms`]: 'SCRAM' },
      /sasl_plaintext.sasl.enabled.mechanisms' names 'SCRAM'/,
    ],
    [
      { ...saslSettings, 'delegation.token.secret.key': 'SECRET' },
      /delegation tokens, which are not supported/,
    ],
    [
      { ...saslSettings, 'principal.builder.class': 'x.Builder' },
      /x.Builder, but Java classes cannot be loaded/,
    ],
    [
      { ...saslSettings, [`${own}.plain.sasl.server.callback.handler.class`]: 'x.Ldap' },
      /plain.sasl.server.callback.handler.class' names x.Ldap/,
    ],
    [{ ...saslSettings, 'sasl.oauthbearer.jwt.validator.class': 'x.Validator' }, /names x.Validator/],
    [{ ...plainOnly, [`${own}.plain.sasl.jaas.config`]: 'SECRET required;' }, /must name the login module/],
    [
      { ...plainOnly, [`${own}.plain.sasl.jaas.config`]: `${plainModule} required user_a="SECRET` },
      /is not valid JAAS: line 1, column \d+/,
    ],
    [plainOnly, /sasl_plaintext.plain.sasl.jaas.config' must list the users/],
    [{ ...jaasFile, 'java.security.auth.login.config': '/missing' }, /login.config': .*missing/],
    [jaasFile, /no section KafkaServer or sasl_plaintext.KafkaServer/],
    [oauth, /jwks.endpoint.url' is empty/],
    [keysAt('https://127.0.0.1/keys', ''), /expected.issuer' is empty.*allow.unverified.issuer/],
    [keysAt('/keys.json'), /must be a URL/],
    [keysAt('file:keys.json'), /must be a URL/],
    [keysAt('https://user:SECRET@127.0.0.1/keys'), /must not contain a user or a password/],
    [keysAt('file:///missing'), /endpoint.url': .*missing/],
    [keysAt('file:///jaas.conf'), /not a JSON Web Key Set/],
  ]
  for (const [settings, expected] of cases) {
    const files = { '/jaas.conf': 'SECRET { a.B required u="SECRET"; };' }
    const error = await openAuthentication(settings, { files }).then(
      () => null,
      (thrown: Error) => thrown,
    )
    t.match(error, { code: 'INVALID_CONFIG', message: expected })
    t.notMatch(error?.stack, /SECRET/)
  }
})

t.test('settings of SASL are not checked where no listener uses it', async (t) => {
  const { authenticator } = await openAuthentication({
    listeners: 'PLAINTEXT://127.0.0.1:0',
    'sasl.enabled.mechanisms': 'GSSAPI',
  })
  t.match(authenticator, { acceptsPasswords: false, acceptsTokens: false })
  await t.rejects(authenticator.verifyPassword('', ''), { code: 'SASL_AUTHENTICATION_FAILED' })
})

t.test('unsigned tokens cause a warning, and HTTP accepts them only by its own settings', async (t) => {
  const token = unsecuredToken({ sub: 'eve', exp: 2e9 })
  const inherited = await openAuthentication(saslSettings)
  t.match(inherited.events, whole([{ event: 'authentication.weak', message: /without a signature/ }]))
  await t.rejects(inherited.authenticator.verifyToken(token), { code: 'SASL_AUTHENTICATION_FAILED' })
  const { authenticator } = await openAuthentication({
    ...saslSettings,
    'listener.name.http.sasl.enabled.mechanisms': 'OAUTHBEARER',
    'listener.name.http.oauthbearer.sasl.server.callback.handler.class': `${kafkaSecurity}.oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler`,
  })
  t.equal((await authenticator.verifyToken(token)).principal, 'User:eve')
  t.notOk(authenticator.acceptsPasswords, 'and then not the users of the listeners')
})
