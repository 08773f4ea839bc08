// @slow
// @isolated the SDK's provider reads the variables of the process
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { nodeWorld } from '../../../src/io/node-world.ts'
import { CredentialSource } from '../../../src/remote/stores/s3/credentials.ts'
import { openS3Store } from '../../../src/remote/stores/s3/open-s3.ts'
import { ManualClock } from '../../server/world.ts'
import { newDirectory } from '../../support/directory.ts'
import { isolatedAwsEnv } from '../../support/s3-servers.ts'
import { fails } from './contract.ts'
import { type Responder, respond, startMock, startProxy } from './mock-server.ts'

for (const name of Object.keys(process.env)) if (name.startsWith('AWS_')) delete process.env[name]
Object.assign(process.env, isolatedAwsEnv)

const { disk } = nodeWorld()
const expected = { accessKeyId: 'AKID', secretAccessKey: 'se/cr+et=' }
const section = (title: string, id = 'AKID') =>
  `[${title}]\naws_access_key_id = ${id}\naws_secret_access_key = se/cr+et=\n`

/** A source without the SDK, for a user with these files in ~/.aws. */
function sourceWith(t: Test, files: Record<string, string | Buffer>, env = {}) {
  const HOME = newDirectory(t)
  const save = (name: string, content: string | Buffer) => writeFileSync(join(HOME, '.aws', name), content)
  mkdirSync(join(HOME, '.aws'))
  for (const [name, content] of Object.entries(files)) save(name, content)
  const clock = new ManualClock()
  return Object.assign(new CredentialSource({ disk, clock }, { HOME, ...env }, { loadPackage: () => null }), {
    save,
    clock,
  })
}

t.test('a credentials file is read however it was saved', async (t) => {
  const clean = section('default')
  const variants = {
    clean,
    CRLF: clean.replaceAll('\n', '\r\n'),
    'a byte-order mark': `\ufeff${clean}`,
    'UTF-16': Buffer.from(`\ufeff${clean.replaceAll('\n', '\r\n')}`, 'utf16le'),
    'no blanks and no last line break': clean.replaceAll(' ', '').trim(),
    indented: clean.replace(/^/gm, '\t'),
    comments: `# mine\n; old\n${clean.replaceAll('\n', '  # note\n')}`,
    'names in upper case, and quotes': clean.replace(
      /^(\w+) = (.*)/gm,
      (_, name: string, value) => `${name.toUpperCase()}="${value}"`,
    ),
    'an empty value first': clean.replace(']\n', ']\naws_session_token =\n'),
    'other profiles': `${section('work', 'OTHER')}${clean}${section('default2', 'OTHER')}`,
  }
  for (const [name, credentials] of Object.entries(variants))
    t.has(await sourceWith(t, { credentials }).get(), { ...expected, sessionToken: undefined }, name)
})

t.test('variables come first, then the credentials file, then the config file', async (t) => {
  const files = {
    credentials: section('both', 'FILE'),
    config: section('profile both', 'CONFIG') + section('profile "my work"', 'WORK'),
    other: section('default', 'MOVED'),
  }
  const idOf = async (env: object) => (await sourceWith(t, files, env).get()).accessKeyId
  t.equal(
    await idOf({ AWS_PROFILE: 'both', AWS_ACCESS_KEY_ID: 'ENV\n', AWS_SECRET_ACCESS_KEY: 's\n' }),
    'ENV',
  )
  t.equal(await idOf({ AWS_PROFILE: 'both', AWS_ACCESS_KEY_ID: '', AWS_SECRET_ACCESS_KEY: '' }), 'FILE')
  t.equal(await idOf({ AWS_PROFILE: 'my work' }), 'WORK')
  t.equal(await idOf({ AWS_SHARED_CREDENTIALS_FILE: '~/.aws/other' }), 'MOVED')
})

t.test('a mistake is named without quoting a secret', async (t) => {
  const credentials = `${section('admin')}role_arn = arn:aws:iam::1:role/r\n[half]\naws_secret_access_key = se/cr+et=\n`
  const cases = [
    [
      {},
      /AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY are not set.*\.aws.credentials.*install @aws-sdk\/credential-provider-node/,
    ],
    [{ AWS_PROFILE: 'admin' }, /install @aws-sdk/],
    [{ AWS_PROFILE: 'typo' }, /AWS_PROFILE names the profile 'typo'/],
    [{ AWS_PROFILE: 'half' }, /profile 'half' has half of a key pair: AWS_ACCESS_KEY_ID is missing$/],
    [{ AWS_ACCESS_KEY_ID: 'AKID' }, /AWS_SECRET_ACCESS_KEY is missing$/],
    [{ AWS_ACCESS_KEY_ID: 'AK\u200bID', AWS_SECRET_ACCESS_KEY: 's' }, /not ASCII$/],
    [{ AWS_SHARED_CREDENTIALS_FILE: '~/.aws' }, /AWS_SHARED_CREDENTIALS_FILE.*is a directory/],
  ] as const
  for (const [env, message] of cases)
    await t.rejects(sourceWith(t, { credentials }, env).get(), fails('refused', message))
})

t.test('rotated keys are read within a minute, and at once after a refusal', async (t) => {
  const source = sourceWith(t, { credentials: section('default', 'FIRST') })
  await source.get()
  source.save('credentials', section('default', 'SECOND'))
  t.equal((await source.get()).accessKeyId, 'FIRST')
  await source.clock.advance(60_000)
  t.equal((await source.get()).accessKeyId, 'SECOND')
  source.save('credentials', section('default', 'THIRD'))
  source.invalidate()
  t.equal((await source.get()).accessKeyId, 'THIRD')
})

