// @slow
/**
 * What a broker still serves, and what it reports, when its disk fails or is full, or when files were
 * damaged.
 */
import t, { type Test } from 'tap'
import { errorName } from '../../../src/base/error-codes.ts'
import { diskFault } from '../../../src/base/errors.ts'
import { DeleteRecords } from '../../../src/protocol/apis/delete-records.ts'
import { Fetch } from '../../../src/protocol/apis/fetch.ts'
import { dataDir, Node } from '../../support/node.ts'
import { whole } from '../../support/whole.ts'

const clusterLog = '00000000-0000-0000-0000-000000000001-0'

async function leaderErrors(node: Node, topic: string): Promise<string[]> {
  const { topics } = await node.metadata([topic])
  return topics[0]?.partitions.map(({ errorCode, leaderId }) => `${errorName(errorCode)} ${leaderId}`) ?? []
}

/** Checks the answers to all requests for a partition that is offline. */
async function checkOffline(t: Test, node: Node, topic: string, partition = 0): Promise<void> {
  const offline = 'KAFKA_STORAGE_ERROR'
  t.equal(await node.produce(topic, ['x'], { partition }), offline, 'produce')
  t.equal(await node.consume(topic, { partition }), offline, 'fetch')
  t.equal(await node.offsets(topic, partition), offline, 'list offsets')
  const request = { topics: [{ name: topic, partitions: [{ partitionIndex: partition, offset: 0 }] }] }
  const { topics } = await node.ask(DeleteRecords, { ...request, timeoutMs: 1000 })
  t.equal(errorName(topics[0]?.partitions[0]?.errorCode ?? -1), offline, 'delete records')
  t.equal((await leaderErrors(node, topic))[partition], 'LEADER_NOT_AVAILABLE -1', 'metadata')
}

t.test('a damaged partition is offline and reported once, and the others are served', async (t) => {
  const node = await Node.start(t)
  const orders = await node.createTopic('orders', 3)
  for (const partition of [0, 1, 2]) {
    for (let i = 0; i < 5; i++) await node.produce('orders', [`v${i}`], { partition })
  }
  await node.commit('billing', 'orders', 3, 1)
  node.kill()
  const file = `${node.directoryOf(orders, 1)}/00000000000000000000.log`
  node.disk.damage(file, (bytes) => {
    // In the first batch: the write-ahead log would restore the later ones.
    bytes[65] = (bytes[65] ?? 0) ^ 1
    return bytes
  })
  await node.start()
  await checkOffline(t, node, 'orders', 1)
  t.strictSame(await leaderErrors(node, 'orders'), ['NONE 1', 'LEADER_NOT_AVAILABLE -1', 'NONE 1'])
  for (const partition of [0, 2]) {
    t.equal(await node.produce('orders', ['more'], { partition }), 5)
    t.strictSame((await node.consume('orders', { partition })).length, 6)
  }
  t.match(
    node.events.filter(({ level }) => level === 'error'),
    whole([{ event: 'partition.offline', message: /^orders-1 is offline until .*restarted: open log/ }]),
  )
  t.equal(node.eventNames('error').length, 1)

  // This version of Fetch does not have KAFKA_STORAGE_ERROR.
  const { responses } = await node.ask(
    Fetch,
    {
      maxWaitMs: 0,
      minBytes: 1,
      sessionId: 0,
      sessionEpoch: -1,
      topics: [
        {
          topic: 'orders',
          topicId: orders,
          partitions: [{ partition: 1, fetchOffset: 0, partitionMaxBytes: 1000 }],
        },
      ],
      forgottenTopicsData: [],
      rackId: '',
    },
    5,
  )
  t.equal(errorName(responses[0]?.partitions[0]?.errorCode ?? -1), 'NOT_LEADER_OR_FOLLOWER')

  // The topic can still be deleted.
  t.equal(await node.deleteTopic('orders'), 'NONE')
  await node.createTopic('orders', 2)
  t.equal(await node.produce('orders', ['new'], { partition: 1 }), 0)
})

