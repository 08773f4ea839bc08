// Under jest, what Node's own modules create is no instance of the global Error, RangeError or Promise.
const { generateKeyPairSync, sign } = require('node:crypto')
const { globSync, mkdtempSync, readFileSync, writeFileSync } = require('node:fs')
const { readFile } = require('node:fs/promises')
const { createRequire } = require('node:module')
const { pathToFileURL } = require('node:url')
const { promisify } = require('node:util')
const { gunzip, gzip } = require('node:zlib')
const { startCluster } = require('lograft')
const { Client, ConnectFailed, KafkaError } = require('lograft/client')

jest.setTimeout(120_000)
const events = []
let cluster
let client
beforeAll(async () => {
  const onEvent = (event) => events.push(event)
  cluster = await startCluster({ http: true, dataDir: mkdtempSync('data-'), onEvent })
  const logger = { debug() {}, info() {}, warn: onEvent, error: onEvent }
  client = new Client({ bootstrap: cluster.bootstrap, logger })
})
afterAll(async () => {
  await client.close()
  await cluster.stop()
  expect(events.filter(({ level }) => level !== 'debug' && level !== 'info')).toEqual([])
})

async function valuesOf(reader, topic) {
  const values = []
  for await (const { value } of reader.consumer({ topics: [topic], from: 'beginning', stopAtEnd: true })) {
    values.push(value)
  }
  return values
}

test.each(['gzip', 'snappy', 'lz4', 'zstd'])('large batches with %s', async (topic) => {
  const values = Array.from({ length: 200 }, (_, n) => `${n} ${'some text '.repeat(200)}`)
  await client.producer({ compression: topic }).sendAll(values.map((value) => ({ topic, value })))
  expect((await valuesOf(client, topic)).map(String)).toEqual(values)
})

test("a serde that returns a promise of Node's realm", async () => {
  const value = {
    serialize: (text) => promisify(gzip)(text),
    deserialize: (bytes) => promisify(gunzip)(bytes),
  }
  const typed = client.typed({ zipped: { value } })
  await typed.producer().send('zipped', 'paid')
  expect((await valuesOf(typed, 'zipped')).map((bytes) => bytes.toString())).toEqual(['paid'])
})

test('a batch that decompresses beyond the limit is named as such', async () => {
  await client.producer({ compression: 'gzip' }).send({ topic: 'large', value: 'a'.repeat(500_000) })
  const consumer = client.consumer({ topics: ['large'], from: 'beginning', expandedBytesMax: 100_000 })
  await expect(consumer[Symbol.asyncIterator]().next()).rejects.toThrow(/more than 100000 bytes/)
  await consumer.close()
})

test('an error names the system error that caused it', async () => {
  const port = Number(cluster.bootstrap[0].split(':')[1])
  await expect(startCluster({ port })).rejects.toThrow(/EADDRINUSE/)
})

test('errors are instances of the exported classes', async () => {
  const stopped = await startCluster()
  await stopped.stop()
  const lost = new Client({ bootstrap: stopped.bootstrap, bootstrapTimeoutMs: 0 })
  const error = await lost
    .admin()
    .listTopics()
    .catch((thrown) => thrown)
  await lost.close()
  expect(error).toBeInstanceOf(KafkaError)
  expect(error).toBeInstanceOf(Error)
  expect(error instanceof ConnectFailed || error.cause instanceof ConnectFailed).toBe(true)
})

test.each([
  ['AVRO', '{"type":"record","name":"Order","fields":[{"name":"id","type":"long"}]}'],
  ['JSON', '{"type":"object","properties":{"id":{"type":"string","pattern":"^a"}}}'],
  ['PROTOBUF', 'syntax = "proto3"; message Order { int64 id = 1; }'],
])('the registry accepts a schema of type %s', async (schemaType, schema) => {
  const response = await fetch(`${cluster.brokers[0].http}/subjects/${schemaType}/versions`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ schemaType, schema }),
  })
  expect(await response.json()).toMatchObject({ id: expect.any(Number) })
})

test('the console is served', async () => {
  const page = require
    .resolve('lograft/package.json')
    .replace('package.json', 'build/bundle/console/index.html')
  const response = await fetch(`${cluster.brokers[0].http}/console/`)
  expect(await response.text()).toBe(await readFile(page, 'utf8'))
})

test('a token is verified, although jose is only an ES module', async () => {
  const { publicKey, privateKey } = generateKeyPairSync('ed25519')
  writeFileSync('keys.json', JSON.stringify({ keys: [publicKey.export({ format: 'jwk' })] }))
  const signed = [{ alg: 'EdDSA' }, { iss: 'us', sub: 'eve', exp: Math.floor(Date.now() / 1000) + 3600 }]
    .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
    .join('.')
  const token = `${signed}.${sign(null, Buffer.from(signed), privateKey).toString('base64url')}`
  const secured = await startCluster({
    settings: {
      'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT',
      'sasl.enabled.mechanisms': 'OAUTHBEARER',
      'sasl.oauthbearer.expected.issuer': 'us',
      'sasl.oauthbearer.jwks.endpoint.url': pathToFileURL('keys.json').href,
    },
  })
  const user = new Client({
    bootstrap: secured.bootstrap,
    sasl: { mechanism: 'OAUTHBEARER', token: () => token },
  })
  try {
    expect(await user.admin().listTopics()).toEqual([])
  } finally {
    await user.close()
    await secured.stop()
  }
})

/** These are only ES modules. The command line runs in a process of its own, so jest never has to load them. */
const commandLineDependencies = ['commander', 'cross-spawn']

test('no file of the CommonJS copy names a dependency of the command line', () => {
  const directory = require.resolve('lograft/package.json').replace('package.json', 'build/commonjs')
  const files = globSync('**/*.js', { cwd: directory })
  expect(files.length).toBeGreaterThan(0)
  const specifier = new RegExp(`["'](${commandLineDependencies.join('|')})["'/]`)
  expect(files.filter((file) => specifier.test(readFileSync(`${directory}/${file}`, 'utf8')))).toHaveLength(0)
})

test('every entry point and every other dependency loads', () => {
  const { exports, dependencies } = require('lograft/package.json')
  for (const path of Object.keys(exports)) expect(require(`lograft${path.slice(1)}`)).toBeDefined()
  // Bundled dependencies are below lograft, where the application does not find them.
  const requireAsLograft = createRequire(require.resolve('lograft/package.json'))
  for (const name of Object.keys(dependencies))
    if (![...commandLineDependencies, 'jose'].includes(name)) expect(requireAsLograft(name)).toBeDefined()
})
