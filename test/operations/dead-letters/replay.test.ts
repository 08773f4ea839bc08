// @slow
/** The command and the HTTP route read originals in different ways, so both get the same cases. */
import t, { type Test } from 'tap'
import { Admin } from '../../../client/admin/admin.ts'
import { Client, RejectRecord } from '../../../client/client.ts'
import { addMarks, readMarks } from '../../../client/handlers/dead-letter-marks.ts'
import { planReplay, replay } from '../../../src/operations/dead-letters/replay.ts'
import { onGroup, onTopic } from '../../../src/protocol/acl.ts'
import { deliverAtHeader } from '../../../src/records/deliver-at.ts'
import { passwordOf, SecuredBrokers } from '../../http/access/secured.ts'
import { untilEvicted } from '../../remote/until-evicted.ts'
import { binaryContent, contentsOf, failureHeaders, sendAborted } from '../../support/dead-letters.ts'
import { whole } from '../../support/whole.ts'
import { clientFor, clusterFor } from '../../testkit/embedded/fixture.ts'
import { command } from './command.ts'

const letter = (offset: number, more = {}) => ({
  topic: 'failed',
  value: null,
  headers: failureHeaders({ topic: 'jobs', partition: 0, offset, message: `#${offset}`, ...more }),
})

async function queue(t: Test, configs = {}) {
  const topics = [{ name: 'jobs', configs }, { name: 'failed' }]
  const cluster = await clusterFor(t, {
    topics,
    http: true,
    settings: { 'errors.deadletterqueue.topic.name.prefix': 'failed' },
    tieredStorage: 'remote.storage.enable' in configs,
  })
  const client = clientFor(t, cluster)
  const admin = client.admin()
  async function post(offset: number, pending = false): Promise<string> {
    const response = await fetch(
      `${cluster.brokers[0]?.http}/api/topics/failed/partitions/0/records/${offset}/replay`,
      {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ to: 'jobs', pending, overwrite: true }),
      },
    )
    const text = await response.text()
    return response.ok ? 'replayed' : text
  }
  return {
    cluster,
    client,
    admin,
    producer: client.producer(),
    post,
    async expectReplays(expected: readonly (string | RegExp)[]): Promise<void> {
      t.match(await command(client, { overwrite: true }), whole(expected), 'the command')
      for (const [offset, one] of expected.entries()) t.match(await post(offset), one, `HTTP, ${offset}`)
    },
    marked: async () =>
      (await readMarks(admin, 'failed'))
        .get(0)
        ?.ranges.map(({ from, to }) => `${from}-${to}`)
        .join(),
    idOf: async (name: string) => (await admin.describeTopics([name]))[0]?.topicId ?? '',
    async recreate(name: string): Promise<void> {
      await admin.deleteTopics([name])
      await admin.createTopics([{ name }])
    },
  }
}

t.test(
  'originals return with their headers and without their delay; a copy wins over a different record',
  async (t) => {
    const { client, producer, expectReplays } = await queue(t)
    const delay = { key: deliverAtHeader, value: `${Date.now() + 60_000}` }
    const tombstone = { ...binaryContent, value: null }
    const { key, value } = binaryContent
    await client.producer({ compression: 'gzip' }).sendAll(
      [binaryContent, tombstone].map((one) => ({
        topic: 'jobs',
        ...one,
        headers: [delay, ...one.headers],
      })),
    )
    await producer.sendAll([
      letter(1),
      letter(0),
      { ...letter(0), key, value },
      { ...letter(0), key },
      { ...letter(99), key, value },
      { topic: 'failed', key, value, headers: [delay, ...letter(0).headers] },
    ])
    await expectReplays(Array(6).fill('replayed'))
    const copy = { key, value, headers: [] }
    const sent = [tombstone, binaryContent, binaryContent, { ...copy, value: null }, copy, copy]
    t.strictSame(
      (await contentsOf(client, 'jobs')).slice(2),
      [...sent, ...sent].map((one) => ({ partition: 0, ...one })),
    )
  },
)

