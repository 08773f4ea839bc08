// @slow
/** The S3 store against scripted responses. contract.test.ts runs it against real servers. */
import { createHash, randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { nodeWorld } from '../../../src/io/node-world.ts'
import { bucketAddressOf, openS3Store } from '../../../src/remote/stores/s3/open-s3.ts'
import { bucketUrlOf } from '../../../src/remote/stores/s3/s3-client.ts'
import { CertificateAuthority } from '../../support/certificates.ts'
import { newDirectory } from '../../support/directory.ts'
import { isolatedAwsEnv } from '../../support/s3-servers.ts'
import { fails, read, text } from './contract.ts'
import { errorXml, type Responder, respond, startMock, startProxy } from './mock-server.ts'

const world = nodeWorld()
const keys = { ...isolatedAwsEnv, AWS_ACCESS_KEY_ID: 'AKIDTEST', AWS_SECRET_ACCESS_KEY: 'secret/key' }

function storeAt(t: Test, endpoint: string, env = {}, silenceMsMax = 60_000) {
  const store = openS3Store(world, 's3://logs/tier', endpoint, { env: { ...keys, ...env }, silenceMsMax })
  t.teardown(() => store.close())
  return store
}

const listing = (keys: readonly string[], more = '') =>
  respond(
    200,
    `<ListBucketResult xmlns="s3">${more}${keys.map((key) => `<Contents><Key>${key}</Key><Size>7</Size></Contents>`).join('')}</ListBucketResult>`,
  )

t.test('concurrent puts sign the MD5 of their content, and connections are kept', async (t) => {
  const mock = await startMock(t)
  const store = storeAt(t, mock.endpoint, { AWS_SESSION_TOKEN: 'token', AWS_REGION: 'eu-west-1' })
  const contents = [
    [],
    text('a', 'b'),
    [randomBytes(5), randomBytes(4_200_000)],
    [randomBytes(4 * 1024 * 1024), Buffer.alloc(0)],
  ]
  await Promise.all(contents.map((content, at) => store.put(`a/${at}`, content)))
  for (const [at, content] of contents.entries()) {
    const request = mock.requests.find(({ line }) => line === `PUT /logs/tier/a/${at}`)
    t.ok(request?.body.equals(Buffer.concat(content)))
    t.match(request?.headers, {
      'content-md5': createHash('md5').update(Buffer.concat(content)).digest('base64'),
      'x-amz-security-token': 'token',
      authorization: /Credential=AKIDTEST\/\d{8}\/eu-west-1\/s3\/.*content-md5/,
    })
  }
  const { connections } = mock
  for (let round = 0; round < 10; round++) {
    mock.script.push(respond(206, 'ab', { 'content-range': 'bytes 0-1/9' }))
    await read(store, 'a/1', 0, 2)
  }
  t.equal(mock.connections, connections)
})

t.test('each kind of error response is told apart, and names its cause', async (t) => {
  const mock = await startMock(t)
  const store = storeAt(t, mock.endpoint)
  const cases = [
    [503, errorXml('SlowDown'), 'unavailable', /put s3:\/\/logs\/tier\/a: SlowDown: Sorry. \(status 503\)/],
    [502, '<html>Bad Gateway</html>', 'unavailable', /status 502/],
    [429, '', 'unavailable', /status 429/],
    [400, errorXml('RequestTimeout'), 'unavailable', /RequestTimeout/],
    [400, errorXml('BadDigest'), 'unavailable', /BadDigest/],
    [200, `  \n${errorXml('InternalError')}`, 'unavailable', /InternalError/],
    [400, errorXml('ThrottlingException'), 'unavailable', /Throttling/],
    [400, errorXml('KMS.ThrottlingException'), 'unavailable', /Throttling/],
    [400, errorXml('RequestLimitExceeded'), 'unavailable', /Limit/],
    [400, errorXml('XMinioAdminBucketQuotaExceeded'), 'unavailable', /store is full/],
    [403, errorXml('QuotaExceeded'), 'unavailable', /store is full/],
    [
      403,
      errorXml('AccessDenied', 'Forbidden: Bucket size quota is reached'),
      'unavailable',
      /store is full/,
    ],
    [403, errorXml('InvalidObjectState'), 'refused', /403\)\. The object is archived/],
    [400, errorXml('KMS.DisabledException'), 'refused', /KMS key/],
    [400, errorXml('ExpiredToken'), 'refused', /ExpiredToken/],
    [403, errorXml('AccessDenied', 'a &amp; b&#33;'), 'refused', /a & b! .*credentials of the environment/],
    [403, errorXml('InvalidAccessKeyId', 'AKIDTEST, secret/key'), 'refused', /: \[hidden\], \[hidden\] \(/],
    [404, errorXml('NoSuchBucket'), 'refused', /NoSuchBucket/],
    [302, '', 'refused', /status 302, and not as S3 would/],
  ] as const
  for (const [status, body, failure, message] of cases) {
    mock.script.push(respond(status, body))
    await t.rejects(store.put('a', text('a')), fails(failure, message), `${status} ${body}`)
  }
  t.equal(mock.requests.length, cases.length, 'each call makes one attempt')
  mock.script.push(
    respond(404, errorXml('NoSuchKey')),
    respond(404, '<html>Not Found</html>'),
    respond(200, '<html>Welcome</html>'),
  )
  await t.rejects(read(store, 'a', 0, 1), fails('missing'))
  await t.rejects(read(store, 'a', 0, 1), fails('refused'), "a proxy's 404 says nothing about the object")
  await t.rejects(store.list(''), fails('refused', /not as S3 would/))
  await t.rejects(store.put('../other/a', []), fails('refused', /is not the key of an object/))
})

t.test('a download that is cut, misplaced or without its range never yields wrong bytes', async (t) => {
  const mock = await startMock(t)
  const store = storeAt(t, mock.endpoint)
  mock.script.push(
    (response) =>
      response
        .writeHead(206, { 'content-length': 4, 'content-range': 'bytes 2-5/10' })
        .write('23', () => response.destroy()),
    respond(206, '0123', { 'content-range': 'bytes 0-3/10' }),
    respond(200, '0123456789'),
  )
  await t.rejects(read(store, 'a', 2, 4), fails('unavailable'))
  await t.rejects(read(store, 'a', 2, 4), fails('unavailable', /bytes 0-3/))
  t.equal(await read(store, 'a', 2, 4), '2345')
})

t.test('a silent server times out, and a connection that was closed while idle is replaced', async (t) => {
  const mock = await startMock(t)
  const store = storeAt(t, mock.endpoint)
  mock.script.push(respond(200), (response) => response.destroy())
  await store.put('a', text('a'))
  await store.put('b', text('b'))
  t.strictSame(
    mock.requests.map(({ body }) => String(body)),
    ['a', 'b', 'b'],
  )
  const impatient = storeAt(t, mock.endpoint, {}, 30)
  mock.script.push(
    () => {},
    (response) => response.writeHead(206, { 'content-length': 2 }).write('a'),
  )
  await t.rejects(impatient.list(''), fails('unavailable', /silent/))
  await t.rejects(read(impatient, 'a', 0, 2), fails('unavailable', /silent/))
})

t.test('the client follows a bucket to its region, and stays there', async (t) => {
  const mock = await startMock(t)
  const store = storeAt(t, mock.endpoint)
  mock.script.push(respond(301, errorXml('PermanentRedirect'), { 'x-amz-bucket-region': 'eu-north-1' }))
  for (const key of 'ab') await store.put(key, [])
  const regions = mock.requests.map(({ headers }) => headers.authorization?.split('/')[2])
  t.strictSame(regions, ['us-east-1', 'eu-north-1', 'eu-north-1'])
})

t.test('a removal notices errors of single keys, and does without the request for many', async (t) => {
  const mock = await startMock(t)
  const store = storeAt(t, mock.endpoint)
  const error = (code: string) => `<Error><Key>k</Key><Code>${code}</Code></Error>`
  mock.script.push(respond(200, `<DeleteResult>${error('NoSuchKey')}${error('AccessDenied')}</DeleteResult>`))
  await t.rejects(store.remove(['a', 'b']), fails('refused', /AccessDenied/))
  mock.script.push(respond(501, errorXml('NotImplemented')), respond(404, errorXml('NoSuchKey')))
  await store.remove(['a', 'b'])
  t.strictSame(
    mock.requests.slice(1).map(({ line }) => line),
    ['POST /logs?delete=', 'DELETE /logs/tier/a', 'DELETE /logs/tier/b'],
  )
})

t.test('a listing skips foreign keys and empty pages', async (t) => {
  const mock = await startMock(t)
  const store = storeAt(t, mock.endpoint)
  const more = '<IsTruncated>true</IsTruncated><NextContinuationToken>a+b/=</NextContinuationToken>'
  mock.script.push(
    listing(['tier/', 'tier/a b'], more),
    listing(['tier/c']),
    listing([], more),
    listing([], more),
  )
  t.strictSame(await store.list(''), { objects: [{ key: 'c', size: 7 }], isTruncated: false })
  t.match(mock.requests[1]?.line, 'continuation-token=a%2Bb%2F%3D')
  await t.rejects(store.list(''), fails('unavailable', /does not advance/))
})

t.test('https trusts AWS_CA_BUNDLE, and refuses an unknown authority', async (t) => {
  const identity = new CertificateAuthority().issue()
  const mock = await startMock(t, identity)
  const AWS_CA_BUNDLE = join(newDirectory(t), 'ca.pem')
  writeFileSync(AWS_CA_BUNDLE, identity.ca)
  await storeAt(t, mock.endpoint, { AWS_CA_BUNDLE }).put('a', [])
  await t.rejects(storeAt(t, mock.endpoint).put('a', []), fails('refused', /certificate/))
})

t.test('the address of a bucket follows the settings, the variables and the profile', async (t) => {
  const AWS_CONFIG_FILE = join(newDirectory(t), 'config')
  writeFileSync(
    AWS_CONFIG_FILE,
    `[profile far]\nregion = ap-south-1\n[profile own]\nservices = mine\ns3 =\n  addressing_style = virtual\n
     [profile both]\nuse_fips_endpoint = True\ns3 =\n  use_dualstack_endpoint = true
     [services mine]\nsts =\n  endpoint_url = http://sts.test\ns3 =\n  endpoint_url = https://s3.test:9000\n`,
  )
  const urlOf = (bucket: string, env = {}, endpoint = '') => {
    const address = bucketAddressOf(
      world.disk,
      { ...isolatedAwsEnv, AWS_CONFIG_FILE, ...env },
      bucket,
      endpoint,
    )
    return bucketUrlOf({ ...address, silenceMsMax: 0 }, address.region).href
  }
  t.equal(urlOf('logs'), 'https://logs.s3.us-east-1.amazonaws.com/')
  t.equal(urlOf('a.b', { AWS_PROFILE: 'far' }), 'https://s3.ap-south-1.amazonaws.com/a.b')
  t.equal(
    urlOf('logs', { AWS_PROFILE: 'far', AWS_REGION: 'cn-north-1\n' }),
    'https://logs.s3.cn-north-1.amazonaws.com.cn/',
  )
  t.equal(urlOf('logs', { AWS_PROFILE: 'own' }), 'https://logs.s3.test:9000/')
  t.equal(
    urlOf('logs', { AWS_ENDPOINT_URL: 'http://a.test', AWS_ENDPOINT_URL_S3: 'http://b.test' }),
    'http://b.test/logs',
  )
  t.equal(
    urlOf('logs', { AWS_ENDPOINT_URL: 'http://a.test' }, 'http://[::1]:9/s3/'),
    'http://[::1]:9/s3/logs',
  )
  t.throws(() => urlOf('logs', { AWS_ENDPOINT_URL: 'http://me:pw@a.test' }), {
    message: /^(?!.*pw).*without credentials/,
  })
  const ignored = { AWS_ENDPOINT_URL: 'http://a.test', AWS_IGNORE_CONFIGURED_ENDPOINT_URLS: 'true' }
  t.equal(urlOf('logs', ignored), urlOf('logs'))
  t.equal(urlOf('logs', { AWS_REGION: 'aws-global' }), urlOf('logs'))
  t.equal(urlOf('logs', { AWS_PROFILE: 'both' }), 'https://logs.s3-fips.dualstack.us-east-1.amazonaws.com/')
  t.equal(urlOf('logs', { AWS_PROFILE: 'both' }, 'http://a.test'), 'http://a.test/logs')
  t.throws(() => urlOf('logs', { AWS_USE_FIPS_ENDPOINT: 'yes' }), { message: /must be true or false/ })
  t.throws(() => urlOf('logs--use1-az4--x-s3'), { message: /directory bucket/ })
  t.throws(() => urlOf('logs', { AWS_REGION: 'a.test/' }), { message: /not the name of a region/ })
})

t.test('credentials are renewed only after an error that they may have caused', async (t) => {
  const mock = await startMock(t)
  const env = { ...keys }
  const store = openS3Store(world, 's3://logs', mock.endpoint, { env })
  t.teardown(() => store.close())
  for (const code of ['InvalidObjectState', 'QuotaExceeded', 'ExpiredToken', 'AccessDenied']) {
    mock.script.push(respond(403, errorXml(code)))
    await t.rejects(read(store, 'a', 0, 1))
    env.AWS_ACCESS_KEY_ID = 'ROTATED'
  }
  t.strictSame(
    mock.requests.map(({ headers }) => headers.authorization?.includes('ROTATED')),
    [false, false, false, true],
  )
})

t.test("requests are signed with the server's time once it has refused this machine's", async (t) => {
  const mock = await startMock(t)
  const store = storeAt(t, mock.endpoint)
  for (const minutes of [20, -600, 0]) {
    const checkTime: Responder = (response, { headers }) => {
      const now = new Date(Date.now() + minutes * 60_000)
      const signed = String(headers['x-amz-date']).replace(/(....)(..)(..T..)(..)/, '$1-$2-$3:$4:')
      if (Math.abs(Date.parse(signed) - now.getTime()) < 900_000) response.end()
      else response.writeHead(403, { date: now.toUTCString() }).end(errorXml('RequestTimeTooSkewed'))
    }
    mock.script.push(checkTime, checkTime, checkTime)
    for (const key of 'ab') await store.put(key, text(key))
    t.strictSame(
      mock.requests.splice(0).map(({ body }) => String(body)),
      ['a', 'a', 'b'],
    )
  }
})

t.test('uploads, and no other requests, ask for the configured encryption', async (t) => {
  const mock = await startMock(t)
  const open = (algorithm: string) =>
    openS3Store(world, 's3://logs', mock.endpoint, {
      env: keys,
      encryption: { algorithm, kmsKeyId: 'alias/logs' },
    })
  const store = open('aws:kms')
  t.teardown(() => store.close())
  await store.put('a', [])
  await read(store, 'a', 0, 1)
  t.match(mock.requests[0]?.headers, {
    'x-amz-server-side-encryption': 'aws:kms',
    'x-amz-server-side-encryption-aws-kms-key-id': 'alias/logs',
    authorization: /x-amz-server-side-encryption/,
  })
  t.notMatch(JSON.stringify(mock.requests[1]?.headers), 'encryption')
  t.throws(() => open('AES256'), { message: /needs lograft.remote.encryption=aws:kms/ })
})

t.test('http goes to HTTP_PROXY, which errors name without its password', async (t) => {
  const [mock, proxy] = [await startMock(t), await startMock(t)]
  const store = storeAt(t, mock.endpoint, {
    no_proxy: '',
    HTTP_PROXY: proxy.endpoint.replace('//', '//me:p%40ss@'),
  })
  await store.put('a', text('a'))
  t.has(proxy.requests[0], {
    line: `PUT ${mock.endpoint}/logs/tier/a`,
    headers: { host: new URL(mock.endpoint).host, 'proxy-authorization': `Basic ${btoa('me:p@ss')}` },
  })
  proxy.script.push(respond(403, errorXml('AccessDenied')), respond(407))
  await t.rejects(store.list(''), fails('refused', /AccessDenied/))
  t.equal(mock.connections, 0)
  mock.script.push((response) => response.destroy())
  await t.rejects(store.list(''), fails('refused', /through the proxy http:..127.*status 407/))
})

for (const scheme of ['http', 'https']) {
  t.test(`https is tunneled through an ${scheme} proxy`, async (t) => {
    const identity = new CertificateAuthority().issue()
    const mock = await startMock(t, identity)
    const proxy = await startProxy(t, mock, scheme === 'https' ? identity : undefined)
    const AWS_CA_BUNDLE = join(newDirectory(t), 'ca.pem')
    writeFileSync(AWS_CA_BUNDLE, identity.ca)
    const env = { AWS_CA_BUNDLE, no_proxy: '', HTTPS_PROXY: proxy.endpoint.replace('//', '//me:pw@') }
    const store = storeAt(t, mock.endpoint, env)
    for (const key of 'abc') await store.put(key, text(key))
    t.strictSame(
      proxy.tunnels.map(({ url, headers }) => [url, headers['proxy-authorization']]),
      [[new URL(mock.endpoint).host, `Basic ${btoa('me:pw')}`]],
    )
    t.notMatch(JSON.stringify(mock.requests), 'proxy-authorization')
    await t.rejects(
      storeAt(t, mock.endpoint, { ...env, AWS_CA_BUNDLE: '' }).list(''),
      fails('refused', /certificate/),
    )
    proxy.status = 403
    await t.rejects(storeAt(t, mock.endpoint, env).list(''), fails('refused', /proxy .* did not connect/))
    mock.script.push(...Array<Responder>(3).fill(() => {}))
    proxy.status = 200
    await t.rejects(storeAt(t, mock.endpoint, env, 100).list(''), fails('unavailable', /silent|timed out/))
    proxy.status = null
    await t.rejects(storeAt(t, mock.endpoint, env, 30).list(''), fails('unavailable', /proxy timed out/))
  })
}

t.test('a proxy that fails is named, and never bypassed', async (t) => {
  const [mock, proxy] = [await startMock(t), await startMock(t)]
  const env = { no_proxy: '', HTTP_PROXY: proxy.endpoint }
  for (const failure of [respond(407), respond(200, 'Log in', { 'content-type': 'text/html' })]) {
    proxy.script.splice(0, Infinity, failure, failure, failure)
    await t.rejects(read(storeAt(t, mock.endpoint, env), 'a', 0, 6), /through the proxy/)
  }
  const socks = { ...env, HTTP_PROXY: proxy.endpoint.replace('http', 'socks5') }
  await t.rejects(storeAt(t, mock.endpoint, socks).list(''), /HTTP_PROXY must be .* NO_PROXY/)
  t.equal(mock.requests.length, 0)
})
