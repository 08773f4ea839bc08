// @needs kafka
// @slow runs commands in processes of their own
import t, { type Test } from 'tap'
import { Client, RejectRecord } from '../../../../client/client.ts'
import { planReplay, replay } from '../../../../src/operations/dead-letters/replay.ts'
import { onTopic } from '../../../../src/protocol/acl.ts'
import { startCluster } from '../../../../src/testkit/embedded/embedded.ts'
import { passwordOf, SecuredBrokers } from '../../../http/access/secured.ts'
import { binaryContent, contentsOf, failureHeaders, sendAborted } from '../../../support/dead-letters.ts'
import { kafkaJars } from '../../../support/java.ts'
import { startKafka } from '../../../support/kafka.ts'
import { whole } from '../../../support/whole.ts'
import { commandsFor, lograft } from '../executable.ts'

const cluster = await startCluster()
const bootstrap = cluster.bootstrap.join()
const client = new Client({ bootstrap })
t.teardown(async () => {
  await client.close()
  await cluster.stop()
})
const { run, json } = commandsFor(bootstrap)
const attempt = (...words: string[]) => lograft(['dead-letter', 'replay', ...words, '--bootstrap', bootstrap])
const producer = client.producer()
const create = (name: string) =>
  client.admin().createTopics([name, `${name}-failed`].map((one) => ({ name: one, partitions: 3 })))
const letter = (topic: string, value: string, more = {}) => ({
  topic: `${topic}-failed`,
  partition: 0,
  value,
  headers: failureHeaders({ topic, partition: 0, message: value, ...more }),
})
const valuesOf = async (topic: string) => (await contentsOf(client, topic)).map(({ value }) => String(value))

t.test("a consumer's dead letters are listed, and return byte for byte", async (t) => {
  await create('orders')
  const originals = [
    { partition: 2, ...binaryContent },
    { partition: 2, ...binaryContent, value: null },
  ]
  await producer.sendAll(originals.map((one) => ({ topic: 'orders', ...one })))
  await client
    .consumer({
      topics: ['orders'],
      groupId: 'billing',
      from: 'beginning',
      stopAtEnd: true,
      deadLetter: { topic: 'orders-failed' },
    })
    .run(() => Promise.reject(new RejectRecord('no \x1b[0mcard')))
  const { stdout } = await run('dead-letter', 'list', 'orders-failed')
  t.match(stdout, /\d:0 +\S+Z +orders 2:0 +billing .*no .*card/)
  t.notMatch(stdout, '\x1b')
  t.notMatch(stdout, 'RejectRecord', 'a pipe gets the reason alone')
  const stacks = await run('dead-letter', 'list', 'orders-failed', '--stack')
  t.match(stacks.stdout, /card\n {4}RejectRecord \[RECORD_REJECTED\]: no .*\n {8}at .*dead-letter\.test/)
  t.notMatch(stacks.stdout, '\x1b')
  const withError = Array(2).fill({
    deadLetter: { error: { className: 'RejectRecord', code: 'RECORD_REJECTED' } },
  })
  t.match(await json('dead-letter', 'list', 'orders-failed', '--stack'), whole(withError))
  t.notMatch(await json('dead-letter', 'list', 'orders-failed'), withError)
  t.strictSame(await json('dead-letter', 'replay', 'orders-failed', '--dry-run'), [
    { destination: 'orders', records: 2 },
  ])
  t.match(await attempt('orders-failed', '--origin', 'orders'), {
    code: 0,
    stdout: 'replayed to orders 2:3',
    stderr: '2 records will go to topic orders',
  })
  t.strictSame(await contentsOf(client, 'orders'), [...originals, ...originals])
})

t.test('records are selected, and aborted, truncated and misdirected ones are not sent', async (t) => {
  await create('mails')
  await producer.sendAll([
    letter('mails', 'Bounced'),
    letter('mails', 'late'),
    letter('mails', 'cut', { truncated: 'true' }),
    letter('mails', 'lost', { topic: 'absent' }),
  ])
  await sendAborted(client, letter('mails', 'aborted'))
  t.match(await attempt('mails-failed'), { code: 1, stderr: /nothing was replayed.*0:3 cannot go to absent/ })
  t.match(await attempt('mails-failed', '--record', '0:0', '--record', '0:4'), {
    code: 1,
    stderr: 'no committed record at 0:4',
  })
  t.match(await attempt('mails-failed', '--record', '4'), { code: 2, stderr: 'PARTITION:OFFSET' })
  t.match(await attempt('mails-failed', '--origin', 'mials'), { code: 1, stderr: /--origin: .*mials/ })
  await attempt('mails-failed', '--record', '0:1')
  await attempt('mails-failed', '--origin', 'mails', '--reason', 'bounce')
  t.match(await attempt('mails-failed', '--origin', 'mails', '--from', '1', '--again'), {
    code: 1,
    stdout: '0:2 skipped',
    stderr: 'replayed 1 of 2',
  })
  t.strictSame(await valuesOf('mails'), ['late', 'Bounced', 'late'])
})