t.test(
  'a failed sync takes its partition offline at once and then stops the broker, and no acknowledged record is lost',
  async (t) => {
    const node = await Node.start(t)
    const orders = await node.createTopic('orders', 2)
    await node.createTopic('other')
    for (let i = 0; i < 5; i++) await node.produce('orders', [`v${i}`])
    const parked = (await node.connect()).fetch('orders', { offset: 5, maxWaitMs: 60_000 })
    let isFailing = true
    node.onDisk = ({ kind, path }) =>
      isFailing && kind === 'sync' && (path.includes(`${orders}-0`) || path.endsWith('.wal'))
        ? { code: 'EIO' }
        : undefined
    t.equal(await node.produce('orders', ['lost?']), 'KAFKA_STORAGE_ERROR')
    isFailing = false
    t.equal(await parked, 'KAFKA_STORAGE_ERROR', 'the waiting fetch is answered')
    await checkOffline(t, node, 'orders', 0)
    t.equal(await node.produce('orders', ['x'], { partition: 1 }), 0)
    t.equal(await node.produce('other', ['x']), 0)
    t.equal(await node.commit('billing', 'orders', 2), 'NONE')
    t.match(await node.createTopic('third'), /-/)
    const reports = node.events.filter(({ event }) => event === 'partition.offline')
    t.match(reports, whole([{ level: 'error', partition: 'orders-0', message: /restarted: .*EIO/ }]))
    t.match(await node.inTime(node.broker.failed), /^orders-0 has failed: .*EIO/)
    await node.stop()
    t.equal(
      node.eventNames('error').filter((event) => event === 'partition.offline').length,
      1,
      'it is reported once',
    )

    node.losePower()
    await node.start()
    const found = await node.consume('orders')
    t.strictSame(found.slice(0, 5), ['v0', 'v1', 'v2', 'v3', 'v4'])
    t.equal(
      typeof (await node.produce('orders', ['again'])),
      'number',
      'after the repair and a restart the partition is served',
    )
  },
)

t.test('a disk that is nearly full: producers are refused until there is room', async (t) => {
  const node = new Node({ capacityBytes: 3_000_000 })
  t.teardown(() => node.stop())
  const ballast = node.mount.open('/srv/ballast', 'create')
  ballast.write([Buffer.alloc(1_000_000)], 0)
  ballast.close()
  await node.start()
  await node.createTopic('orders')
  const big = 'x'.repeat(100_000)
  let acknowledged = 0
  while (typeof (await node.produce('orders', [big])) === 'number') acknowledged++
  t.equal(await node.produce('orders', [big]), 'KAFKA_STORAGE_ERROR')
  t.equal((await node.consume('orders')).length, acknowledged)
  t.match(await node.createTopic('more'), /-/, 'topics can be created')
  t.equal(await node.commit('billing', 'orders', 1), 'NONE', 'offsets can be committed')
  await node.clock.advance(1000)
  t.strictSame(node.eventNames('error'), ['disk.low'], 'it is reported once, and no partition is offline')
  node.mount.remove('/srv/ballast')
  await node.clock.advance(1000)
  t.equal(await node.produce('orders', [big]), acknowledged)
  t.ok(node.eventNames('info').includes('disk.room'))
})

t.test('partitions on a full disk: readers are served, and producers when there is room', async (t) => {
  const node = new Node({ capacityBytes: 3_000_000, settings: { 'lograft.disk.free.bytes.min': 1 } })
  t.teardown(() => node.stop())
  await node.start()
  await node.createTopic('orders', 30)
  for (let partition = 0; partition < 30; partition++) await node.produce('orders', ['kept'], { partition })
  const ballast = node.mount.open('/srv/ballast', 'create')
  ballast.write([Buffer.alloc(node.mount.freeBytes('/srv') - 20_000)], 0)
  ballast.close()
  const waiting: Promise<number | string>[] = []
  for (let partition = 0; partition < 30; partition++) {
    const client = await node.connect()
    waiting.push(client.produce('orders', ['x'.repeat(50_000)], { partition }))
  }
  await node.clock.advance(3000)
  for (let partition = 0; partition < 30; partition++) {
    t.equal(await node.produce('orders', ['more'], { partition }), 'KAFKA_STORAGE_ERROR')
    t.strictSame(await node.consume('orders', { partition }), ['kept'])
  }
  t.notOk(node.eventNames('error').includes('partition.offline'))
  node.mount.remove('/srv/ballast')
  const roomMs = node.clock.monotonic()
  t.strictSame(
    await node.inTime(Promise.all(waiting)),
    Array.from({ length: 30 }, () => 1),
  )
  t.ok(node.clock.monotonic() - roomMs < 2000, 'within two seconds')
  await node.clock.advance(1000)
  t.equal(await node.produce('orders', ['on we go'], { partition: 29 }), 2)
})

