/** The handshake: brokers of any version, and what they answer to ApiVersions. */
import t from 'tap'
import { UnsupportedVersion } from '../../../client/base/errors.ts'
import { errorCode } from '../../../src/base/error-codes.ts'
import { Writer } from '../../../src/base/writer.ts'
import { ApiVersions } from '../../../src/protocol/apis/api-versions.ts'
import { Metadata } from '../../../src/protocol/apis/metadata.ts'
import { createImpatientClient } from '../create-client.ts'
import { failure } from '../failure.ts'
import { hangUp, ScriptedBroker, silence } from '../scripted-broker.ts'

t.test('versions', async (t) => {
  await t.test('a broker with older versions of ApiVersions gets a request that it knows', async (t) => {
    const broker = await ScriptedBroker.listen(t)
    broker.on(ApiVersions, (_, { version, socket }) => {
      if (version <= 2) return broker.apiVersions()
      // Responds in the format of version 0 to any version (KIP-511).
      const writer = new Writer()
      writer.int32(4 + 2 + 4 + 6)
      writer.int32(1)
      writer.int16(errorCode('UNSUPPORTED_VERSION'))
      writer.int32(1)
      writer.int16(18)
      writer.int16(0)
      writer.int16(2)
      socket.write(writer.toBuffer())
      return silence
    })
    t.match(await createImpatientClient(t, broker.bootstrap).admin().describeCluster(), {
      clusterId: 'scripted',
    })
    t.same(broker.seen.map(({ api, version }) => `${api} ${version}`).slice(0, 2), [
      'ApiVersions 4',
      'ApiVersions 2',
    ])
  })
  await t.test('a broker that closes the connection at ApiVersions v4 gets v0', async (t) => {
    const broker = await ScriptedBroker.listen(t)
    broker.on(ApiVersions, (_, { version }) => (version > 0 ? hangUp : broker.apiVersions()))
    t.match(await createImpatientClient(t, broker.bootstrap).admin().describeCluster(), {
      clusterId: 'scripted',
    })
  })
  await t.test('a broker without a common version of an API', async (t) => {
    const broker = await ScriptedBroker.listen(t)
    broker.on(ApiVersions, () => broker.apiVersions((api) => api.name !== 'ListGroups'))
    const error = await failure(createImpatientClient(t, broker.bootstrap).admin().listGroups())
    t.type(error, UnsupportedVersion)
    t.match(
      error.message,
      /supports no version of ListGroups that this client knows: it does not support this API/,
    )

    broker.on(ApiVersions, () => ({
      errorCode: 0,
      apiKeys: [{ apiKey: Metadata.key, minVersion: 90, maxVersion: 99 }],
    }))
    const newer = await failure(createImpatientClient(t, broker.bootstrap).admin().describeCluster())
    t.match(newer.message, /it supports versions 90 to 99, this client 0 to \d+/)
  })
  await t.test('an old broker gets requests in versions that it knows', async (t) => {
    const broker = await ScriptedBroker.listen(t, { orders: 2 })
    broker.on(ApiVersions, () => ({
      errorCode: 0,
      apiKeys: broker
        .apiVersions()
        .apiKeys.map((row) => ({ ...row, maxVersion: Math.max(row.minVersion, 3) })),
    }))
    const client = createImpatientClient(t, broker.bootstrap)
    t.equal((await client.admin().listTopics()).length, 1)
    t.match(await client.producer().send({ topic: 'orders', value: 'x', partition: 1 }), {
      offset: 0,
      partition: 1,
    })
    t.ok(broker.seen.every(({ api, version }) => api === 'ApiVersions' || version <= 3))
  })
})
