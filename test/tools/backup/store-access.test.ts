/** Which S3 server the check of a backup uses. Opening a store makes no request. */
import t from 'tap'
import { nodeWorld } from '../../../src/io/node-world.ts'
import { type StoreFlags, storeAccess } from '../../../src/tools/backup/store-access.ts'

async function serverFor(endpoint: string | null, flags: StoreFlags = {}): Promise<string> {
  const recorded = { url: 's3://bucket/prefix', ...(endpoint !== null && { endpoint }) }
  const store = await storeAccess(nodeWorld(), flags).open(recorded)
  store.close()
  return store.endpoint ?? 'Amazon'
}

t.test('a backup cannot direct the credentials to a different machine', async (t) => {
  const { env } = process
  t.teardown(() => void Object.assign(process, { env }))
  process.env = { AWS_CONFIG_FILE: '/no/such/file', AWS_SHARED_CREDENTIALS_FILE: '/no/such/file' }
  const named = 'https://s3.invalid/'
  for (const endpoint of [named, 'http://127.0.0.1.invalid', 'http://localhost:1@s3.invalid'])
    await t.rejects(serverFor(endpoint), /confirm it with --remote-endpoint/)
  await t.rejects(serverFor(named, { remoteUrl: 's3://moved' }), /confirm it/)
  await t.rejects(serverFor(null), /does not say which server/)
  t.equal(await serverFor(named, { remoteEndpoint: named }), named)
  t.equal(await serverFor('http://127.0.0.1:8333'), 'http://127.0.0.1:8333/')
  t.equal(await serverFor(''), 'Amazon')

  process.env.AWS_ENDPOINT_URL = 'https://own.invalid/'
  for (const endpoint of [named, null]) t.equal(await serverFor(endpoint), 'https://own.invalid/')
})