t.test('a script does not send a record to a topic that only its headers name', async (t) => {
  await client.admin().createTopics(['greetings', 'dlq.greetings', 'payouts'].map((name) => ({ name })))
  await producer.send({ ...letter('greetings', 'hello'), topic: 'dlq.greetings' })
  t.match(await attempt('dlq.greetings'), { code: 0, stderr: 'Replayed 1 record' })
  await producer.send({ ...letter('payouts', 'forged'), topic: 'dlq.greetings' })
  t.match(await attempt('dlq.greetings', '--yes'), { code: 2, stderr: /topic payouts.*--origin/s })
  t.strictSame(await valuesOf('payouts'), [])
})

t.test('with a group, an interrupted replay continues, and a repeated one sends nothing', async (t) => {
  await create('jobs')
  const values = Array.from({ length: 20_000 }, (_, n) => `${n}`)
  await producer.sendAll(values.map((value, n) => ({ ...letter('jobs', value), partition: n % 3 })))
  t.match((await run('dead-letter', 'list', 'jobs-failed')).stderr, '1000 of 20000')
  const interrupt = new AbortController()
  for await (const _ of replay(
    client,
    await planReplay(client, 'jobs-failed', { resumeAs: 'replay', origin: ['jobs'] }),
    interrupt.signal,
  ))
    interrupt.abort()
  t.ok((await valuesOf('jobs')).length <= 500)
  const resume = () => attempt('jobs-failed', '--origin', 'jobs', '--resume-as', 'replay')
  t.equal((await resume()).code, 0)
  t.match(await resume(), { code: 0, stderr: 'Replayed 0 records' })
  t.equal((await valuesOf('jobs')).sort().join(), values.sort().join())
})

async function workOffHeaderOnlyLetters(t: Test, address: string): Promise<void> {
  await using own = new Client({ bootstrap: address })
  const commands = commandsFor(address)
  const replayWith = (...words: string[]) =>
    lograft(['dead-letter', 'replay', 'work-failed', '--origin', 'work', ...words, '--bootstrap', address])
  const pending = (...words: string[]) =>
    commands.json('dead-letter', 'list', 'work-failed', '--pending', ...words)
  await own.producer().sendAll(['a', 'b', 'c'].map((value) => ({ topic: 'work', partition: 0, value })))
  await own
    .producer()
    .sendAll([0, 1, 2].map((offset) => ({ ...letter('work', 'rejected', { offset }), value: null })))
  await own.admin().deleteRecords([{ topic: 'work', partition: 0, before: 1 }])
  t.match(
    await pending('--originals'),
    whole([{ deadLetter: { refusal: 'no longer has' } }, { value: 'b' }, { value: 'c' }]),
  )
  t.equal((await replayWith('--record', '0:2')).code, 0)
  t.match((await replayWith('--dry-run', '--again')).stderr, 'repeats the replay of 1 record')
  t.match(await replayWith('--record', '0:2'), { code: 0, stdout: /^$/, stderr: 'leaves out 1 named record' })
  t.match(await replayWith(), { code: 1, stdout: /^0:0 skipped.*\n0:1 replayed.*\n$/ })
  t.match(await replayWith('--pending'), { code: 1, stderr: 'replayed 0 of 1 record' })
  t.match((await commands.run('dead-letter', 'dismiss', 'work-failed')).stdout, 'dismissed 1 record')
  t.strictSame(await pending(), [])
  t.equal((await contentsOf(own, 'work')).map(({ value }) => String(value)).join(), 'b,c,c,b')
}

t.test('dead letters that have only headers are listed, replayed and dismissed', (t) =>
  workOffHeaderOnlyLetters(t, bootstrap),
)

t.test(
  'originals and marks also work on Kafka, which may have expired old marks',
  { skip: kafkaJars.skip },
  async (t) => {
    const { bootstrap: address } = await startKafka({}, t)
    await workOffHeaderOnlyLetters(t, address)
    await using own = new Client({ bootstrap: address })
    await own.producer().send({ ...letter('work', 'old'), timestamp: Date.now() - 8 * 86_400_000 })
    await t.rejects(planReplay(own, 'work-failed', {}), /0:3 may have been replayed before.*--pending/)
    t.equal((await planReplay(own, 'work-failed', { pending: true })).destinations.get('work')?.records, 1)
  },
)

t.test('a group refuses flags whose records it may have passed', async (t) => {
  await create('bills')
  await producer.sendAll([letter('bills', 'late'), letter('bills', 'bounced')])
  const withGroup = (...words: string[]) =>
    attempt('bills-failed', '--origin', 'bills', '--resume-as', 'bills', ...words)
  t.match(await withGroup('--reason', 'bounced'), { code: 0, stdout: '0:1 replayed' })
  t.match(await withGroup(), { code: 1, stderr: 'a different --origin, --failed-by or --reason' })
  t.match(await withGroup('--reason', 'bounced', '--failed-by', 'a'), { code: 1, stderr: 'a different' })
  t.match(await withGroup('--from', '0'), { code: 2, stderr: 'cannot be used with' })
  t.match(await withGroup('--reason', 'Bounced'), { code: 0, stderr: 'Replayed 0 records' })
})

