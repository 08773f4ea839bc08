import t from 'tap'
import { errorCode } from '../../../src/base/error-codes.ts'
import { threadFile } from '../../../src/io/package-files.ts'
import { WorkerThread } from '../../../src/io/worker-thread.ts'
import { Produce } from '../../../src/protocol/apis/produce.ts'
import * as batch from '../../../src/records/batch.ts'
import type { Codec } from '../../../src/records/codecs.ts'
import { readRecords } from '../../../src/records/records.ts'
import type { ValidationOutcome, ValidationTask } from '../../../src/records/validation-thread.ts'
import { batchOf, startHandlers } from '../../handlers/fixture.ts'

const thread = new WorkerThread<ValidationTask, ValidationOutcome>(
  threadFile('records/validation-thread.ts'),
  'compression of the test',
)
t.teardown(() => thread.close())

const large = (text: string) => Array.from({ length: 100 }, (_, i) => `${text} ${i} ${'x'.repeat(1000)}`)

function start(configs: Record<string, string>) {
  const { ask, replicas } = startHandlers({ configs, threads: [thread] })
  const [replica] = replicas
  const produce = async (records: Buffer, acks = 1) => {
    const topicData = [{ name: 'events', partitionData: [{ index: 0, records: [records] }] }]
    const response = await ask(Produce, 9, { acks, timeoutMs: 1500, topicData })
    return response?.responses[0]?.partitionResponses[0]
  }
  const values = () =>
    replica.batches.map((bytes) =>
      [...readRecords(bytes, 0, { maxExpandedBytes: 1 << 20 })].map(({ value }) => String(value)),
    )
  return { produce, replica, values }
}

t.test('batches get the codec of compression.type', async (t) => {
  const cases: [type: string, stored: Codec, sent: Codec][] = [
    ['producer', 'lz4', 'lz4'],
    ['uncompressed', 'none', 'gzip'],
    ['gzip', 'gzip', 'none'],
    ['snappy', 'snappy', 'zstd'],
    ['lz4', 'lz4', 'snappy'],
    ['zstd', 'zstd', 'none'],
  ]
  for (const [type, stored, sent] of cases) {
    const { produce, replica, values } = start({ 'compression.type': type })
    for (const [index, records] of [['a', 'b'], large('c')].entries()) {
      t.match(await produce(batchOf(records, { codec: sent })), { errorCode: 0 })
      const bytes = replica.batches[index] as Buffer
      t.equal(batch.codecOf(bytes, 0), stored, `${type}, ${records.length} records`)
      t.ok(batch.verifyCrc(bytes, 0))
      t.same(values()[index], records)
    }
  }
})

t.test('a level of the codec has its effect', async (t) => {
  const sizes: number[] = []
  const words = Array.from({ length: 5000 }, (_, i) => `${(i * 7919) % 1000} ${(i * 104729) % 977}`)
  for (const level of ['1', '9']) {
    const { produce, replica } = start({ 'compression.type': 'gzip', 'compression.gzip.level': level })
    await produce(batchOf(words))
    sizes.push(replica.batches[0]?.length ?? 0)
  }
  t.ok((sizes[0] as number) > (sizes[1] as number), `${sizes}`)
})

t.test('batches keep the order in which they arrived', async (t) => {
  const { produce, values } = start({ 'compression.type': 'gzip' })
  await Promise.all([
    produce(batchOf(large('first'))),
    produce(batchOf(['second'])),
    produce(batchOf(['third'], { codec: 'gzip' })),
  ])
  t.same(
    values().map(([value]) => value?.split(' ')[0]),
    ['first', 'second', 'third'],
  )
})

t.test('a batch that cannot be read is refused, with acks=0 as well', async (t) => {
  const broken = () => {
    const bytes = batchOf(large('x'), { codec: 'gzip' })
    bytes.fill(7, batch.batchHeaderSize + 20, batch.batchHeaderSize + 60)
    batch.writeCrc(bytes, 0)
    return bytes
  }
  const { produce, replica } = start({ 'compression.type': 'zstd' })
  t.match(await produce(broken()), { errorCode: errorCode('INVALID_RECORD') })
  await t.rejects(produce(broken(), 0), { code: 'INVALID_RECORD' })
  const damaged = batchOf(['a'])
  damaged[damaged.length - 1] = 0xff
  t.match(await produce(damaged), { errorCode: errorCode('CORRUPT_MESSAGE') }, 'a wrong checksum')
  t.match(await produce(Buffer.alloc(3)), { errorCode: errorCode('INVALID_RECORD') })
  t.same(replica.batches, [])
})

t.test('without a thread the event loop compresses', async (t) => {
  const missing = new WorkerThread<ValidationTask, ValidationOutcome>(
    threadFile('no-such-file.js'),
    'missing',
  )
  t.equal(await missing.run({} as ValidationTask, []), null)
  thread.close()
  const { produce, replica } = start({ 'compression.type': 'gzip' })
  await produce(batchOf(large('a')))
  t.equal(batch.codecOf(replica.batches[0] as Buffer, 0), 'gzip')
})
