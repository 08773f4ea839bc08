// @slow
/**
 * Tests what the HTTP API reports about a broker whose disk is full. The report suggests commands that free space;
 * cluster-status-space.test.ts tests those commands.
 */

import t from 'tap'
import {
  adviseOnDisk,
  adviseOnSharedTopic,
  adviseOnSpace,
  type TopicOnDisk,
} from '../../../src/operations/space/advice.ts'
import { describeFullBrokers } from '../../../src/operations/space/full-brokers.ts'
import { spaceNeedsOf } from '../../../src/operations/space/needs.ts'
import { onCluster, onTopic } from '../../../src/protocol/acl.ts'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { SecuredBrokers } from '../access/secured.ts'

t.test('a user sees only the topics and configs that they may describe', async (t) => {
  const secured = await SecuredBrokers.start(t)
  const names = ['secret', 'named', 'open']
  await secured.client.admin().createTopics(names.map((name) => ({ name })))
  await secured.client
    .producer()
    .sendAll(names.map((topic, at) => ({ topic, value: 'x'.repeat(300 - 100 * at) })))
  await secured.allow('alice', [
    onCluster('Describe'),
    onTopic('Describe', 'named'),
    onTopic('Describe', 'open'),
    onTopic('DescribeConfigs', 'open'),
  ])
  secured.brokers.diskOf(1).fill(1_000_000)
  const ask = () => secured.as('alice')('GET', '/api/cluster/full-brokers')
  await until('the broker is full', async () => (await ask()).text !== '[]')
  const { body, text } = await ask()
  t.match(
    body,
    whole([
      {
        nodeId: 1,
        topics: [
          { name: 'named', command: null, explanation: /DescribeConfigs/ },
          { name: 'open', command: null, explanation: /too small to help/ },
        ],
      },
    ]),
  )
  t.notMatch(text, 'secret')
  t.equal((await secured.as('bob')('GET', '/api/cluster/full-brokers')).status, 403)
})

t.test('kept copies come first, and no command discards lost records', async (t) => {
  const { client, brokers } = await SecuredBrokers.start(t)
  const [logDir] = await client.admin().describeLogDirs([1])
  const disk = brokers.diskOf(1).mount()
  const [spare, lost] = [`${logDir?.path}/damaged/a-0.${Date.now()}.damaged`, `${logDir?.path}/damaged/b-0.1`]
  for (const path of [spare, lost]) {
    disk.mkdir(path)
    disk.open(`${path}/0.log`, 'create').write([Buffer.alloc(1000)], 0)
  }
  brokers.diskOf(1).fill(1_000_000)
  const plan = async () => (await client.admin().describeStorage())[0]?.plan
  await until('the broker is full', async () => (await plan())?.state === 'low')
  const [{ firstStep } = { firstStep: null }] = await describeFullBrokers(client, [1], [])
  t.match(firstStep, /^Kept copies of logs take 2000 bytes, and the broker needs \d+/)
  t.match(firstStep, `\`lograft log discard ${spare}\``)
  t.match(firstStep, `No partition has the records in ${lost}`)
})

const segment = {
  ...{ baseOffset: 0, endOffset: 1, bytes: 100, ageMs: 0 },
  ...{ rule: null, heldBy: null, expiresInMs: null, bytesLeft: null, compaction: null },
}
const largest = { topic: 'orders', partition: 0, logStart: 0, highWatermark: 1, segments: [segment] }
const orders: TopicOnDisk = {
  ...{ name: 'orders', isInternal: false, snapshotsOf: null, snapshotOffset: null },
  configs: { 'cleanup.policy': 'delete' },
  largest,
  replicas: [{ partition: 0, bytes: 400 }],
  needs: { missingBytes: 10, wantedBytes: 100, copyBytesMax: 100 },
}

t.test('the words of a command are quoted for the shell', async (t) => {
  t.equal(
    adviseOnSpace(orders, ['--command-config', "ann's $HOME/a.properties", '--bootstrap', '[::1]:9092'])
      .command,
    String.raw`lograft topic empty orders --command-config 'ann'\''s $HOME/a.properties' --bootstrap '[::1]:9092'`,
  )
})

