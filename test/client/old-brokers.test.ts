// @slow runs a broker, and groups that rebalance
/** The client against a broker that offers only the APIs and versions of an old release of Kafka. */
import t from 'tap'
import { nodeTransport, type Stream, type Transport } from '../../client/base/transport.ts'
import { Reader } from '../../src/base/bytes.ts'
import { Writer } from '../../src/base/writer.ts'
import { ApiVersions } from '../../src/protocol/apis/api-versions.ts'
import { startBroker } from '../support/process-cluster.ts'
import { whole } from '../support/whole.ts'
import { readAll, values } from './contract/context.ts'
import { createClient, warningLogger } from './create-client.ts'
import { failure } from './failure.ts'

/** The highest version of each API, in the order of their keys. @source kversion of franz-go 1.22 */
const releases = {
  '0.11': '3 5 2 4 0 0 3 1 3 3 1 2 1 1 1 1 1 0 1 2 1 0 0 0 0 0 0 0 0 0 0 0 0 0',
  '2.0': '6 8 3 6 1 0 4 1 4 4 2 3 2 2 2 2 2 1 2 3 2 1 1 1 1 1 1 0 1 1 1 1 2 1 1 1 0 1 1 1 1 1 1',
  '2.4': '8 11 5 9 4 2 6 3 8 6 3 6 4 4 4 5 3 1 3 5 4 1 2 3 1 1 1 0 2 1 1 1 2 1 1 1 1 1 2 1 1 1 2 2 1 0 0 0',
}

/** The size and the correlation id. */
const headerBytes = 8

function limitVersions(frame: Buffer, highest: readonly number[]): Buffer {
  const { apiKeys } = ApiVersions.decodeResponse(new Reader(frame, headerBytes), ApiVersions.clientMax)
  const offered = apiKeys
    .filter(({ apiKey }) => apiKey < highest.length)
    .map(({ apiKey }) => ({ apiKey, minVersion: 0, maxVersion: highest[apiKey] ?? 0 }))
  const writer = new Writer()
  writer.int32(0)
  writer.int32(frame.readInt32BE(4))
  ApiVersions.encodeResponse(writer, { errorCode: 0, apiKeys: offered }, ApiVersions.clientMax)
  writer.patchInt32(0, writer.size - 4)
  return writer.toBuffer()
}

/** Rewrites the first response of each connection, which is that to ApiVersions. */
function transportOf(highest: readonly number[]): Transport {
  const connect: Transport['net']['connect'] = async (options) => {
    const inner = await nodeTransport.net.connect(options)
    const outer: Stream = { ...inner }
    let first = Buffer.alloc(0)
    inner.onClose = (fault) => outer.onClose(fault)
    inner.onDrain = () => outer.onDrain()
    inner.onData = (chunk) => {
      first = Buffer.concat([first, chunk])
      if (first.length < 4 || first.length < 4 + first.readInt32BE(0)) return
      inner.onData = (later) => outer.onData(later)
      outer.onData(limitVersions(first, highest))
    }
    return outer
  }
  return { ...nodeTransport, net: { connect } }
}

const { bootstrap } = await startBroker(t, { 'default.replication.factor': 1 })

for (const [release, versions] of Object.entries(releases)) {
  await t.test(
    `Kafka ${release}: topics, groups and transactions work, and the rest is refused`,
    async (t) => {
      const { logger, warnings } = warningLogger()
      const client = createClient(t, bootstrap, {
        transport: transportOf(versions.split(' ').map(Number)),
        logger,
      })
      const admin = client.admin()
      const [topic, groupId] = [`orders-${release}`, `billing-${release}`]
      await admin.createTopics([{ name: topic }])
      const record = (value: string) => ({ topic, partition: 0, value })

      await client.producer({ compression: 'gzip' }).send(record('plain'))
      const transactional = client.producer({ transactionalId: release })
      const aborted = transactional.transaction()
      await aborted.send(record('aborted'))
      await aborted.abort()
      await transactional.transaction((transaction) => transaction.send(record('committed')))
      await transactional.transaction((transaction) => transaction.send(record('last')))

      const member = { groupId, topics: [topic], from: 'beginning', isolation: 'read_committed' } as const
      const consumer = client.consumer({ ...member, groupInstanceId: 'one' })
      const read: string[] = []
      for await (const { value } of consumer) {
        if (read.push(String(value)) < 3) continue
        t.match(
          await admin.describeGroup(groupId),
          whole({ type: 'classic', members: [{ clientId: 'lograft' }] }),
        )
        await consumer.commit()
        break
      }
      await consumer.close()
      t.strictSame(read, ['plain', 'committed', 'last'])
      t.match(await admin.committedOffsets(groupId), whole([{ topic, partition: 0, offset: Number }]))
      t.ok((await admin.listGroups()).some((group) => group.groupId === groupId))
      const all = client.consumer({
        topics: [topic],
        from: 'beginning',
        isolation: 'read_uncommitted',
        stopAtEnd: true,
      })
      t.strictSame(values(await readAll(all)), ['plain', 'aborted', 'committed', 'last'])

      const newer = {
        append: () =>
          client.producer().append({ topic, partition: 0, expectedOffset: 0, records: [{ value: 'x' }] }),
        listTransactions: () => admin.listTransactions(),
        describeClientQuotas: () => admin.describeClientQuotas(),
        shareConsumer: () =>
          client.shareConsumer({ groupId: 'queue', discardFailed: true, topics: [topic] }).run(() => {}),
      }
      for (const [name, call] of Object.entries(newer))
        t.match(await failure(call()), { code: 'UNSUPPORTED_VERSION', retriable: false }, name)
      await admin.deleteTopics([topic])
      t.strictSame(warnings, [])
    },
  )
}
