/** The smallest input for each fault that the fuzzer has found. */

import t from 'tap'
import { crc32c } from '../../src/base/crc32c.ts'
import { errorName } from '../../src/base/error-codes.ts'
import { Faulted } from '../../src/base/errors.ts'
import { PrincipalRules } from '../../src/config/principal-rules.ts'
import { readChanges } from '../../src/executor/replay.ts'
import { batchesOf } from '../../src/log/recovery/dump.ts'
import { encodeEntry } from '../../src/log/state/control-log-format.ts'
import { transactionFromWire } from '../../src/machines/transactions/changes.ts'
import { transactionsImage } from '../../src/machines/transactions/image.ts'
import { CreateTopics } from '../../src/protocol/apis/create-topics.ts'
import { DescribeGroups } from '../../src/protocol/apis/describe-groups.ts'
import { DescribeUserScramCredentials } from '../../src/protocol/apis/describe-user-scram-credentials.ts'
import { ListOffsets } from '../../src/protocol/apis/list-offsets.ts'
import { Produce } from '../../src/protocol/apis/produce.ts'
import {
  buildEndTransactionMarker,
  readEndTransactionMarker,
} from '../../src/records/end-transaction-marker.ts'
import { append, Bench, batchAt, directory, flush, segmentPath, startEpoch } from '../log/fixture.ts'
import { Node } from '../support/node.ts'
import { settingsOf } from '../support/settings.ts'
import { whole } from '../support/whole.ts'
import { sealBatch } from './batches.ts'

/** With a valid checksum, and a byte too many in its last record. */
const withStrayByte = (batch: Buffer) => sealBatch(Buffer.concat([batch, Buffer.from([1])]))

function withHugeProducerId(): Buffer {
  const batch = batchAt(0, 1, { producerId: 1, producerEpoch: 0, baseSequence: 0 })
  batch.writeBigInt64BE(2n ** 56n, 43)
  return sealBatch(batch)
}

async function openLog() {
  const bench = new Bench()
  const log = await bench.open()
  startEpoch(log)
  return { bench, log }
}

t.test('a producer id beyond 2^53, which no snapshot of producers can hold, is rejected', async (t) => {
  const node = await Node.start(t)
  await node.createTopic('a')
  const topicData = [{ name: 'a', partitionData: [{ index: 0, records: [withHugeProducerId()] }] }]
  const { responses } = await node.ask(Produce, { acks: -1, timeoutMs: 1000, topicData })
  t.equal(errorName(responses[0]?.partitionResponses[0]?.errorCode ?? -1), 'INVALID_RECORD')
})

t.test('a log that already holds such a producer id rolls, closes and opens', async (t) => {
  const { bench, log } = await openLog()
  log.append(withHugeProducerId())
  for (let i = 0; i < 5; i++) append(log, { size: 500 })
  await flush(log)
  await log.close()
  t.equal((await bench.open()).end, 6)
})

t.test('an error message that quotes the longest name fits into its response', async (t) => {
  const node = await Node.start(t)
  const name = 'x'.repeat(32_767)
  const topic = { name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }
  const created = await node.ask(CreateTopics, { topics: [topic, topic], timeoutMs: 1000 })
  t.match(created.topics, whole([{ errorMessage: /^topic 'x+\.\.\.x+' is named more than once/ }]))
  const users = await node.ask(DescribeUserScramCredentials, { users: [{ name }] })
  t.match(users.results, whole([{ errorMessage: /does not exist/ }]))
  await node.commit('g', 'a', 0)
  t.match(
    (await node.ask(DescribeGroups, { groups: [name] }, 6)).groups,
    whole([{ errorMessage: /not found/ }]),
  )
})

t.test('ListOffsets by time on a damaged segment returns a storage error', async (t) => {
  const node = await Node.start(t)
  const id = await node.createTopic('a', 1, { 'segment.ms': '1000' })
  await node.produce('a', ['first segment'])
  await node.clock.advance(2000)
  await node.produce('a', ['second segment'])
  await node.stop()
  node.disk.damage(`${node.directoryOf(id)}/${'0'.repeat(20)}.log`, (bytes) => bytes.fill(0xff, 65, 70))
  await node.start()
  const topics = [{ name: 'a', partitions: [{ partitionIndex: 0, timestamp: 0 }] }]
  const response = await node.ask(ListOffsets, { replicaId: -1, isolationLevel: 0, topics })
  t.equal(errorName(response.topics[0]?.partitions[0]?.errorCode ?? -1), 'KAFKA_STORAGE_ERROR')
})

