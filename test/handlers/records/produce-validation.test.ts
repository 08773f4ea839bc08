// @slow
import t from 'tap'
import { errorName } from '../../../src/base/error-codes.ts'
import { Produce } from '../../../src/protocol/apis/produce.ts'
import * as batch from '../../../src/records/batch.ts'
import { type Codec, compress, expand } from '../../../src/records/codecs.ts'
import { readRecords } from '../../../src/records/records.ts'
import { fixture } from '../../records/plain.ts'
import { baseTimeMs, rawBatch } from '../../records/raw-batch.ts'
import { topicConfigs, type UnusualBatch, unusualBatches } from '../../records/unusual-batches.ts'
import { batchOf, startHandlers } from '../fixture.ts'

const kafka = JSON.parse(fixture('kafka-verdicts.json').toString()) as Record<string, string>

/** Where the response differs from Kafka's on purpose (docs/internals/architecture.md#validation-of-records). */
const differences: readonly [name: RegExp, kafka: RegExp, here: string][] = [
  // Kafka stores these, although consumers fail at them or disagree about them.
  [/record: length (one|0|-1|5000|2\^31)/, /NONE/, 'INVALID_RECORD'],
  [/delta of (33|65) bits/, /NONE|UNKNOWN/, 'INVALID_RECORD'],
  [/^lz4: payload: (followed by|twice|wrong content)/, /NONE/, 'INVALID_RECORD'],
  [/^gzip: payload: followed by garbage|^snappy: payload: followed by a zero/, /NONE/, 'INVALID_RECORD'],
  [/producer without an epoch/, /NONE/, 'INVALID_RECORD'],
  // Kafka drops the rest silently.
  [/^a batch and a (zero|truncated one)/, /NONE/, 'INVALID_RECORD'],
  // Kafka's repair fails unless it also changes the codec.
  [/offset delta/, /UNKNOWN_SERVER_ERROR/, 'NONE'],
  // Both refuse, and the code here names the cause.
  [/^codec/, /UNKNOWN_SERVER_ERROR/, 'UNSUPPORTED_COMPRESSION_TYPE'],
  [/^length 2\^31/, /UNKNOWN_SERVER_ERROR/, 'MESSAGE_TOO_LARGE'],
  [/payload|padded to 6/, /UNKNOWN_SERVER_ERROR/, 'INVALID_RECORD'],
  [/^transactional without/, /TRANSACTIONAL_ID_AUTHORIZATION_FAILED/, 'INVALID_RECORD'],
  // The header is at fault, so no record is named.
  [/LogAppendTime bit/, /INVALID_TIMESTAMP/, 'INVALID_TIMESTAMP'],
]

function expectedVerdict(name: string): string | undefined {
  const verdict = kafka[name]
  return differences.find(([names, of]) => names.test(name) && of.test(verdict ?? ''))?.[2] ?? verdict
}

async function produce({ topic, version, bytes }: Omit<UnusualBatch, 'name'>, more = {}) {
  const { ask, replicas } = startHandlers({ configs: { ...topicConfigs[topic], ...more } })
  const topicData = [{ name: 'events', partitionData: [{ index: 0, records: [bytes] }] }]
  const response = await ask(Produce, version, { acks: 1, timeoutMs: 1000, topicData })
  const { errorCode = -1, recordErrors = [] } = response?.responses[0]?.partitionResponses[0] ?? {}
  const verdict = [errorName(errorCode), ...recordErrors.map(({ batchIndex }) => batchIndex)].join(' ')
  return { verdict, stored: replicas[0].batches[0] }
}

/** What is wrong with a stored batch; null if nothing is. */
function flawOf(stored: Buffer): string | null {
  const records = readRecords(stored, 0, { maxExpandedBytes: 1 << 20 })
  const { deleteHorizon } = batch.attributeBits
  if (!batch.verifyCrc(stored, 0)) return 'checksum'
  if ((batch.attributes(stored, 0) & deleteHorizon) !== 0) return 'delete horizon'
  if (records.some(({ offset }, index) => offset !== index)) return 'offsets'
  const max = Math.max(-1, ...records.map(({ timestamp }) => timestamp))
  return batch.maxTimestamp(stored, 0) === max ? null : 'max timestamp'
}

t.test("unusual batches get Kafka's response, and those that are stored are well-formed", async (t) => {
  const wrong: string[] = []
  for (const { name, ...sent } of unusualBatches()) {
    const { verdict, stored } = await produce(sent)
    const expected = expectedVerdict(name)
    if (verdict !== expected) wrong.push(`${name}: ${verdict} instead of ${expected}`)
    else if ((stored !== undefined) !== (verdict === 'NONE')) wrong.push(`${name}: stored despite ${verdict}`)
    else if (stored !== undefined && flawOf(stored) !== null) wrong.push(`${name}: ${flawOf(stored)}`)
  }
  t.same(wrong, [])
})