t.test('no deletion is advised where it would be refused or would free nothing', async (t) => {
  const tiered = { 'remote.storage.enable': 'true', 'retention.bytes': '-1' }
  const cases: [Partial<TopicOnDisk>, string | null, RegExp][] = [
    [{ name: '_schemas' }, null, /schema registry/],
    [{ name: '__consumer_offsets', isInternal: true }, null, /by themselves/],
    [{ largest: null }, null, /No leader/],
    [{ configs: { 'cleanup.policy': 'compact', 'max.compaction.lag.ms': '10000' } }, null, /due already/],
    [{ configs: tiered, largest: { ...largest, isUploadFailing: true } }, null, /upload, which fails/],
    [
      { largest: { ...largest, segments: [{ ...segment, holdAtExpiry: 'open transaction' }] } },
      'lograft transaction list',
      /open transaction/,
    ],
    [
      { configs: { ...tiered, 'remote.log.copy.disable': 'true' } },
      'lograft topic alter orders --config local.retention.bytes=0 --config remote.log.copy.disable=false',
      /No record is lost/,
    ],
  ]
  for (const [topic, command, explanation] of cases)
    t.match(adviseOnSpace({ ...orders, ...topic }, []), { command, explanation })
})

t.test('an explanation names all that its command deletes', async (t) => {
  const segments = [0, 1, 2, 3].map((at) => ({ ...segment, baseOffset: at, endOffset: at + 1 }))
  const divided = { ...orders, largest: { ...largest, highWatermark: 4, segments } }
  t.match(adviseOnSpace(divided, []), {
    command: 'lograft topic alter orders --config retention.bytes=200',
    explanation: /every partition.*Restore the old configs/,
  })
  const configs = { 'cleanup.policy': 'snapshot', 'lograft.snapshot.keep': '3' }
  t.match(adviseOnSpace({ ...divided, configs, snapshotOffset: 4 }, []), {
    command: 'lograft topic alter orders --config lograft.snapshot.keep=1',
    explanation: /all snapshots but the newest/,
  })
  const withUndo = { ...configs, 'lograft.snapshot.keep': '1', 'lograft.snapshot.undo.ms': '60000' }
  for (const snapshotsOf of [null, 'orders'])
    t.match(adviseOnSpace({ ...divided, configs: withUndo, snapshotOffset: 4, snapshotsOf }, []), {
      command: 'lograft topic alter orders --config lograft.snapshot.undo.ms=0',
      explanation: /no longer be discarded/,
    })
})

const fullDisk = { totalBytes: 40e9, freeBytes: 250e6, logBytes: 39e9, otherBytes: 750e6 }

/** A topic on `fullDisk` whose partitions each have `count` segments of 1000 records. */
function evenTopic(partitions: number, count: number, bytes: number, logStart = 0): TopicOnDisk {
  const segments = Array.from({ length: count }, (_, at) => ({
    ...segment,
    bytes,
    baseOffset: 1000 * at,
    endOffset: 1000 * (at + 1),
  }))
  return {
    ...orders,
    needs: spaceNeedsOf(fullDisk, 256e6),
    replicas: Array.from({ length: partitions }, (_, partition) => ({ partition, bytes: count * bytes })),
    largest: { ...largest, logStart, highWatermark: 1000 * count, segments },
  }
}

const commandFor = (topic: TopicOnDisk) => adviseOnSpace(topic, []).command

t.test('the advice for a full disk of 40 GB is the smallest deletion that helps', async (t) => {
  t.equal(
    commandFor(evenTopic(1, 390, 100e6)),
    'lograft topic alter orders --config retention.bytes=38100000000',
  )
  t.equal(commandFor(evenTopic(48, 8, 100e6)), 'lograft topic trim orders --before 3%')
  t.equal(commandFor(evenTopic(1, 1, 40e6)), 'lograft topic empty orders')
  t.equal(commandFor(evenTopic(1, 1, 205e3)), null)
})