t.test('a journal with valid checksums and invalid entries is damage', async (t) => {
  const place = { offset: 0, position: 1, epoch: 1 }
  const tooShort = Buffer.from('000000010000000001', 'hex')
  tooShort.writeUInt32BE(crc32c(tooShort.subarray(8)), 4)
  const entries = {
    'too short': tooShort,
    'a repeated epoch': encodeEntry({
      kind: 'controlEntry',
      placed: { ...place, controlEntry: { kind: 'epochStart', leaderId: 1 } },
    }),
    'a log start after the control entry': encodeEntry({
      kind: 'controlEntry',
      placed: { ...place, controlEntry: { kind: 'logStart', offset: 9 } },
    }),
  }
  for (const [title, entry] of Object.entries(entries)) {
    const { bench, log } = await openLog()
    await flush(log)
    await log.close()
    bench.disk.damage(`${directory}/journal`, (bytes) => Buffer.concat([bytes, entry]))
    await t.rejects(bench.open(), Faulted, title)
  }
})

t.test('an index with a valid checksum that points beyond its segment is rebuilt', async (t) => {
  const { bench, log } = await openLog()
  for (let i = 0; i < 30; i++) append(log, { size: 40 })
  await flush(log)
  await log.close()
  bench.disk.damage(segmentPath(0, '.index'), (bytes) => {
    bytes.writeUInt32BE(1 << 20, 4)
    bytes.writeUInt32BE(crc32c(bytes.subarray(0, -4), 0), bytes.length - 4)
    return bytes
  })
  const offset = bench.disk.bytesOf(segmentPath(0, '.index')).readUInt32BE(0)
  const read = await (await bench.open()).read(offset, {
    boundOffset: offset + 1,
    maxBytes: 1000,
    minOne: true,
  })
  t.equal(read.nextOffset, offset + 1)
})

t.test("malformed records that the broker has written itself are damage, not a client's fault", async (t) => {
  const marker = { producerId: 1, producerEpoch: 0, coordinatorEpoch: 0, isCommit: true }
  t.throws(() => readEndTransactionMarker(withStrayByte(buildEndTransactionMarker(marker, 0)), 0), {
    name: 'Malformed',
  })
  const { log } = await openLog()
  const batch = batchAt(0, 1)
  batch[61] = 0x7f
  log.append(sealBatch(batch))
  await flush(log)
  await t.rejects(
    readChanges(log, 0, 1, () => null),
    Faulted,
  )
})

t.test('a stored transaction with an unknown phase is damage', async (t) => {
  t.throws(() => transactionFromWire({ phase: -1 } as never), { name: 'Malformed' })
})

t.test('a segment whose batches end at a different offset than its index is damaged', async (t) => {
  const { bench, log } = await openLog()
  const size = append(log, { size: 400 }).length
  for (let i = 0; i < 8; i++) append(log, { size: 400 })
  await flush(log)
  const last = (log.segmentSummaries[1]?.baseOffset ?? 0) - 1
  await log.close()
  bench.disk.damage(segmentPath(0), (bytes) => {
    bytes.writeInt32BE(512, last * size + 23)
    sealBatch(bytes.subarray(last * size, (last + 1) * size)).copy(bytes, last * size)
    return bytes
  })
  const again = await bench.open()
  await t.rejects(
    async () => again.read(last, { boundOffset: again.end, maxBytes: 5000, minOne: true }),
    Faulted,
  )
})

t.test('a principal mapping rule that is too large to compile is rejected when it is read', async (t) => {
  const settings = settingsOf({ 'ssl.principal.mapping.rules': `RULE:${'x'.repeat(40_000)}/a/` })
  t.throws(() => new PrincipalRules(settings.ofListener('SSL')), /Regular expression too large/)
})

t.test('an image that is too short for its version is damage', async (t) => {
  t.throws(() => transactionsImage.decode(Buffer.from([0])), { name: 'Malformed' })
})

t.test('a stored batch with an unknown codec ends a dump as damage', async (t) => {
  const { bench, log } = await openLog()
  const size = append(log).length
  await flush(log)
  await log.close()
  bench.disk.damage(segmentPath(0), (bytes) => {
    bytes.writeInt16BE(7, 21)
    sealBatch(bytes.subarray(0, size)).copy(bytes)
    return bytes
  })
  const batches = batchesOf(bench.mount, { path: segmentPath(0), directory, baseOffset: 0, bytes: size })
  t.strictSame(await batches.next(), {
    done: true,
    value: { position: 0, detail: 'a batch with the unknown codec 7' },
  })
})