t.test('nothing is sent or marked for a deleted, empty, aborted or invented original', async (t) => {
  const { client, admin, producer, expectReplays, marked } = await queue(t)
  await producer.sendAll(['deleted', null].map((value) => ({ topic: 'jobs', value })))
  await sendAborted(client, { topic: 'jobs', value: 'aborted' })
  await producer.send({ topic: 'jobs', value: 'later' })
  await admin.deleteRecords([{ topic: 'jobs', partition: 0, before: 1 }])
  const before = await contentsOf(client, 'jobs')
  await producer.sendAll([
    letter(1),
    letter(0),
    letter(2),
    letter(5),
    letter(4, { partition: 2 ** 40 }),
    letter(-1),
    letter(2 ** 52),
  ])
  await expectReplays([
    'is empty',
    /no longer|retention/,
    /transaction|read yet/,
    /ends? before/,
    /not exist|has 1 partitions/,
    'no valid partition and offset',
    'not available',
  ])
  t.strictSame(await contentsOf(client, 'jobs'), before)
  t.equal(await marked(), '')
})

t.test('a job returns from the dead letter that the broker wrote', async (t) => {
  const { cluster, client, admin, producer, expectReplays } = await queue(t)
  await admin.alterConfigs(
    { type: 'topic', name: 'failed' },
    { 'errors.deadletterqueue.group.enable': 'true' },
  )
  await admin.alterConfigs(
    { type: 'group', name: 'workers' },
    { 'errors.deadletterqueue.topic.name': 'failed' },
  )
  await producer.send({ topic: 'jobs', ...binaryContent })
  const worker = client.shareConsumer({ groupId: 'workers', topics: ['jobs'], from: 'beginning' })
  const running = worker.run(() => Promise.reject(new RejectRecord('no')))
  await cluster.records('failed', { count: 1 })
  await Promise.all([worker.close(), running])
  await expectReplays(['replayed'])
  t.strictSame(await contentsOf(client, 'jobs'), Array(3).fill({ partition: 0, ...binaryContent }))
})

t.test(
  'an original may not be from a later epoch than its dead letter, whatever its timestamp',
  async (t) => {
    const { producer, expectReplays, idOf } = await queue(t)
    await producer.send({ topic: 'jobs', value: 'job' })
    const topicId = await idOf('jobs')
    const inEpoch = (epoch: number) => letter(0, { 'topic.id': topicId, 'leader.epoch': epoch })
    await producer.sendAll([inEpoch(0), { ...inEpoch(1), timestamp: Date.now() - 7_200_000 }, inEpoch(2)])
    await expectReplays(['a different record has its offset', 'replayed', 'replayed'])
  },
)

t.test('the record after a compacted original does not take its place', async (t) => {
  const { cluster, producer, expectReplays } = await queue(t, {
    'cleanup.policy': 'compact',
    'max.compaction.lag.ms': 1000,
  })
  await producer.sendAll(['old', 'new'].map((value) => ({ topic: 'jobs', key: 'a', value })))
  await producer.send(letter(0))
  await cluster.clock.advance(60_000)
  await expectReplays(['compaction'])
})

t.test('a re-created origin is recognized by its id, or else by its newer record', async (t) => {
  const { producer, expectReplays, idOf, recreate } = await queue(t)
  const oldId = await idOf('jobs')
  await recreate('jobs')
  const now = Date.now()
  await producer.send({ topic: 'jobs', value: 'other', timestamp: now })
  await producer.sendAll([letter(0, { 'topic.id': oldId }), { ...letter(0), timestamp: now - 1 }])
  await expectReplays(['created again', 'newer than the dead letter'])
})

t.test('an original is read from the object store', async (t) => {
  const { cluster, producer, expectReplays } = await queue(t, {
    'remote.storage.enable': true,
    'local.retention.ms': 0,
  })
  await producer.send({ topic: 'jobs', value: 'tiered' })
  await producer.send(letter(0))
  await untilEvicted(cluster.bootstrap.join(), 'jobs', 1)
  const failing = cluster.faults.failStore({ operation: 'get', times: 1 })
  await expectReplays(['replayed'])
  t.equal(failing.fired, 1)
})

t.test(
  'marks are set out of order and at once, join across aborted records, and go with their topic',
  async (t) => {
    const { client, producer, marked, recreate } = await queue(t)
    const copies = [0, 1, 2, 3].map((n) => ({ ...letter(n), value: `${n}` }))
    await producer.sendAll(copies)
    await Promise.all([
      command(client, { record: ['0:3'] }),
      command(client, { reason: '#1', pending: true }),
    ])
    t.equal(await marked(), '1-2,3-4')
    await sendAborted(client, letter(0))
    await producer.sendAll(copies)
    t.equal((await command(client, {})).length, 6)
    t.equal(await marked(), '0-10')
    t.strictSame(await command(client, { pending: true, record: ['0:1'] }), [])
    t.equal((await command(client, { again: true })).length, 8, 'a deliberate second replay')
    await recreate('failed')
    await client.producer().sendAll(copies)
    t.equal((await command(client, { pending: true })).length, 4)
  },
)

