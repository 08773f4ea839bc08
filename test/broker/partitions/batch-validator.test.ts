/** What happens around batches that are validated on a worker thread. */
import t from 'tap'
import { errorName } from '../../../src/base/error-codes.ts'
import { Refused } from '../../../src/base/errors.ts'
import type { ValidationThread } from '../../../src/broker/partitions/validation-threads.ts'
import { Produce } from '../../../src/protocol/apis/produce.ts'
import * as batch from '../../../src/records/batch.ts'
import { buildEndTransactionMarker } from '../../../src/records/end-transaction-marker.ts'
import type { BatchOptions } from '../../../src/records/records.ts'
import { validateRecords } from '../../../src/records/validate.ts'
import type { ValidationOutcome, ValidationTask } from '../../../src/records/validation-thread.ts'
import { batchOf, startHandlers } from '../../handlers/fixture.ts'
import { turns } from '../../server/world.ts'
import { Node } from '../../support/node.ts'

/** A thread that works only when the test says so. */
class ManualThread implements ValidationThread {
  readonly tasks: { task: ValidationTask; resolve: (outcome: ValidationOutcome | null) => void }[] = []

  get load(): number {
    return this.tasks.length
  }

  run(task: ValidationTask): Promise<ValidationOutcome | null> {
    return new Promise((resolve) => this.tasks.push({ task, resolve }))
  }

  async completeOne(): Promise<void> {
    await turns()
    for (const { task, resolve } of this.tasks.splice(0, 1)) {
      const verdict = validateRecords(Buffer.from(task.records), task.rules)
      resolve('code' in verdict ? verdict : { changed: null, schemaIds: null })
    }
    await turns()
  }

  closeWhenIdle(): void {
    for (const { resolve } of this.tasks.splice(0)) resolve(null)
  }
}

const producer = { producerId: 7, producerEpoch: 1 }
const largeValue = 'x'.repeat(300_000)
/** 1 KiB as it is sent. */
const large = (baseSequence: number, more: Partial<BatchOptions> = {}) =>
  batchOf([largeValue], { codec: 'gzip', ...producer, baseSequence, ...more })
const small = (baseSequence: number, more: Partial<BatchOptions> = {}) =>
  batchOf(['x'], { ...producer, baseSequence, ...more })

function start(threadCount = 1) {
  const threads = Array.from({ length: threadCount }, () => new ManualThread())
  const fixture = startHandlers({ threads })
  const send = async (records: Buffer, { index = 0, transactionalId = null as string | null } = {}) => {
    const topicData = [{ name: 'events', partitionData: [{ index, records: [records] }] }]
    const response = await fixture.ask(Produce, 12, { transactionalId, acks: 1, timeoutMs: 0, topicData })
    return errorName(response?.responses[0]?.partitionResponses[0]?.errorCode ?? -1)
  }
  const [replica] = fixture.replicas
  const stored = () => replica.batches.map((bytes) => batch.baseSequence(bytes, 0))
  return { ...fixture, threads, thread: threads[0] as ManualThread, replica, send, stored }
}

t.test('five requests in flight keep their order, whichever is validated first', async (t) => {
  const { threads, send, stored } = start(2)
  const responses = [large(0), small(1), large(2), small(3, { codec: 'lz4' }), large(4)].map((one) =>
    send(one),
  )
  await turns()
  t.same([threads[0]?.load, threads[1]?.load], [2, 1], 'only the large batches go to the threads')
  await threads[1]?.completeOne()
  t.same(stored(), [])
  t.equal(await send(small(0), { index: 1 }), 'NONE', 'another partition does not wait')
  await threads[0]?.completeOne()
  t.same(stored(), [0, 1, 2, 3])
  await threads[0]?.completeOne()
  t.same(await Promise.all(responses), Array(5).fill('NONE'))
  t.same(stored(), [0, 1, 2, 3, 4])
})

t.test('an invalid batch is refused in its place, and the timeout does not count validation', async (t) => {
  const { thread, send, stored, clock } = start()
  const invalid = large(1)
  invalid.fill(7, 100, 140)
  batch.writeCrc(invalid, 0)
  const responses = [large(0), invalid, Buffer.alloc(3), small(1)].map((one) => send(one))
  await clock.advance(60_000)
  await thread.completeOne()
  await thread.completeOne()
  t.same(await Promise.all(responses), ['NONE', 'INVALID_RECORD', 'INVALID_RECORD', 'NONE'])
  t.same(stored(), [0, 1])
})