t.test('a group stays at a rejected record, and sends none of those after it', async (t) => {
  await client
    .admin()
    .createTopics([{ name: 'keyed', configs: { 'cleanup.policy': 'compact' } }, { name: 'plain' }])
  await producer.sendAll([letter('keyed', 'no key'), letter('keyed', 'next', { topic: 'plain' })])
  const selection = ['--resume-as', 'keyed', '--origin', 'keyed', '--origin', 'plain']
  t.match(await attempt('keyed-failed', ...selection, '--overwrite'), {
    code: 1,
    stdout: '0:0 failed',
  })
  t.match(
    await json('dead-letter', 'list', 'keyed-failed', ...selection),
    whole([{ offset: 0, deadLetter: { topic: 'keyed' } }, { offset: 1 }]),
  )
  t.strictSame(await valuesOf('plain'), [])
  await run('group', 'reset-offsets', 'keyed', '--topic', 'keyed-failed:0', '--to', '1')
  t.match(await attempt('keyed-failed', ...selection, '--overwrite'), {
    code: 0,
    stdout: '0:1 replayed',
  })
})

t.test('only what was confirmed is sent: no later failure, and nothing of a re-created topic', async (t) => {
  await create('loop')
  await producer.send(letter('loop', 'planned'))
  const plan = await planReplay(client, 'loop-failed', {})
  await producer.send(letter('loop', 'later'))
  const carryOut = async (): Promise<void> => {
    for await (const _ of replay(client, plan, new AbortController().signal))
      await producer.send(letter('loop', 'again'))
  }
  await carryOut()
  await client.admin().deleteTopics(['loop-failed'])
  await client.admin().createTopics([{ name: 'loop-failed' }])
  await client.producer().send(letter('loop', 'new'))
  await t.rejects(carryOut(), /created again/)
  t.strictSame(await valuesOf('loop'), ['planned'])
})

t.test('through the loss of a leader, each record is replayed once and in order', async (t) => {
  await using three = await startCluster({ nodes: 3 })
  await using other = new Client({ bootstrap: three.bootstrap })
  await other.admin().createTopics(['jobs', 'jobs-failed'].map((name) => ({ name, replicationFactor: 3 })))
  const values = Array.from({ length: 1500 }, (_, n) => `${n}`)
  await other.producer().sendAll(values.map((value) => letter('jobs', value)))
  const plan = await planReplay(other, 'jobs-failed', { resumeAs: 'replay' })
  for await (const [first] of replay(other, plan, new AbortController().signal))
    if (first?.record.offset === 0) await (await three.leader('jobs', 0)).kill()
  t.equal((await contentsOf(other, 'jobs')).map(({ value }) => String(value)).join(), values.join())
})

t.test('a share group selects records, but stores no position', async (t) => {
  await create('tasks')
  await producer.sendAll(['others', 'workers'].map((group) => letter('tasks', group, { group })))
  await client.admin().resetOffsets('workers', { type: 'share', topics: ['tasks'], to: 'end' })
  t.match(await attempt('tasks-failed', '--resume-as', 'workers'), {
    code: 1,
    stderr: 'workers is a share group',
  })
  await attempt('tasks-failed', '--origin', 'tasks', '--failed-by', 'workers')
  t.strictSame(await valuesOf('tasks'), ['workers'])
})

t.test('a group continues without a warning after its topic was emptied', async (t) => {
  await create('notes')
  await producer.send(letter('notes', 'deleted'))
  await client.admin().resetOffsets('notes', { topics: ['notes-failed'], to: 0 })
  await client.admin().deleteRecords([{ topic: 'notes-failed', partition: 0, before: 1 }])
  await producer.send(letter('notes', 'new'))
  const { stdout, stderr } = await attempt('notes-failed', '--origin', 'notes', '--resume-as', 'notes')
  t.match(stdout, '0:1 replayed')
  t.notMatch(stderr, 'offsetReset')
})

t.test('a user who may write to no topic is told the missing right', async (t) => {
  const secured = await SecuredBrokers.start(t)
  await secured.client.admin().createTopics([{ name: 'jobs' }, { name: 'jobs-failed' }])
  await secured.client.producer().send(letter('jobs', 'late'))
  await secured.allow('alice', [onTopic('Read', '*')])
  await using alice = new Client({
    bootstrap: secured.brokers.running.get(1)?.bootstrap ?? '',
    sasl: { mechanism: 'PLAIN', username: 'alice', password: passwordOf('alice') },
  })
  const outcomes: unknown[] = []
  for await (const batch of replay(
    alice,
    await planReplay(alice, 'jobs-failed', { again: true }),
    new AbortController().signal,
  ))
    outcomes.push(...batch)
  t.match(outcomes, whole([{ state: 'failed', reason: 'needs Write on topic jobs' }]))
})
