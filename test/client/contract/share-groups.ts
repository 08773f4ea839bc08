/** The share consumer. The brokers need the settings of `quickGroups`. */
import { once } from 'node:events'
import type { Test } from 'tap'
import { findFeatureLevel } from '../../../client/admin/admin-features.ts'
import {
  type Acknowledgement,
  Client,
  json,
  RejectRecord,
  type ShareConsumerOptions,
  type ShareHandler,
} from '../../../client/client.ts'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { failure } from '../failure.ts'
import { type ContractContext, readAll, values } from './context.ts'

/** A promise that the test resolves. */
export function gate(): { readonly opened: Promise<void>; open(this: void): void } {
  let open = (): void => {}
  return { opened: new Promise<void>((resolve) => (open = resolve)), open }
}

export const summary = ({ record, outcome, error }: Acknowledgement): string =>
  `${record.offset}#${record.deliveryCount} ${outcome}${error === null ? '' : ` ${error.code}`}`

const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms))

export async function shareGroups(t: Test, context: ContractContext): Promise<void> {
  const { client, admin, newTopic, fill } = context
  // Some of the tests wait for locks to expire.
  t.jobs = 16
  const hasLeases = findFeatureLevel(await admin.describeFeatures()) !== undefined

  function work(t: Test, topic: string, handler: ShareHandler, options: Partial<ShareConsumerOptions> = {}) {
    const acknowledgements: Acknowledgement[] = []
    const worker = client.shareConsumer({
      groupId: topic,
      topics: [topic],
      from: 'beginning',
      discardFailed: options.deadLetter === undefined,
      fetchWaitMs: 100,
      onAcknowledgement: (acknowledgement) => acknowledgements.push(acknowledgement),
      ...options,
    })
    t.teardown(() => worker.close())
    const results = async (count: number) => {
      await until(
        () => `${count} acknowledgements: ${acknowledgements.map(summary)}`,
        () => acknowledgements.length >= count,
      )
      return acknowledgements.map(summary)
    }
    return { worker, acknowledgements, results, running: worker.run(handler) }
  }

  async function queue(count: number, configs: Record<string, string> = {}): Promise<string> {
    const topic = await newTopic()
    await fill(topic, count)
    if (Object.keys(configs).length > 0) await admin.alterConfigs({ type: 'group', name: topic }, configs)
    return topic
  }

  const fails = () => {
    throw new Error('no luck')
  }
  const read = (topic: string) =>
    readAll(client.consumer({ topics: [topic], from: 'beginning', stopAtEnd: true }))

  t.test('members share one partition, and each record is handled once', async (t) => {
    const topic = await queue(500)
    const members = [1, 5, 20].map((concurrency) => work(t, topic, () => sleep(1), { concurrency }))
    const all = () => members.flatMap(({ acknowledgements }) => acknowledgements.map(summary))
    await until('all are acknowledged', () => all().length >= 500)
    t.same(all().sort(), Array.from({ length: 500 }, (_, i) => `${i}#1 accepted`).sort())
  })

  t.test('a busy member leaves the other records to the rest of the group', async (t) => {
    const topic = await queue(10)
    const { opened, open } = gate()
    let started = 0
    const busy = work(
      t,
      topic,
      () => {
        started++
        return opened
      },
      { concurrency: 3 },
    )
    await until('the handlers have started', () => started >= 3)
    t.same(
      await work(t, topic, () => {}).results(7),
      [3, 4, 5, 6, 7, 8, 9].map((i) => `${i}#1 accepted`),
    )
    open()
    t.same(await busy.results(3), ['0#1 accepted', '1#1 accepted', '2#1 accepted'])
  })

  t.test('a record is released when its handler throws, and rejected by RejectRecord', async (t) => {
    const topic = await queue(1)
    const delays: number[] = []
    const { results, acknowledgements } = work(
      t,
      topic,
      ({ deliveryCount }) => Promise.reject(deliveryCount < 3 ? new Error('no luck') : new RejectRecord()),
      { retryDelayMs: (deliveryCount) => delays.push(deliveryCount) },
    )
    t.same(await results(3), ['0#1 released', '0#2 released', '0#3 rejected'])
    t.match(acknowledgements[0]?.cause, { message: 'no luck' })
    t.same(delays, [1, 2])
  })

  t.test('a lock is renewed for as long as the handler runs', async (t) => {
    const topic = await queue(1, { 'share.record.lock.duration.ms': '2000' })
    const { results } = work(t, topic, () => sleep(2500), { concurrency: 2 })
    t.same(await results(1), ['0#1 accepted'])
  })

  t.test('the signal is aborted when a lock cannot be renewed and expires', async (t) => {
    const configs = { 'share.record.lock.duration.ms': '1500', 'share.renew.acknowledge.enable': 'false' }
    const topic = await queue(1, configs)
    const reasons: unknown[] = []
    const { results } = work(t, topic, async ({ deliveryCount }, { signal }) => {
      if (deliveryCount > 1) return
      await once(signal, 'abort')
      reasons.push(signal.reason)
    })
    t.same(await results(2), ['0#1 accepted LOCK_LOST', '0#2 accepted'])
    t.match(reasons, whole([{ name: 'LockLost', message: /does not renew locks/ }]))
  })

  t.test('a handler that exceeds handlerTimeoutMs has failed', async (t) => {
    const topic = await queue(1)
    const handler: ShareHandler = ({ deliveryCount }, { signal }) =>
      deliveryCount === 1 && once(signal, 'abort')
    const { results, acknowledgements } = work(t, topic, handler, { handlerTimeoutMs: 50 })
    t.same(await results(2), ['0#1 released', '0#2 accepted'])
    t.match(acknowledgements[0]?.cause, { code: 'REQUEST_TIMED_OUT' })
  })

  t.test('a record that keeps failing goes to the dead-letter topic after its last attempt', async (t) => {
    // A plain lock needs a delivery in reserve.
    const limit = hasLeases ? '2' : '3'
    const [topic, dead] = [await queue(1, { 'share.delivery.count.limit': limit }), await newTopic()]
    const { results } = work(t, topic, fails, { deadLetter: { topic: dead } })
    t.same(await results(2), ['0#1 released', '0#2 rejected'])
    const letters = await read(dead)
    t.same(
      letters.map(({ value, headers }) => [
        `${value}`,
        ...headers.map(({ key, value }) => `${key}=${value}`.split('\n')[0]),
      ]),
      [
        [
          '0/0',
          ...[
            `topic=${topic}`,
            'partition=0',
            'offset=0',
            `group=${topic}`,
            'delivery.count=2',
            'message=no luck',
            'class=Error',
            'stack=Error: no luck',
          ].map((header) => `__dlq.errors.${header}`),
        ],
      ],
    )
    const tooLate = work(t, topic, fails, { deadLetter: { topic: dead, deliveriesMax: 3 } })
    t.match(await failure(tooLate.running), {
      code: 'INVALID_ARGUMENT',
      message: /must (be below|not exceed)/,
    })
  })

  // With leases, closing is no crash: share/leases.test.ts has that case.
  if (!hasLeases)
    t.test('a record whose consumer died is copied to the dead-letter topic without a handler', async (t) => {
      const [topic, dead] = [await queue(1, { 'share.delivery.count.limit': '2' }), await newTopic()]
      const options = { deadLetter: { topic: dead } }
      const { opened, open } = gate()
      const dying = work(
        t,
        topic,
        (_, { signal }) => {
          open()
          return once(signal, 'abort')
        },
        options,
      )
      await opened
      await dying.worker.close({ timeoutMs: 0 })
      t.same(await dying.results(1), ['0#1 accepted LOCK_LOST'])
      t.same(await work(t, topic, () => t.fail('handled'), options).results(1), ['0#2 rejected'])
      t.equal((await read(dead)).length, 1)
    })

  t.test('closing the client waits for handlers, which can still produce', async (t) => {
    const [topic, output] = [await queue(3), await newTopic()]
    const own = new Client({ bootstrap: context.address })
    const producer = own.producer()
    const [started, closing] = [gate(), gate()]
    const running = own
      .shareConsumer({ groupId: topic, topics: [topic], from: 'beginning', discardFailed: true })
      .run(async ({ value }) => {
        started.open()
        await closing.opened
        await producer.send({ topic: output, value })
      })
    await started.opened
    const closed = own.close()
    closing.open()
    await Promise.all([closed, running])
    t.equal((await read(output)).length, 1)
    t.same(await work(t, topic, () => {}).results(2), ['1#1 accepted', '2#1 accepted'])
  })

  t.test('markers and aborted records reach no handler', async (t) => {
    const topic = await newTopic()
    await admin.alterConfigs({ type: 'group', name: topic }, { 'share.isolation.level': 'read_committed' })
    const producer = client.producer({ transactionalId: topic, compression: 'gzip' })
    for (const end of ['commit', 'abort', 'commit'] as const) {
      const transaction = producer.transaction()
      await transaction.send({ topic, value: end })
      await transaction[end]()
    }
    t.same(await work(t, topic, () => {}).results(2), ['0#1 accepted', '4#1 accepted'])
  })

  t.test('a typed consumer rejects a record of a different type, and keeps its bytes', async (t) => {
    const [topic, dead] = [await queue(1), await newTopic()]
    const typed = client.typed({ [topic]: { value: json<{ n: number }>() } })
    await typed.producer().send(topic, { n: 7 })
    const worker = typed.shareConsumer({
      groupId: topic,
      topics: [topic],
      from: 'beginning',
      deadLetter: { topic: dead },
      onAcknowledgement: () => {},
    })
    await worker.run(({ value, deliveryCount }) => {
      t.same([value.n, deliveryCount], [7, 1])
      void worker.close()
      throw new RejectRecord()
    })
    t.same(values(await read(dead)), ['0/0', '{"n":7}'])
  })

  t.test('the admin client describes, resets and deletes a share group', async (t) => {
    const topic = await queue(5)
    const partition = { topic, partition: 0 }
    const reset = await admin.resetOffsets(topic, { type: 'share', topics: [topic], to: 1 })
    t.same(reset, [{ ...partition, from: -1, to: 1 }])
    const { opened, open } = gate()
    const { worker, results } = work(t, topic, ({ offset }) => offset === 2 && opened, { concurrency: 2 })
    await results(3)
    const group = await admin.describeGroup(topic)
    t.match(group, whole({ type: 'share', state: 'Stable', members: [{ assignment: [partition] }] }))
    t.same(await admin.groupOffsets(group), [{ ...partition, committed: 2, end: 5, lag: 1, member: null }])
    const isListed = async (type: 'share' | 'consumer') =>
      (await admin.listGroups({ types: [type] })).some(({ groupId }) => groupId === topic)
    t.same([await isListed('share'), await isListed('consumer')], [true, false])
    t.equal((await failure(admin.resetOffsets(topic, { to: 0 }))).code, 'NON_EMPTY_GROUP')
    open()
    await worker.close()
    t.equal((await failure(admin.resetOffsets(topic, { to: 0, type: 'consumer' }))).code, 'INVALID_ARGUMENT')
    // Kafka reports the start offset that it last stored, which may be an earlier one.
    await admin.resetOffsets(topic, { to: 'end' })
    t.same(await admin.resetOffsets(topic, { to: { shiftBy: -1 } }), [{ ...partition, from: 5, to: 4 }])
    const again = work(t, topic, () => {})
    t.same(await again.results(1), ['4#1 accepted'])
    await again.worker.close()
    await admin.deleteOffsets(topic, [partition])
    t.same(await admin.groupOffsets(await admin.describeGroup(topic)), [])
    await admin.deleteGroups([topic])
    t.equal((await failure(admin.describeGroup(topic))).code, 'GROUP_ID_NOT_FOUND')
  })

  t.test('a topic that is created again is worked on', async (t) => {
    const topic = await queue(1)
    const { worker, results } = work(t, topic, () => {})
    await results(1)
    await admin.deleteTopics([topic])
    await until('the partition is gone', () => worker.assignment.length === 0)
    await admin.createTopics([{ name: topic, partitions: 1, configs: { 'retention.ms': '-1' } }])
    await fill(topic, 2)
    t.same(await results(3), ['0#1 accepted', '0#1 accepted', '1#1 accepted'])
  })

  t.test('the id of a consumer group cannot be used for a share group', async (t) => {
    const topic = await queue(1)
    const consumer = client.consumer({
      groupId: topic,
      groupProtocol: 'consumer',
      topics: [topic],
      from: 'beginning',
    })
    t.teardown(() => consumer.close())
    await consumer.batches().next()
    t.equal((await failure(work(t, topic, fails).running)).code, 'GROUP_ID_NOT_FOUND')
  })
}