t.test(
  'the first mark of a replay covers the aborted records before it, where retention would stop',
  async (t) => {
    for (const [flags, expected] of [
      [{}, '0-6'],
      [{ record: ['0:2'] }, '0-3'],
      [{ from: 5 }, '3-6'],
    ] as const) {
      const { client, producer, marked } = await queue(t)
      for (const value of ['a', 'b']) {
        await sendAborted(client, letter(0))
        await producer.send({ ...letter(0), value })
      }
      await command(client, flags)
      t.equal(await marked(), expected, JSON.stringify(flags))
    }
  },
)

t.test('a copy by lograft needs no original, even without headers or with nothing else', async (t) => {
  const { cluster, producer, expectReplays, idOf } = await queue(t, {
    'remote.storage.enable': true,
    'local.retention.ms': 0,
  })
  await producer.send({ topic: 'jobs', value: 'job' })
  const ofBroker = { 'topic.id': await idOf('jobs') }
  await producer.sendAll([
    { ...letter(0, ofBroker), value: 'job' },
    { ...letter(99), headers: [{ key: 'task', value: 'tick' }, ...letter(99, ofBroker).headers] },
  ])
  await untilEvicted(cluster.bootstrap.join(), 'jobs', 1)
  using _ = cluster.faults.failStore({ operation: 'get' })
  await expectReplays(['replayed', 'replayed'])
})

t.test('--resume-as does not pass an original that is behind an open transaction', async (t) => {
  const { client, producer, expectReplays } = await queue(t)
  await client.producer({ transactionalId: 'slow' }).transaction(async (transaction) => {
    await transaction.send({ topic: 'jobs', value: 'open' })
    await producer.send({ topic: 'jobs', value: 'job' })
    await producer.send(letter(1))
    await expectReplays([/still open|read yet/])
    t.match(await command(client, { resumeAs: 'replays' }), whole(['still open']))
  })
  for await (const _ of client.consumer({ topics: ['jobs'], from: 'beginning', isolation: 'read_committed' }))
    break
  t.strictSame(await command(client, { resumeAs: 'replays' }), ['replayed'])
})

t.test('a replay marks no record that a simultaneous one with the same group has passed', async (t) => {
  const { client, admin, producer, marked } = await queue(t)
  const send = (offset: number) => producer.send({ ...letter(offset), value: 'x' })
  const flags = { resumeAs: 'replays', reason: '#1' }
  await send(0)
  await send(1)
  await command(client, flags)
  await send(1)
  // The second replay has read the group's offsets just before the first commit.
  const { committedOffsets } = admin
  t.capture(Admin.prototype, 'committedOffsets', async (group, options) =>
    group === 'replays' ? [] : await committedOffsets.call(admin, group, options),
  )
  await command(client, flags)
  t.equal(await marked(), '1-3')
})

t.test('an interrupted replay continues, and leaves out what another has sent since its plan', async (t) => {
  const { client, producer } = await queue(t)
  const values = Array.from({ length: 1100 }, (_, n) => `${n}`)
  await producer.sendAll(values.map((value) => ({ topic: 'jobs', value })))
  await producer.sendAll(values.map((_, n) => letter(n)))
  const plan = await planReplay(client, 'failed', { pending: true })
  const { signal } = new AbortController()
  for await (const _ of replay(client, plan, signal)) break
  t.ok((await command(client, { pending: true })).length >= 600)
  t.ok((await replay(client, plan, signal).next()).done)
  t.equal(
    (await contentsOf(client, 'jobs')).map(({ value }) => String(value)).join(),
    [...values, ...values].join(),
  )
})

t.test('a rejected write leaves its dead letter pending', async (t) => {
  const { client, producer, marked } = await queue(t, { 'cleanup.policy': 'compact' })
  await producer.sendAll(['a', null].map((key) => ({ ...letter(9), key, value: 'x' })))
  await t.rejects(command(client, {}), /jobs is compacted.*--overwrite/)
  t.match(await command(client, { overwrite: true }), whole(['replayed', 'key']))
  t.equal(await marked(), '0-1')
})