t.test('a thread has four batches at most, and partitions take turns', async (t) => {
  const { thread, send, stored } = start()
  const bytes = Array.from({ length: 12 }, (_, sequence) => large(sequence))
  const responses = [...bytes.map((one) => send(one)), send(large(0), { index: 1 })]
  await turns()
  t.equal(thread.load, 4)
  t.ok(thread.tasks.some(({ task }) => task.rules.partition === 'events-1'))
  while (thread.load > 0) await thread.completeOne()
  t.same(new Set(await Promise.all(responses)), new Set(['NONE']))
  t.same(stored(), [...bytes.keys()])
})

t.test('a small batch that waits for the next turn does not wait for a thread', async (t) => {
  const { thread, send, broker, replicas } = start()
  for (let sequence = 0; sequence < 8; sequence++) void send(large(sequence))
  await turns()
  Object.defineProperty(broker.loopBudget, 'isSpent', { value: true, configurable: true })
  void send(small(0, { codec: 'gzip' }), { index: 1 })
  await turns()
  t.equal(replicas[1].end, 0)
  Reflect.deleteProperty(broker.loopBudget, 'isSpent')
  await turns()
  t.same([replicas[1].end, thread.load], [1, 4])
})

t.test('batches are refused when the leader changes or the topic is deleted meanwhile', async (t) => {
  for (const change of ['leader', 'deletion']) {
    const { thread, send, stored, replica, partitions } = start()
    const responses = [0, 1, 2, 3, 4, 5].map((sequence) => send(large(sequence)))
    await turns()
    if (change === 'leader') replica.resign(2, replica.epoch + 1)
    else partitions[0].close()
    for (let i = 0; i < 4; i++) await thread.completeOne()
    t.same(new Set(await Promise.all(responses)), new Set(['NOT_LEADER_OR_FOLLOWER']), change)
    t.same([stored(), thread.load], [[], 0], 'those that had not started are not decompressed')
  }
})

t.test('a batch that the marker of its transaction overtakes does not begin another one', async (t) => {
  const { thread, send, stored, replica, broker } = start()
  let isOpen = true
  const join = async (): Promise<void> => {
    if (!isOpen) throw new Refused('TRANSACTION_ABORTABLE')
  }
  Object.assign(broker, { transactions: { join } })
  const inTransaction = (bytes: Buffer) => send(bytes, { transactionalId: 'tx' })
  const flags = { isTransactional: true }
  const first = [inTransaction(large(0, flags)), inTransaction(small(1, flags))]
  await thread.completeOne()
  t.same(await Promise.all(first), ['NONE', 'NONE'])
  const late = inTransaction(large(2, flags))
  isOpen = false
  replica.propose(buildEndTransactionMarker({ ...producer, coordinatorEpoch: 1, isCommit: false }, 0))
  await thread.completeOne()
  t.equal(await late, 'TRANSACTION_ABORTABLE')
  t.same(stored(), [0, 1, -1])
})

t.test('the event loop takes over the batches of a thread that has died', async (t) => {
  const { thread, send, stored } = start()
  const responses = [large(0), small(1), large(2)].map((one) => send(one))
  await turns()
  thread.closeWhenIdle()
  t.same(await Promise.all(responses), ['NONE', 'NONE', 'NONE'])
  t.same(stored(), [0, 1, 2])
})

t.test('a broker that stops completes waiting batches for two seconds, and refuses the rest', async (t) => {
  const { thread, send, stored, broker, clock } = start()
  const responses = [send(large(0)), send(large(1))]
  const closed = broker.validator.close()
  await thread.completeOne()
  await clock.advance(2000)
  await closed
  t.same([await Promise.all(responses), stored()], [['NONE', 'NOT_LEADER_OR_FOLLOWER'], [0]])
})

t.test('without threads a broker keeps the order of a connection, and recognizes a retry', async (t) => {
  const node = await Node.start(t)
  await node.createTopic('events')
  const client = await node.client
  const values = [largeValue, 'a'.repeat(5000), largeValue.toUpperCase(), 'b']
  const responses = [0, 1, 2, 2, 3].map(async (baseSequence) => {
    const codec = baseSequence % 2 === 0 ? 'snappy' : 'none'
    const records = [batchOf([values[baseSequence] ?? ''], { codec, ...producer, baseSequence })]
    const topicData = [{ name: 'events', partitionData: [{ index: 0, records }] }]
    const { responses } = await client.ask(Produce, { acks: -1, timeoutMs: 1000, topicData })
    return responses[0]?.partitionResponses[0]?.baseOffset
  })
  t.same(await Promise.all(responses), [0, 1, 2, 2, 3])
  t.ok(String(await node.consume('events')) === String(values))
})
