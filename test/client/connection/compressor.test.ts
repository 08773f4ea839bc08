// @slow
/** Compression of large batches on worker threads. */
import t from 'tap'
import { CancellationScope } from '../../../client/base/cancellation-scope.ts'
import { ClientClosed } from '../../../client/base/errors.ts'
import { nodeTransport } from '../../../client/base/transport.ts'
import { nodeWorkerThreads, type WorkerThreads } from '../../../client/base/worker-threads.ts'
import { Client } from '../../../client/client.ts'
import { Compressor } from '../../../client/connection/compressor.ts'
import { Produce } from '../../../src/protocol/apis/produce.ts'
import { codecOf } from '../../../src/records/batch.ts'
import { codecs, expand } from '../../../src/records/codecs.ts'
import { whole } from '../../support/whole.ts'
import { hangUp, ScriptedBroker } from '../scripted-broker.ts'

const text = Array.from({ length: 40_000 }, (_, i) => `{"order":${i},"total":${(i * 31) % 997}}`).join('')
const megabyte = Buffer.from(text.repeat(2).slice(0, 1024 * 1024))
const compressed = codecs.filter((codec) => codec !== 'none')

t.test('compressed records arrive unchanged, also after a retry', async (t) => {
  const broker = await ScriptedBroker.listen(t, { orders: 1 })
  const client = new Client({ bootstrap: broker.bootstrap, compressionThreadsMax: 2, retryBackoffMs: 2 })
  t.teardown(() => client.close())
  const wanted: string[] = []
  const used = new Set<string>()
  let isFirst = true
  broker.on(Produce, (request) => {
    for (const { partitionData } of request.topicData) {
      for (const { records } of partitionData) used.add(codecOf(Buffer.concat(records ?? []), 0))
    }
    const answer = broker.produce(request)
    const isLost = isFirst
    isFirst = false
    return isLost ? hangUp : answer
  })
  for (const compression of compressed) {
    const producer = client.producer({ compression, batchBytesMax: 500_000 })
    const values = Array.from({ length: 1_500 }, (_, i) => `${compression} ${i} `.padEnd(900, text.slice(i)))
    wanted.push(...values)
    isFirst = true
    await producer.sendAll(values.map((value) => ({ topic: 'orders', value })))
    await producer.close()
  }
  t.same(
    broker.log('orders', 0).records.map(({ value }) => String(value)),
    wanted,
  )
  t.same([...used], compressed)
})

t.test('threads start on demand, up to the maximum', async (t) => {
  const lifetime = new CancellationScope(nodeTransport.clock)
  const warnings: string[] = []
  const logger = { warn: (_: object, message: string) => void warnings.push(message) }
  const compressor = new Compressor(2, nodeWorkerThreads, lifetime, logger)
  t.equal(compressor.threadCount, 0)
  t.notOk(compressor.isWorthwhile('gzip', 16 * 1024), 'small batches are compressed on the event loop')
  t.notOk(compressor.isWorthwhile('none', 1024 * 1024))
  t.ok(compressed.every((codec) => compressor.isWorthwhile(codec, 512 * 1024)))
  t.notOk(
    new Compressor(0, nodeWorkerThreads, lifetime, logger).isWorthwhile('gzip', 1024 * 1024),
    'when no threads are wanted',
  )

  let turns = 0
  let turning = setImmediate(function turn() {
    if (++turns <= 20) turning = setImmediate(turn)
  })
  const work = compressed.flatMap((codec) => [codec, codec])
  const results = await Promise.all(work.map((codec) => compressor.compress(codec, undefined, megabyte)))
  clearImmediate(turning)
  t.equal(compressor.threadCount, 2)
  t.ok(turns > 20, `the event loop went round ${turns} times`)
  results.forEach((bytes, i) => {
    const codec = work[i] ?? 'none'
    t.ok(expand(codec, bytes ?? Buffer.alloc(0), megabyte.length).equals(megabyte), codec)
  })
  t.equal(
    await compressor.compress('gzip', 99, megabyte),
    null,
    'the caller handles what the thread cannot compress',
  )
  t.ok(await compressor.compress('gzip', 1, megabyte), 'the thread still works')

  const late = [1, 2, 3].map(() => compressor.compress('gzip', 9, megabyte))
  lifetime.cancel(new ClientClosed('client'))
  await Promise.all(late)
  t.equal(compressor.threadCount, 0, 'all threads have ended, and all calls are settled')
  t.same(warnings, [], 'as they should')
})

t.test('without working threads the caller compresses the batch', async (t) => {
  const lifetime = new CancellationScope(nodeTransport.clock)
  const warnings: string[] = []
  const logger = { warn: (_: object, message: string) => void warnings.push(message) }
  const none = new Compressor(2, { max: 2, start: () => null }, lifetime, logger)
  t.ok(none.isWorthwhile('gzip', megabyte.length), 'unknown before the first attempt')
  t.equal(await none.compress('gzip', undefined, megabyte), null)
  t.notOk(none.isWorthwhile('gzip', megabyte.length))

  const breaking: WorkerThreads = {
    max: 1,
    start: ({ ended }) => ({ run: () => setImmediate(ended, new Error('out of memory')), end: () => {} }),
  }
  const broken = new Compressor(1, breaking, lifetime, logger)
  const results = [1, 2, 3].map(() => broken.compress('gzip', undefined, megabyte))
  t.same(await Promise.all(results), [null, null, null])
  t.equal(broken.threadCount, 0)
  t.notOk(broken.isWorthwhile('gzip', megabyte.length), 'later batches do not wait for a thread')
  t.match(warnings, whole([/^a compression thread has ended: out of memory; /]))
  lifetime.cancel(new ClientClosed('client'))
})