t.test('a full disk: consumers are served, and no acknowledged record is lost', async (t) => {
  const node = await Node.start(t, {
    capacityBytes: 3_000_000,
    settings: { 'lograft.disk.free.bytes.min': 0 },
  })
  await node.createTopic('orders', 2)
  await node.produce('orders', ['second'], { partition: 1 })
  const big = 'x'.repeat(100_000)
  let acknowledged = 0
  for (; node.mount.freeBytes(dataDir) > 110_000; acknowledged++) await node.produce('orders', [big])
  const waiting = (await node.connect()).produce('orders', [big])
  await node.clock.advance(30_100)
  t.equal(await waiting, 'REQUEST_TIMED_OUT', 'this batch waits for room')
  t.equal(await node.produce('orders', [big]), 'KAFKA_STORAGE_ERROR')
  t.ok(acknowledged > 20, `${acknowledged}`)
  t.strictSame(await node.consume('orders', { partition: 1 }), ['second'], 'consumers are served')
  t.match(
    node.events.find(({ event }) => event === 'log.waiting'),
    { message: /ENOSPC/ },
  )
  t.match(await node.inTime(node.createTopic('more')), /-/, 'what is small enough is still written')
  t.equal(await node.inTime(node.commit('billing', 'orders', 1)), 'NONE')
  await node.stop()
  // The same files on a larger disk.
  const roomy = new Node({ capacityBytes: 30_000_000 })
  copyAll(node, roomy)
  t.teardown(() => roomy.stop())
  await roomy.start()
  const kept = await roomy.consume('orders')
  t.ok(kept.length >= acknowledged, `${kept.length} of ${acknowledged}`)
  t.equal(typeof (await roomy.produce('orders', ['on we go'])), 'number')
})

/** The files of one node's disk on that of another. */
function copyAll(from: Node, to: Node): void {
  const source = from.disk.mount()
  const copy = (path: string): void => {
    to.mount.mkdir(path)
    for (const name of source.list(path)) {
      const at = `${path}/${name}`
      if (source.stat(at)?.isFolder) copy(at)
      else to.mount.open(at, 'create').write([from.disk.bytesOf(at)], 0)
    }
  }
  copy(dataDir)
}

t.test('a topic whose partitions cannot be opened can be deleted', async (t) => {
  const node = await Node.start(t)
  node.onDisk = ({ kind, path }) =>
    kind === 'mkdir' && path.includes('partitions/') && !path.includes(clusterLog)
      ? { code: 'EIO' }
      : undefined
  t.equal(await node.createTopic('orders', 2), 'KAFKA_STORAGE_ERROR')
  node.onDisk = null
  await checkOffline(t, node, 'orders', 1)
  t.equal(await node.createTopic('orders'), 'TOPIC_ALREADY_EXISTS')
  t.equal(await node.deleteTopic('orders'), 'NONE')
  t.match(await node.createTopic('orders', 2), /-/)
  t.equal(await node.produce('orders', ['x'], { partition: 1 }), 0)
})