t.test('--pending stops before the marks overflow, and deleted records free their space', async (t) => {
  const { client, admin, producer, idOf } = await queue(t)
  await producer.sendAll(Array.from({ length: 400 }, (_, n) => ({ ...letter(n % 2), value: 'x' })))
  await producer.sendAll(Array(17_000).fill({ topic: 'failed', value: null }))
  const scattered = Array.from({ length: 4060 }, (_, n) => ({ from: 1000 + 4 * n, to: 1002 + 4 * n }))
  await addMarks(admin, { topic: 'failed', topicId: await idOf('failed'), partition: 0 }, scattered)
  await t.rejects(command(client, { pending: true, reason: '#1' }), /too many pending records/)
  const sent = (await contentsOf(client, 'jobs')).length
  t.equal((await readMarks(admin, 'failed')).get(0)?.countIn(0, 400), sent)
  await admin.deleteRecords([{ topic: 'failed', partition: 0, before: 390 }])
  t.equal((await command(client, { pending: true, reason: '#1' })).length, 5)
})

t.test(
  'HTTP sends no pending record whose mark would overflow, since each attempt would repeat it',
  async (t) => {
    const { client, admin, producer, idOf, post } = await queue(t)
    await producer.sendAll(Array(100).fill({ ...letter(0), value: 'x' }))
    const scattered = Array.from({ length: 4083 }, (_, n) => ({ from: 1000 + 4 * n, to: 1002 + 4 * n }))
    await producer.sendAll(Array(17_300).fill({ topic: 'failed', value: null }))
    await addMarks(admin, { topic: 'failed', topicId: await idOf('failed'), partition: 0 }, scattered)
    t.match(
      await post(50, true),
      /too many pending records.*"status":409|"status":409.*too many pending records/,
    )
    t.strictSame(await contentsOf(client, 'jobs'), [])
  },
)

t.test('originals and marks need rights of their own, and a copy needs neither', async (t) => {
  const secured = await SecuredBrokers.start(t)
  await secured.client.producer().send({ topic: 'jobs', value: 'secret' })
  await secured.client.producer().sendAll([letter(0), { ...letter(0), value: 'copy' }])
  await secured.allow('alice', [onTopic('Read', 'failed'), onTopic('Write', 'jobs')])
  await using alice = new Client({
    bootstrap: secured.brokers.running.get(1)?.bootstrap ?? '',
    sasl: { mechanism: 'PLAIN', username: 'alice', password: passwordOf('alice') },
  })
  const http = secured.as('alice')
  const post = (offset: number, pending = false) =>
    http('POST', `/api/topics/failed/partitions/0/records/${offset}/replay`, { to: 'jobs', pending })
  const pendingPath = '/api/topics/failed/records?pending=true&details=true'
  t.match(await command(alice, { again: true }), whole(['needs Read on topic jobs', 'replayed']))
  t.match(await post(0), { status: 409, body: { detail: "Read on topic 'jobs'" } })
  t.match(await post(1), whole({ status: 200, body: [{ marked: false }] }))
  await t.rejects(command(alice, {}), /Read on group lograft.replays.failed/)
  t.match(await http('GET', pendingPath), { status: 403 })

  await secured.allow('alice', [onGroup('Describe', 'lograft.replays.failed')])
  await t.rejects(command(alice, { pending: true }), /stopped before.*Read on group/)
  t.match(await post(1, true), { status: 403 })
  t.match(
    (await http('GET', pendingPath)).body,
    whole([{ details: { deadLetter: { headersOnly: true } } }, { offset: 1 }]),
  )

  await secured.allow('alice', [onGroup('Read', 'lograft.replays.failed'), onTopic('Read', 'jobs')])
  t.match(await post(0, true), whole({ body: [{ offset: 3, marked: true }] }))
  t.match(await post(0, true), { status: 409, body: { title: 'Already replayed' } })
  t.strictSame((await http('GET', '/api/topics/failed/replays')).body, [
    { partition: 0, ranges: [{ from: 0, to: 1 }] },
  ])
  t.match((await http('GET', pendingPath)).body, whole([{ offset: 1 }]))
  t.strictSame(await command(alice, { pending: true }), ['replayed'])
})
