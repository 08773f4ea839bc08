// @slow starts the executable many times
/** `lograft log kept` and `log recover`, with copies of a running broker's replicas. */
import { appendFileSync, cpSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import t, { type Test } from 'tap'
import { Client } from '../../../client/client.ts'
import { Cluster, settingsOf } from '../../../client/internal.ts'
import { clusterLogName } from '../../../src/broker/partitions/internal-topics.ts'
import { stamp } from '../../../src/records/batch.ts'
import { buildEndTransactionMarker } from '../../../src/records/end-transaction-marker.ts'
import { BatchBuilder } from '../../../src/records/records.ts'
import { NewerValues } from '../../../src/tools/cli/newer-values.ts'
import { newDirectory } from '../../support/directory.ts'
import { startProcessCluster } from '../../support/process-cluster.ts'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { commandsFor, jsonLines, lograft } from './executable.ts'

const cluster = await startProcessCluster({ count: 1, settings: { 'log.cleaner.backoff.ms': 100 } }, t)
const node = cluster.node(1)
const { run, runWithInput, json } = commandsFor(cluster.bootstrap)
const valuesOf = async (topic: string) =>
  (await run('consume', topic, '--exit-at-end')).stdout.replaceAll('\n', '')

await run('topic', 'create', 'orders')
for (const line of ['a', 'b', 'c']) await runWithInput(line, 'produce', 'orders')
const [{ topicId } = {}] = await json('topic', 'describe', 'orders')
const replica = `${String(topicId)}-0`
await node.stop()
const copy = join(node.dataDir, 'damaged', `${replica}.1000`)
cpSync(join(node.dataDir, 'partitions', replica), copy, { recursive: true })
await node.start()

t.test('the list names the partition and the offsets of each copy', async (t) => {
  const keep = (name: string, from?: string) => {
    const path = join(node.dataDir, 'damaged', name)
    if (from === undefined) mkdirSync(path)
    else cpSync(join(node.dataDir, 'partitions', from), path, { recursive: true })
  }
  await run('topic', 'create', 'fresh')
  const [fresh] = await json('topic', 'describe', 'fresh')
  keep(`${String(fresh?.topicId)}-0.1001`)
  keep('11111111-1111-1111-1111-111111111111-4.1002', replica)
  keep(`${clusterLogName}.1003`)
  t.hasStrict(
    jsonLines(await lograft(['log', 'kept', node.dataDir, '--json'])),
    whole([
      { topic: 'orders', partition: 0, offset: 0, endOffset: 3 },
      { topic: 'fresh', partition: 0, offset: null, endOffset: null },
      { topic: null, partition: 4 },
      { topic: '__cluster_metadata', partition: 0 },
    ]),
  )
  const { stdout } = await lograft(['log', 'kept', node.dataDir])
  t.match(stdout, /\.1000 +orders-0 +0-2 +loss .*\n.* fresh-0 +- +loss .*\n.* \?-4 /)
})

t.test('a repeated recovery appends only what earlier runs have not', async (t) => {
  const recover = (...flags: string[]) => run('log', 'recover', copy, '--yes', ...flags)
  const files = readdirSync(copy)
  t.match(await recover('--from-offset', '1', '--dry-run'), { stdout: /Would append 2 records/ })
  t.strictSame(readdirSync(copy), files, 'a dry run notes nothing')
  t.match(await recover('--from-offset', '1'), { stdout: /Appended 2 records/ })
  t.match(await recover('--from-offset', '1'), { stdout: /Appended 0 records/, stderr: /log discard/ })
  t.match(await recover('--from-offset', '0'), { stdout: /Appended 1 record / })
  t.equal(await valuesOf('orders'), 'abcbca')

  await run('topic', 'create', 'other')
  await recover('--topic', 'other', '--from-offset', '0')
  await recover('--topic', 'other', '--from-offset', '0')
  t.equal(await valuesOf('other'), 'abc', 'each topic gets them once')

  const later = join(newDirectory(t), 'damaged', `${replica}.2000`)
  cpSync(copy, later, { recursive: true })
  const plan = await json('log', 'recover', later, '--topic', 'other', '--from-offset', '0', '--dry-run')
  t.match(plan, whole([{ records: 3 }]), 'the notes do not apply to a later copy of the same files')
})

t.test('the intact records of a copy that begins with damage are recovered on request', async (t) => {
  const tail = join(newDirectory(t), 'damaged', `${replica}.3000.tail`)
  const name = '00000000000000000000.log'
  mkdirSync(tail, { recursive: true })
  writeFileSync(join(tail, name), readFileSync(join(copy, name)).fill(0, 0, 40))
  await run('topic', 'create', 'rest')
  const words = ['log', 'recover', tail, '--topic', 'rest', '--from-offset', '0', '--yes']
  t.match(await lograft([...words, '--bootstrap', cluster.bootstrap]), { code: 1, stderr: /--skip-corrupt/ })
  t.match(await run(...words, '--skip-corrupt'), { stdout: /Appended 2 records/, stderr: /1 corrupt place/ })
  t.equal(await valuesOf('rest'), 'bc')
  t.match(await lograft(['log', 'dump', tail]), {
    code: 1,
    stdout: /position 0: .*\n.*offsets 1-1.*\n.*offsets 2-2/,
  })
  t.match(await lograft(['log', 'verify', tail]), { code: 1, stderr: /only kept copies .*log discard/ })
})

t.test('a recovery warns of a transaction whose beginning the copy may lack', async (t) => {
  const tail = join(newDirectory(t), 'damaged', `${replica}.4000.torn`)
  const producer = { producerId: 1, producerEpoch: 0 }
  const batches = [5, 6].flatMap((baseSequence) => {
    const builder = new BatchBuilder({ codec: 'none', ...producer, baseSequence, isTransactional: true })
    builder.append({ key: null, value: Buffer.from('x'), timestamp: 1 })
    return [
      builder.build(),
      buildEndTransactionMarker({ ...producer, coordinatorEpoch: 0, isCommit: true }, 1),
    ]
  })
  for (const [at, bytes] of batches.entries()) stamp(bytes, 0, { baseOffset: 5 + at, leaderEpoch: 1 })
  mkdirSync(tail, { recursive: true })
  writeFileSync(join(tail, '00000000000000000005.log'), Buffer.concat(batches))
  t.match(await run('log', 'recover', tail, '--from-offset', '0', '--dry-run'), {
    stdout: /Would append 2 records/,
    stderr: /1 committed transaction may be appended only in part/,
  })
})

t.test('a recovery that has failed can be repeated', async (t) => {
  await run('topic', 'create', 'keyed', '--config', 'cleanup.policy=compact')
  const words = [
    'log',
    'recover',
    copy,
    '--topic',
    'keyed',
    '--from-offset',
    '0',
    '--yes',
    '--bootstrap',
    cluster.bootstrap,
  ]
  t.match(await lograft(words), { code: 1 }, 'the records have no keys')
  await run('topic', 'alter', 'keyed', '--config', 'cleanup.policy=delete')
  t.match(await lograft(words), { code: 0 })
  t.equal(await valuesOf('keyed'), 'abc')
})

/** Creates a topic with `write`, and keeps a copy of it. Returns functions to give up records, and to recover them. */
async function keptTopic(topic: string, write: (client: Client) => Promise<unknown>) {
  await run('topic', 'create', topic)
  const client = new Client({ bootstrap: cluster.bootstrap })
  await write(client)
  await client.close()
  const name = `${String((await json('topic', 'describe', topic))[0]?.topicId)}-0`
  const [directory, kept] = [
    join(node.dataDir, 'partitions', name),
    join(node.dataDir, 'damaged', `${name}.5000`),
  ]
  await node.stop()
  cpSync(directory, kept, { recursive: true })
  await node.start()
  async function giveUp(words: string[], furtherBytes = 0): Promise<void> {
    await node.stop()
    for (const file of readdirSync(directory).filter((one) => one.endsWith('.log'))) {
      const bytes = readFileSync(join(directory, file))
      for (const word of words.filter((one) => bytes.includes(one)))
        bytes.fill(0, bytes.indexOf(word), bytes.indexOf(word) + word.length + furtherBytes)
      writeFileSync(join(directory, file), bytes)
    }
    await lograft(['log', 'repair', node.dataDir, '--yes'])
    await node.start()
  }
  return { giveUp, recover: (...flags: string[]) => run('log', 'recover', kept, '--yes', ...flags) }
}

t.test('the records that a repair has given up are counted, and appended on request', async (t) => {
  const { giveUp, recover } = await keptTopic('gaps', async (client) => {
    const producer = client.producer({ compression: 'none' })
    for (const value of ['zero', 'one', 'two', 'three', 'four']) await producer.send({ topic: 'gaps', value })
  })
  await giveUp(['one', 'three'])
  t.match(await recover(), { stdout: /Appended 0 records/, stderr: /2 records at offsets .*--fill-gaps/ })
  t.match(await recover('--fill-gaps'), { stdout: /Appended 2 records/ })
  t.notMatch((await recover()).stderr, /--fill-gaps/)
  await giveUp(['two'])
  t.match(await recover('--fill-gaps'), { stdout: /Appended 1 record / }, 'also between recovered ones')
  t.equal(await valuesOf('gaps'), 'zerofouronethreetwo')
})

t.test('a record whose offset a repair has given to a transaction marker is in a gap too', async (t) => {
  const { giveUp, recover } = await keptTopic('ledger', async (client) => {
    const producer = client.producer({ transactionalId: 'ledger', compression: 'none' })
    await producer.transaction(async (transaction) => {
      for (const value of ['debit', 'credit']) await transaction.send({ topic: 'ledger', value })
    })
    await producer.transaction((transaction) => transaction.send({ topic: 'ledger', value: 'next' }))
  })
  await giveUp(['credit'], 71)
  await recover('--fill-gaps')
  t.match(await valuesOf('ledger'), /nextcredit$/)
})

/** Creates a compacted topic that loses `lost`, keeps a copy with them, and continues with `later`. 'a=' is a tombstone. */
async function divergedTopic(t: Test, topic: string, shared: string[], lost: string[], later: string[]) {
  await run('topic', 'create', topic, '--config', 'cleanup.policy=compact')
  const client = new Client({ bootstrap: cluster.bootstrap })
  t.teardown(() => client.close())
  const send = async (texts: string[]) => {
    await using producer = client.producer()
    for (const [key = '', value] of texts.map((text) => text.split('=')))
      await producer.send({ topic, key, value: value || null })
  }
  await send(shared)
  const name = `${String((await json('topic', 'describe', topic))[0]?.topicId)}-0`
  const kept = join(newDirectory(t), 'damaged', `${name}.${Date.now()}`)
  await node.stop()
  cpSync(join(node.dataDir, 'partitions', name), kept, { recursive: true })
  await node.start()
  for (const [at, text] of lost.entries()) {
    const [key = '', value = ''] = text.split('=')
    const builder = new BatchBuilder({ codec: 'none' })
    builder.append({ key: Buffer.from(key), value: Buffer.from(value), timestamp: Date.now() })
    const bytes = builder.build()
    stamp(bytes, 0, { baseOffset: shared.length + at, leaderEpoch: 1 })
    appendFileSync(join(kept, '00000000000000000000.log'), bytes)
  }
  await send(later)
  const read = async () => (await run('consume', topic, '--exit-at-end', '--format', '%k=%v ')).stdout.trim()
  return { kept, send, read }
}

t.test('a recovery replaces no newer value of a compacted topic', async (t) => {
  const { kept, read } = await divergedTopic(
    t,
    'prices',
    ['a=1', 'b=1', 'c=1'],
    ['a=2', 'b=2', 'c=2', 'd=2', 'c=3'],
    ['a=9', 'b='],
  )
  const before = await read()
  t.match(await json('log', 'recover', kept, '--dry-run'), whole([{ records: 3, superseded: 2 }]))
  t.match(await run('log', 'recover', kept, '--from-offset', '6', '--yes'), { stdout: /Appended 2 records/ })
  t.match(await run('log', 'recover', kept, '--yes'), {
    stdout: /Appended 0 records/,
    stderr: /3 records whose key has a newer value/,
  })
  t.match(await run('log', 'recover', kept, '--from-offset', '0', '--yes'), { stdout: /Appended 0 records/ })
  t.equal(await read(), `${before} d=2 c=3`)

  await run('topic', 'create', 'all-prices')
  await run('log', 'recover', kept, '--topic', 'all-prices', '--yes')
  t.equal(await valuesOf('all-prices'), '22223', 'a new topic gets the replaced values too')
})

t.test('a value that is written during a recovery stays', async (t) => {
  const { send, read } = await divergedTopic(t, 'stock', ['a=1'], [], [])
  const options = { bootstrap: cluster.bootstrap }
  const connections = new Cluster(settingsOf(options))
  t.teardown(() => connections.close())
  await using client = new Client(options)
  const [{ topicId = '' } = {}] = await client.admin().describeTopics(['stock'])
  const records = ['a', 'b'].map((key, at) => ({
    offset: 1 + at,
    timestamp: Date.now(),
    key: Buffer.from(key),
    value: Buffer.from('2'),
    headers: [],
  }))
  const target = { topic: 'stock', topicId, partition: 0, divergence: 1 }
  const rules = { expiredBeforeMs: 0, skipsAbsentKeys: false }
  const newer = await NewerValues.compare(connections, target, rules, () =>
    Readable.from([{ records, isLost: true }]),
  )
  t.equal(newer.superseded, 0)
  await send(['a=9'])
  t.equal(await newer.append(client.producer(), records), 1)
  t.equal(await read(), 'a=1 a=9 b=2')
})

t.test('a key whose tombstone may have expired comes back only on request', async (t) => {
  const { kept, send, read } = await divergedTopic(t, 'users', ['a=1', 'd=1'], ['a=2', 'b=2', 'd=2'], ['c=1'])
  await using client = new Client({ bootstrap: cluster.bootstrap })
  const admin = client.admin()
  await admin.alterConfigs({ type: 'topic', name: 'users' }, { 'delete.retention.ms': '0' })
  t.match(
    await json('log', 'recover', kept, '--dry-run'),
    whole([{ records: 3 }]),
    'no offset is missing yet',
  )

  const eager = { 'segment.bytes': '1024', 'min.cleanable.dirty.ratio': '0' }
  await admin.alterConfigs({ type: 'topic', name: 'users' }, eager)
  await send(['a='])
  await until('the tombstone has expired', async () => {
    await send(['c', 'c'].map((key) => `${key}=${'x'.repeat(600)}`))
    return !(await read()).includes('a=')
  })
  const words = ['log', 'recover', kept, '--yes']
  t.match(await lograft([...words, '--bootstrap', cluster.bootstrap]), {
    code: 2,
    stderr: /lacks 2 keys.*--absent-keys/,
  })
  t.match(await run(...words, '--absent-keys', 'skip', '--dry-run'), { stdout: /Would append 1 record/ })
  t.match(await run(...words, '--absent-keys', 'skip'), { stdout: /Appended 1 record/ })
  t.notMatch(await read(), /[ab]=/)
  t.match(await run(...words, '--absent-keys', 'append'), { stdout: /Appended 2 records/ })
  t.match(await read(), /x d=2 a=2 b=2$/)
})
