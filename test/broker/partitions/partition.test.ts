/** One partition on a real log and a single voter, used through the request handlers. */
import t from 'tap'
import { errorCode } from '../../../src/base/error-codes.ts'
import { DeleteRecords } from '../../../src/protocol/apis/delete-records.ts'
import { DescribeProducers } from '../../../src/protocol/apis/describe-producers.ts'
import { Fetch } from '../../../src/protocol/apis/fetch.ts'
import { ListOffsets } from '../../../src/protocol/apis/list-offsets.ts'
import { OffsetForLeaderEpoch } from '../../../src/protocol/apis/offset-for-leader-epoch.ts'
import { Produce } from '../../../src/protocol/apis/produce.ts'
import * as batch from '../../../src/records/batch.ts'
import { readRecords } from '../../../src/records/records.ts'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import type { DiskOperation } from '../../../src/testkit/world/sim-disk.ts'
import { batchOf, topicId } from '../../handlers/fixture.ts'
import { turns } from '../../server/world.ts'
import { whole } from '../../support/whole.ts'
import { Machine, type Opened } from './fixture.ts'

const produce = (acks: number, records: Buffer) => ({
  acks,
  timeoutMs: 5000,
  topicData: [{ name: 'events', partitionData: [{ index: 0, records: [records] }] }],
})

async function send({ ask }: Opened, acks: number, records: Buffer) {
  return (await ask(Produce, 9, produce(acks, records)))?.responses[0]?.partitionResponses[0]
}

async function read({ ask }: Opened, fetchOffset: number, rest: { maxWaitMs?: number } = {}) {
  const answer = await ask(Fetch, 12, {
    maxWaitMs: 0,
    minBytes: 1,
    topics: [
      { topic: 'events', topicId, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1 << 20 }] },
    ],
    ...rest,
  })
  const row = answer?.responses[0]?.partitions[0]
  const bytes = Buffer.concat(row?.records ?? [])
  const values: [number, string][] = []
  for (let at = 0; at < bytes.length; at += batch.batchSize(bytes, at)) {
    for (const record of readRecords(bytes, at, { maxExpandedBytes: 1 << 20 })) {
      values.push([record.offset, String(record.value)])
    }
  }
  return {
    errorCode: row?.errorCode,
    highWatermark: row?.highWatermark,
    logStartOffset: row?.logStartOffset,
    bytes,
    values,
  }
}

const list = async ({ ask }: Opened, timestamp: number) =>
  (
    await ask(ListOffsets, 7, {
      replicaId: -1,
      topics: [{ name: 'events', partitions: [{ partitionIndex: 0, timestamp }] }],
    })
  )?.topics[0]?.partitions[0]

t.test('consumers get the produced bytes with offset and epoch set, also after a restart', async (t) => {
  const machine = new Machine()
  let broker = await machine.open()
  const sent = [batchOf(['a', 'b']), batchOf(['c']), batchOf(['d', 'e', 'f'])]
  const asSent = sent.map((bytes) => Buffer.from(bytes))
  for (const [i, records] of sent.entries()) {
    t.match(await send(broker, -1, records), { errorCode: 0, baseOffset: [0, 2, 3][i] as number })
  }
  const epoch = broker.replica.epoch
  for (const again of [false, true]) {
    if (again) {
      await broker.close()
      broker = await machine.open()
      t.ok(broker.replica.epoch > epoch)
    }
    const { bytes, values, highWatermark } = await read(broker, 0)
    t.equal(highWatermark, 6)
    t.same(values, [
      [0, 'a'],
      [1, 'b'],
      [2, 'c'],
      [3, 'd'],
      [4, 'e'],
      [5, 'f'],
    ])
    let at = 0
    for (const original of asSent) {
      t.ok(
        bytes.subarray(at + 16, at + original.length).equals(original.subarray(16)),
        'the bytes from the checksum on are those of the producer',
      )
      t.equal(batch.leaderEpoch(bytes, at), epoch)
      at += original.length
    }
    t.equal(at, bytes.length)
  }
  t.same(
    (await read(broker, 4)).values[0],
    [3, 'd'],
    'a fetch begins with the batch that contains the offset',
  )
  const end = (leaderEpoch: number) =>
    broker.ask(OffsetForLeaderEpoch, 4, {
      topics: [{ topic: 'events', partitions: [{ partition: 0, leaderEpoch }] }],
    })
  t.match((await end(epoch))?.topics[0]?.partitions[0], { errorCode: 0, leaderEpoch: epoch, endOffset: 6 })
  const now = broker.replica.epoch
  t.ok(now > epoch, 'the new epoch has no record yet')
  t.match((await end(now))?.topics[0]?.partitions[0], { errorCode: 0, leaderEpoch: now, endOffset: 6 })
  t.match(await send(broker, -1, batchOf(['g'])), { baseOffset: 6 }, 'a restart uses up no offset')
  await broker.close()
})