t.test('a repair restores the batch that the producer should have sent', async (t) => {
  const repaired =
    /: (length padded|offset deltas|max timestamp|LogAppendTime bit$|delete horizon|payload: (follow|after|in two|version|little))/
  const wrong: string[] = []
  let count = 0
  for (const { name, ...sent } of unusualBatches()) {
    if (!repaired.test(name) || sent.topic !== 'plain' || expectedVerdict(name) !== 'NONE') continue
    const { stored = Buffer.alloc(0) } = await produce(sent)
    const valid = rawBatch({ codec: batch.codecOf(sent.bytes, 0) })
    if (!stored.subarray(16).equals(valid.subarray(16))) wrong.push(name)
    count++
  }
  t.same(wrong, [])
  t.ok(count > 50, `${count} batches`)
})

t.test('a valid batch is stored byte for byte', async (t) => {
  for (const writer of ['java', 'kcat']) {
    for (const codec of ['none', 'gzip', 'snappy', 'lz4', 'zstd']) {
      const bytes = fixture(`${writer}-${codec}.batch`)
      batch.stamp(bytes, 0, { baseOffset: 0, leaderEpoch: -1 })
      // Without the producer, because some of these batches belong to a transaction.
      bytes.fill(0xff, 43, 57).writeInt16BE(batch.attributes(bytes, 0) & batch.attributeBits.codec, 21)
      batch.writeCrc(bytes, 0)
      const { stored } = await produce({ topic: 'any-time', version: 9, bytes })
      t.ok(stored?.subarray(16).equals(bytes.subarray(16)), `${writer}, ${codec}`)
    }
  }
})

t.test('lograft.validate.compressed=false skips only decompression', async (t) => {
  const verdictOf = async (bytes: Buffer, topic: UnusualBatch['topic'] = 'plain') =>
    await produce({ topic, version: 9, bytes }, { 'lograft.validate.compressed': 'false' })
  const garbage = { codec: 'gzip', payload: () => Buffer.alloc(40, 7) } as const
  t.match(await verdictOf(rawBatch(garbage)), { verdict: 'NONE' })
  t.match(await verdictOf(rawBatch({ count: 2 })), { verdict: 'INVALID_RECORD' }, 'an uncompressed batch')
  t.match(await verdictOf(rawBatch(garbage), 'compacted'), { verdict: 'INVALID_RECORD' }, 'keys are needed')
  t.match(await verdictOf(rawBatch(garbage), 'zstd'), { verdict: 'INVALID_RECORD' }, 'another codec')
  const future = rawBatch({ ...garbage, maxTimestamp: 2 * baseTimeMs })
  t.match(await verdictOf(future), { verdict: 'INVALID_TIMESTAMP' }, 'the timestamps in the header')
  const { stored = Buffer.alloc(61) } = await verdictOf(rawBatch({ codec: 'gzip', maxTimestamp: -1 }))
  t.equal(batch.maxTimestamp(stored, 0), baseTimeMs + 20, 'an unset max timestamp is still repaired')
})

t.test('a batch that decompresses to more than 64 MiB is refused', async (t) => {
  const mebibyte = compress('zstd', Buffer.alloc(1 << 20))
  t.equal(expand('zstd', mebibyte, 1 << 20).length, 1 << 20)
  const bytes = rawBatch({ codec: 'zstd', payload: () => Buffer.concat(Array(900).fill(mebibyte)) })
  t.same(await produce({ topic: 'plain', version: 9, bytes }), {
    verdict: 'INVALID_RECORD',
    stored: undefined,
  })
})

t.test('max.decompressed.message.bytes limits each record of a compressed batch', async (t) => {
  // Besides its value, each of these records has seven bytes after its length.
  const verdictOf = async (codec: Codec, sizes: number[], more = {}) => {
    const bytes = batchOf(
      sizes.map((size) => 'x'.repeat(size - 7)),
      { codec },
    )
    const configs = { 'max.decompressed.message.bytes': '1000', ...more }
    return (await produce({ topic: 'any-time', version: 9, bytes }, configs)).verdict
  }
  for (const codec of ['gzip', 'snappy', 'lz4', 'zstd'] as const) {
    t.equal(await verdictOf(codec, [1000, 1000, 1000]), 'NONE', codec)
    t.equal(await verdictOf(codec, [1000, 1001, 1000]), 'INVALID_RECORD', codec)
  }
  t.equal(await verdictOf('gzip', [1001], { 'lograft.validate.compressed': 'false' }), 'INVALID_RECORD')
  t.equal(await verdictOf('none', [1001], { 'compression.type': 'gzip' }), 'NONE', 'as in Kafka')
})