t.test('a fault of the metadata log stops the broker', async (t) => {
  const node = await Node.start(t)
  await node.createTopic('orders')
  t.equal(await node.produce('orders', ['x']), 0)
  node.onDisk = ({ kind, path }) =>
    kind === 'sync' && path.includes(clusterLog) ? { code: 'EIO' } : undefined
  t.equal(await node.createTopic('more'), 'REQUEST_TIMED_OUT', 'the topic may yet be created after a repair')
  node.onDisk = null
  t.match(await node.inTime(node.broker.failed), /^the metadata log has failed: .*EIO/)
  await node.clock.advance(100)
  t.match(node.eventNames('error').slice(-1), whole(['broker.failed']))
  await t.rejects(node.connect(), 'it serves no stale metadata')
  await node.restart()
  t.strictSame(await node.consume('orders'), ['x'])
  t.match(await node.createTopic('again'), /-/)
})

t.test(
  'an idle broker stops when every call to its disk fails, and not for a lack of descriptors',
  async (t) => {
    const node = await Node.start(t)
    await node.createTopic('orders', 3)
    const failOpen = (code: string): void => {
      node.mount.open = (path) => {
        throw diskFault(`open ${path}`, Object.assign(new Error(code), { code }))
      }
    }
    failOpen('EMFILE')
    await node.clock.advance(3000)
    t.notOk(node.eventNames('error').includes('broker.failed'))
    failOpen('EIO')
    node.onDisk = () => ({ code: 'EIO' })
    await node.clock.advance(1100)
    t.match(await node.broker.failed, /^the data directory has failed: .*EIO/)
    await t.rejects(node.connect())
    await node.inTime(node.stop())
  },
)

t.test("a damaged partition of the groups' topic does not affect other groups", async (t) => {
  for (const damaged of ['log', 'image'] as const) {
    const node = await Node.start(t, {
      settings: {
        'offsets.topic.num.partitions': 4,
        imageChangesMax: damaged === 'image' ? 3 : 1000,
      },
    })
    await node.createTopic('orders')
    const groups = Array.from({ length: 20 }, (_, n) => `group-${n}`)
    for (const [n, group] of groups.entries()) await node.commit(group, 'orders', n)
    const id = (await node.metadata(['__consumer_offsets'])).topics[0]?.topicId ?? ''
    node.kill()
    // The last partition, because the number of partitions must not be derived from those that open.
    const [file] = node.files(new RegExp(`${id}-3/.*\\.${damaged}$`))
    node.disk.damage(`${dataDir}/${file}`, (bytes) => {
      bytes[30] = (bytes[30] ?? 0) ^ 1
      return bytes
    })
    node.events.length = 0
    await node.start()
    const answers = await Promise.all(groups.map((group) => node.committed(group, 'orders')))
    const lost = answers.filter((answer) => answer === 'NOT_COORDINATOR').length
    t.ok(lost > 0 && lost < 20, `${lost} groups are on the damaged partition`)
    for (const [n, answer] of answers.entries()) if (answer !== 'NOT_COORDINATOR') t.equal(answer, n)
    t.ok(node.eventNames('error').includes(damaged === 'log' ? 'partition.offline' : 'machine.failed'))
    t.equal(await node.deleteTopic('orders'), 'NONE', 'topics can still be deleted')
    await node.stop()
  }
})

t.test("a start with a damaged cluster's log is refused with an explanation", async (t) => {
  const node = await Node.start(t)
  for (let i = 0; i < 5; i++) await node.createTopic(`topic-${i}`)
  node.kill()
  const file = `${dataDir}/partitions/${clusterLog}/00000000000000000000.log`
  const sound = node.disk.bytesOf(file)
  node.disk.damage(file, (bytes) => {
    bytes[70] = (bytes[70] ?? 0) ^ 1
    return bytes
  })
  await t.rejects(node.start(), {
    name: 'DataFolderRefused',
    message: /^the metadata log cannot be read.* restore .*00000000-0000-0000-0000-000000000001-0/,
  })
  t.strictSame(node.mount.list(`${dataDir}/partitions`).length, 6, 'no partition directory was moved aside')
  node.disk.damage(file, () => sound)
  await node.start()
  t.equal((await node.topicNames()).length, 5)
})