t.test('one sync covers all requests of that time, and no answer is sent before it', async (t) => {
  let syncs = 0
  let release: () => void = () => {}
  let isHeld = false
  const device = (operation: DiskOperation) => {
    if (operation.kind !== 'sync' || !operation.path.endsWith('.log')) return Promise.resolve()
    syncs++
    return isHeld ? new Promise<void>((resolve) => (release = resolve)) : Promise.resolve()
  }
  const broker = await new Machine({ device }).open({}, 1 << 20)
  await send(broker, -1, batchOf(['first']))
  syncs = 0
  isHeld = true
  let answered = 0
  const waiting = read(broker, 1, { maxWaitMs: 60_000 })
  const requests = Array.from({ length: 50 }, async (_, i) => {
    const row = await send(broker, -1, batchOf([`v${i}`]))
    answered++
    return row
  })
  await turns()
  t.same(
    [answered, syncs, broker.replica.highWatermark],
    [0, 1, 1],
    'no record is committed while the disk is busy',
  )
  isHeld = false
  release()
  const rows = await Promise.all(requests)
  t.same(
    rows.map((row) => row?.baseOffset),
    Array.from({ length: 50 }, (_, i) => i + 1),
  )
  t.ok(syncs <= 2, `${syncs} syncs for 50 requests`)
  t.ok((await waiting).values.length > 0, 'the waiting fetch is answered')
  await broker.close()
})

t.test('acks=1 survives a crash of the process, acks=all a power failure', async (t) => {
  const machine = new Machine({ canLosePower: true })
  let broker = await machine.open()
  t.match(await send(broker, -1, batchOf(['all'])), { errorCode: 0 })
  t.match(await send(broker, 1, batchOf(['one'])), { errorCode: 0, baseOffset: 1 })
  machine.disk.kill()
  broker = await machine.open()
  t.same((await read(broker, 0)).values, [
    [0, 'all'],
    [1, 'one'],
  ])
  t.match(await send(broker, -1, batchOf(['all again'])), { errorCode: 0, baseOffset: 2 })
  machine.disk.losePower(new SeededRandom(3))
  broker = await machine.open()
  t.same((await read(broker, 0)).values, [
    [0, 'all'],
    [1, 'one'],
    [2, 'all again'],
  ])
})

t.test('a retry of an idempotent producer is stored once, also after a restart', async (t) => {
  const machine = new Machine()
  let broker = await machine.open()
  const attempt = (sequence: number, values: string[], producerEpoch = 0) =>
    send(broker, -1, batchOf(values, { producerId: 7, producerEpoch, baseSequence: sequence }))
  const answers = await Promise.all([attempt(0, ['a', 'b']), attempt(0, ['a', 'b']), attempt(2, ['c'])])
  t.match(answers, whole([{ baseOffset: 0 }, { baseOffset: 0 }, { baseOffset: 2 }]))
  for (let sequence = 3; sequence < 6; sequence++) await attempt(sequence, [`s${sequence}`])
  machine.disk.kill()
  broker = await machine.open()
  t.match(
    await attempt(2, ['c']),
    { errorCode: 0, baseOffset: 2 },
    'the producer state keeps the last five batches',
  )
  t.match(await attempt(9, ['gap']), { errorCode: errorCode('OUT_OF_ORDER_SEQUENCE_NUMBER') })
  t.match(await attempt(0, ['x'], 1), { errorCode: 0, baseOffset: 6 }, 'a new epoch begins at 0')
  t.match(await attempt(6, ['old']), { errorCode: errorCode('INVALID_PRODUCER_EPOCH') })
  t.same(
    (await read(broker, 0)).values.map(([, value]) => value),
    ['a', 'b', 'c', 's3', 's4', 's5', 'x'],
  )
  const described = await broker.ask(DescribeProducers, 0, {
    topics: [{ name: 'events', partitionIndexes: [0] }],
  })
  t.match(
    described?.topics[0]?.partitions[0]?.activeProducers,
    whole([{ producerId: 7, producerEpoch: 1, lastSequence: 0 }]),
  )
  await broker.close()
})