function setVariables(t: Test, env: Record<string, string>): void {
  Object.assign(process.env, env)
  t.teardown(() => {
    for (const name of Object.keys(env)) delete process.env[name]
    Object.assign(process.env, isolatedAwsEnv)
  })
}

/** A source with the SDK. It can reach only what `env` names, because the instance metadata service is disabled. */
function roleSource(t: Test, env: Record<string, string>): CredentialSource {
  setVariables(t, env)
  return new CredentialSource({ disk, clock: new ManualClock() }, process.env)
}

const Expiration = new Date(Date.now() + 3_600_000).toISOString()
const issued = (AccessKeyId: string) =>
  JSON.stringify({ Code: 'Success', AccessKeyId, SecretAccessKey: 's', Token: 'token', Expiration })

t.test(
  'a web identity is exchanged for a role, and again with a rotated token after a refusal',
  async (t) => {
    const sts = await startMock(t)
    const warnings = t.capture(process, 'emitWarning')
    const tokenFile = join(newDirectory(t), 'token')
    const assumed = (id: string) =>
      respond(
        200,
        `<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>${id}</AccessKeyId>` +
          `<SecretAccessKey>s</SecretAccessKey><SessionToken>token</SessionToken><Expiration>${Expiration}</Expiration>` +
          '</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>',
      )
    const source = roleSource(t, {
      AWS_ENDPOINT_URL: sts.endpoint,
      AWS_ENDPOINT_URL_STS: sts.endpoint,
      AWS_REGION: 'us-east-1',
      AWS_MAX_ATTEMPTS: '1',
      AWS_ROLE_ARN: 'arn:aws:iam::123456789012:role/lograft',
      AWS_WEB_IDENTITY_TOKEN_FILE: tokenFile,
    })
    const failed = (status: number, code: string) =>
      respond(
        status,
        `<ErrorResponse><Error><Code>${code}</Code><Message>${code}</Message></Error></ErrorResponse>`,
      )
    // The SDK repeats requests as it sees fit.
    const answerWith = (responder: Responder) => sts.script.splice(0, Infinity, ...Array(20).fill(responder))
    writeFileSync(tokenFile, 'jwt-1')
    answerWith(failed(503, 'ServiceUnavailable'))
    await t.rejects(source.get(), fails('unavailable', /ServiceUnavailable/))
    answerWith(failed(403, 'AccessDenied'))
    await t.rejects(source.get(), fails('refused', /AccessDenied/))
    answerWith(assumed('FIRST'))
    t.has(await source.get(), { accessKeyId: 'FIRST', sessionToken: 'token' })
    writeFileSync(tokenFile, 'jwt-2')
    answerWith(assumed('SECOND'))
    source.invalidate()
    t.has(await source.get(), { accessKeyId: 'SECOND' })
    t.match(String(sts.requests.at(-1)?.body), 'WebIdentityToken=jwt-2')
    t.strictSame(warnings.args(), [])
  },
)

t.test("a container's role comes from its agent", async (t) => {
  const agent = await startMock(t)
  agent.script.push(respond(200, issued('TASK')))
  const source = roleSource(t, { AWS_CONTAINER_CREDENTIALS_FULL_URI: `${agent.endpoint}/role` })
  t.has(await source.get(), { accessKeyId: 'TASK', sessionToken: 'token' })
})

t.test('with no source at all, the error names the places that were tried', async (t) => {
  await t.rejects(
    roleSource(t, {}).get(),
    fails('refused', /AWS_ACCESS_KEY_ID.*A role gave no credentials either/),
  )
})

t.test('an agent that is down is an outage, not a refusal', async (t) => {
  const agent = await startMock(t)
  const source = roleSource(t, {
    AWS_EC2_METADATA_SERVICE_ENDPOINT: agent.endpoint,
    AWS_EC2_METADATA_DISABLED: 'false',
  })
  const outages: Responder[] = [respond(503), (response) => response.destroy()]
  for (const outage of outages) {
    agent.script.splice(0, Infinity, ...Array(20).fill(outage))
    await t.rejects(source.get(), fails('unavailable', /credential agent/))
  }
  agent.script.splice(
    0,
    Infinity,
    respond(200, 'token'),
    respond(200, 'role'),
    respond(200, issued('INSTANCE')),
  )
  t.has(await source.get(), { accessKeyId: 'INSTANCE' })
})

t.test('requests to STS use only the proxy', async (t) => {
  const sts = await startMock(t)
  const proxy = await startProxy(t, sts)
  proxy.status = 503
  const tokenFile = join(newDirectory(t), 'token')
  writeFileSync(tokenFile, 'jwt')
  setVariables(t, {
    AWS_ENDPOINT_URL: sts.endpoint.replace('http', 'https'),
    AWS_ENDPOINT_URL_STS: sts.endpoint.replace('http', 'https'),
    AWS_MAX_ATTEMPTS: '1',
    AWS_ROLE_ARN: 'arn:aws:iam::123456789012:role/lograft',
    AWS_WEB_IDENTITY_TOKEN_FILE: tokenFile,
    https_proxy: proxy.endpoint,
    no_proxy: 'other.test',
  })
  const store = openS3Store(nodeWorld(), 's3://logs', sts.endpoint)
  t.teardown(() => store.close())
  await t.rejects(
    store.list(''),
    fails('unavailable', /A role gave no credentials.*the proxy .* did not connect/),
  )
  t.equal(sts.connections, 0)
})
