import { once } from 'node:events'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { inspect } from 'node:util'
import t, { type Test } from 'tap'
import { SchemaRegistry } from '../../../client/client.ts'
import { CertificateAuthority } from '../../support/certificates.ts'
import { failure } from '../failure.ts'

const authority = new CertificateAuthority()
const { key, cert, ca } = authority.issue()
const tls = { key, cert, ca }

/** A registry that requires a client certificate and one of the `accepted` headers. */
async function listen(t: Test, ...accepted: string[]) {
  const seen = { connections: 0, headers: [] as unknown[] }
  const server = createServer(
    { ...tls, requestCert: true },
    ({ headers: { authorization = '' } }, response) => {
      seen.headers.push(authorization)
      response.statusCode = accepted.includes(authorization) ? 200 : 401
      response.end(
        JSON.stringify(response.statusCode === 200 ? { schema: '"int"' } : { message: 'Unauthorized' }),
      )
    },
  )
  server.on('connection', () => seen.connections++)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => server.close().closeAllConnections())
  return { url: `https://127.0.0.1:${(server.address() as AddressInfo).port}`, seen, accepted }
}

t.test('Basic authentication over mutual TLS; failures are not retried', async (t) => {
  const { url, seen } = await listen(t, `Basic ${btoa('alice:sesame')}`)
  const registry = new SchemaRegistry({ url, tls, auth: { username: 'alice', password: 'sesame' } })
  t.match(await registry.schema(1), { schema: '"int"' })
  t.notMatch(inspect(registry, { depth: null, showHidden: true }), /sesame|Basic|PRIVATE/)
  const wrong = new SchemaRegistry({ url, tls, auth: { username: 'alice', password: 'wrong' } })
  t.match(await failure(wrong.schema(1)), { status: 401, retriable: false, advice: /credentials/ })
  t.match(await failure(new SchemaRegistry({ url }).schema(1)), { retriable: false, message: /not trusted/ })
  t.match(await failure(new SchemaRegistry({ url, tls: {} }).schema(1)), {
    retriable: false,
    message: /not trusted/,
  })
  t.equal(seen.connections, 4)
})

t.test('a token is shared, and replaced once when it is rejected', async (t) => {
  const { url, seen, accepted } = await listen(t, 'Bearer 1', 'Bearer 2')
  let calls = 0
  const registry = new SchemaRegistry({ url, tls, auth: { token: async () => String(++calls) } })
  await Promise.all([registry.schema(1), registry.schema(2)])
  accepted.shift()
  await registry.schema(3)
  accepted.shift()
  t.match(await failure(registry.schema(4)), { status: 401 })
  t.strictSame(
    seen.headers,
    [1, 1, 1, 2, 2, 3].map((token) => `Bearer ${token}`),
  )
})

t.test('options that would expose a secret are rejected', async (t) => {
  const error = await failure(() => new SchemaRegistry({ url: 'https://alice:sesame@registry' }))
  t.match(error.message, /must not contain credentials/)
  t.notMatch(error.message, /sesame/)
  t.throws(() => new SchemaRegistry({ url: 'http://registry', tls }), /tls needs https/)
})