t.test('a batch that waits at the limit of uncommitted bytes is not overtaken by the next one', async (t) => {
  const broker = await new Machine().open({}, 2000, 1000)
  const attempt = (producerId: number, baseSequence: number, values: string[]) =>
    send(broker, -1, batchOf(values, { producerId, producerEpoch: 0, baseSequence }))
  const large = 'x'.repeat(900)
  const [filling, first, second] = await Promise.all([
    attempt(1, 0, [large]),
    attempt(7, 0, [large]),
    attempt(7, 1, ['second']),
  ])
  t.match(filling, { errorCode: 0 })
  t.match(first, { errorCode: 0, baseOffset: 1 })
  t.match(second, { errorCode: 0, baseOffset: 2 })
  t.match(await attempt(8, 5, ['an unknown producer may begin with any sequence']), {
    errorCode: 0,
    baseOffset: 3,
  })
  await broker.close()
})

t.test('ListOffsets finds records by time, and DeleteRecords moves the log start', async (t) => {
  const machine = new Machine()
  let broker = await machine.open({ 'message.timestamp.before.max.ms': '9007199254740991' })
  const none = { errorCode: 0, offset: -1, timestamp: -1, leaderEpoch: -1 }
  t.match(await list(broker, -3), none)
  const at = 1_700_000_000_000
  for (let i = 0; i < 60; i++) {
    await send(broker, -1, batchOf([`v${i}`, 'x'.repeat(50)], { timestamp: at + i * 1000 }))
  }
  const { epoch } = broker.replica
  t.match(await list(broker, -1), { offset: 120, timestamp: -1, leaderEpoch: epoch })
  t.match(await list(broker, -2), { offset: 0, leaderEpoch: epoch })
  t.match(await list(broker, -3), { offset: 118, timestamp: at + 59_000 })
  t.match(await list(broker, at + 20_500), { offset: 42, timestamp: at + 21_000, leaderEpoch: epoch })
  t.match(await list(broker, at + 60_000), none)
  const remove = async (offset: number) =>
    (
      await broker.ask(DeleteRecords, 2, {
        topics: [{ name: 'events', partitions: [{ partitionIndex: 0, offset }] }],
        timeoutMs: 1000,
      })
    )?.topics[0]?.partitions[0]
  t.match(await remove(51), { errorCode: 0, lowWatermark: 51 })
  t.match(await read(broker, 50), { errorCode: errorCode('OFFSET_OUT_OF_RANGE') })
  t.match(await read(broker, 51), { errorCode: 0, logStartOffset: 51 })
  t.match(await list(broker, at), { offset: 51 }, 'deleted records are not found')
  await broker.close()
  broker = await machine.open()
  t.match(await list(broker, -2), { offset: 51 })
  t.match(await remove(-1), { errorCode: 0, lowWatermark: 120 })
  t.match(await list(broker, -2), { offset: 120, leaderEpoch: -1 })
  t.match(await read(broker, 120), whole({ errorCode: 0, highWatermark: 120, values: [] }))
  t.match(await send(broker, -1, batchOf(['next'])), { baseOffset: 120 })
  await broker.close()
})

t.test('a failed sync takes the partition offline', async (t) => {
  let isBroken = false
  const broker = await new Machine({
    onOperation: ({ kind }) => (isBroken && kind === 'sync' ? { code: 'EIO' } : undefined),
  }).open()
  await send(broker, -1, batchOf(['kept']))
  isBroken = true
  const storage = errorCode('KAFKA_STORAGE_ERROR')
  const waiting = read(broker, 1, { maxWaitMs: 60_000 })
  t.match(await send(broker, -1, batchOf(['lost'])), { errorCode: storage, baseOffset: -1 })
  isBroken = false
  t.match(await send(broker, -1, batchOf(['later'])), { errorCode: storage }, 'the sync is not repeated')
  t.match(await send(broker, 1, batchOf(['later'])), { errorCode: storage })
  t.match(await waiting, { errorCode: storage }, 'the waiting fetch is answered')
  t.match(await list(broker, -1), { errorCode: storage })
})

t.test('LogAppendTime: the broker sets the timestamp', async (t) => {
  const broker = await new Machine().open({ 'message.timestamp.type': 'LogAppendTime' })
  const row = await send(
    broker,
    -1,
    batchOf(['a'], { timestamp: 5, producerId: 3, producerEpoch: 0, baseSequence: 0 }),
  )
  const stampedMs = broker.clock.now()
  t.match(row, { errorCode: 0, logAppendTimeMs: stampedMs })
  t.match(await list(broker, stampedMs), { offset: 0, timestamp: stampedMs })
  const { bytes } = await read(broker, 0)
  t.ok(batch.verifyCrc(bytes, 0))
  await broker.clock.advance(5000)
  const again = await send(
    broker,
    -1,
    batchOf(['a'], { timestamp: 5, producerId: 3, producerEpoch: 0, baseSequence: 0 }),
  )
  t.match(again, { baseOffset: 0, logAppendTimeMs: stampedMs }, 'a retry gets the timestamp of the original')
  await broker.close()
})