t.test('only some partitions are trimmed if a trim of all would have to delete far more', async (t) => {
  t.equal(commandFor(evenTopic(39, 1, 1e9)), 'lograft topic trim orders --before 66% -p 0 -p 1')
  t.match(commandFor(evenTopic(1000, 1, 39e6)), /--before 63%( -p \d+){32}$/)
  t.equal(
    commandFor(evenTopic(10_000, 1, 3.9e6)),
    'lograft topic trim orders --before 23%',
    'a few hold too little',
  )
})

t.test('the advice does not count on partitions in which its share frees nothing', async (t) => {
  const replicas = evenTopic(100, 1, 39e6).replicas.with(0, { partition: 0, bytes: 500e6 })
  t.equal(commandFor({ ...evenTopic(1, 5, 100e6), replicas }), 'lograft topic trim orders --before 25%')
})

t.test('the advice allows for an earlier trim that has freed nothing', async (t) => {
  t.equal(commandFor(evenTopic(1, 1, 1e9, 450)), 'lograft topic trim orders --before 50%')
  t.equal(commandFor(evenTopic(39, 1, 1e9, 1000)), null, 'an emptied partition says nothing about the others')
})

t.test('a broker that seems to have space is not advised to delete a quarter of large logs', async (t) => {
  for (const freeBytes of [300e6, 20e9])
    t.equal(spaceNeedsOf({ ...fullDisk, freeBytes }, 256e6).wantedBytes, 4 * 256e6)
})

t.test('a deletion from a compacted topic warns that keys lose their values', async (t) => {
  const segments = [{ ...segment, compaction: 'compacted' as const }]
  const topic = {
    ...orders,
    configs: { 'cleanup.policy': 'compact,delete' },
    largest: { ...largest, segments },
  }
  t.match(adviseOnSpace(topic, []).explanation, /latest values/)
})

t.test('a second trim of a segment comes with a warning, and not at all if no byte is free', async (t) => {
  const trimmed = evenTopic(48, 1, 50e6, 240)
  t.match(adviseOnSpace(trimmed, []), { command: /trim/, explanation: /may still be freeing/ })
  const needs = spaceNeedsOf({ ...fullDisk, freeBytes: 0 }, 256e6)
  t.match(adviseOnSpace({ ...trimmed, needs }, []), { command: null, explanation: /disk.withheld/ })
  t.match(
    adviseOnSpace({ ...evenTopic(48, 1, 50e6), needs }, []).explanation,
    /inside a segment frees nothing/,
  )
  t.match(commandFor({ ...evenTopic(1, 1, 1e9, 450), needs }), /trim/, 'the first has left too much to copy')
})

t.test('brokers with the same partitions get one command', async (t) => {
  const topic = evenTopic(48, 1, 50e6)
  const fuller = { ...topic, needs: spaceNeedsOf({ ...fullDisk, freeBytes: 1e6 }, 256e6) }
  const different = evenTopic(40, 1, 50e6)
  const all = [topic, fuller, different]
  t.not(commandFor(topic), commandFor(fuller))
  t.same(
    all.map((one) => adviseOnSharedTopic(one, all, []).command),
    [fuller, fuller, different].map(commandFor),
  )
})

t.test('a tiny queue gets no command, and dead letters are named', async (t) => {
  t.equal(commandFor({ ...evenTopic(1, 1, 45e3), configs: { 'lograft.queue': 'true' } }), null)
  const configs = { ...orders.configs, 'errors.deadletterqueue.group.enable': 'true' }
  t.match(adviseOnSpace({ ...orders, configs }, []).explanation, /dead letters/)
})

t.test('other files, a quota and inodes are named before any deletion of records', async (t) => {
  const disk = { totalBytes: 100, freeBytes: 2 }
  t.equal(adviseOnDisk({ ...disk, logBytes: 90, otherBytes: 8 }), null)
  t.match(adviseOnDisk({ ...disk, logBytes: 1, otherBytes: 97 }), /^Other files/)
  t.match(adviseOnDisk({ ...disk, freeBytes: 0, logBytes: 90, otherBytes: 10 }), /reserved blocks/)
  t.match(adviseOnDisk({ ...disk, freeBytes: 90, logBytes: 2, otherBytes: 8 }), /quota and its inodes/)
})
