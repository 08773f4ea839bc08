// @slow starts the executable many times
/** The tasks that the command line shares with the console. */
import t from 'tap'
import { whole } from '../../../support/whole.ts'
import { clientFor, clusterFor } from '../../../testkit/embedded/fixture.ts'
import { jsonLines, lograft } from '../executable.ts'

const cluster = await clusterFor(t, { http: true, settings: { 'num.partitions': 2 } })
const client = clientFor(t, cluster)
const admin = client.admin()
const producer = client.producer()
const registry = `--registry ${cluster.brokers[0]?.http}`
const run = (line: string, stdin = '') =>
  lograft(['-b', cluster.bootstrap.join(), ...line.split(' ')], { stdin })
const json = async (line: string) => jsonLines(await run(`${line} --json`))
const schema = (line: string, stdin = '') => lograft(`schema ${line} ${registry}`.split(' '), { stdin })
const now = Date.now()

/** Creates a topic with three records in each partition, a millisecond apart. */
async function fill(topic: string): Promise<void> {
  await admin.createTopics([{ name: topic }])
  for (const partition of [0, 1])
    for (const n of [0, 1, 2])
      await producer.send({ topic, partition, value: `{"n":${n},"city":"Oslo${n}"}`, timestamp: now + n })
}

async function startsOf(topic: string): Promise<number[]> {
  const found = await admin.listOffsets([0, 1].map((partition) => ({ topic, partition, at: 'beginning' })))
  return found.map(({ offset }) => offset)
}

t.test('a topic is trimmed by offset and by time', async (t) => {
  await fill('trimmed')
  t.match(await run('topic empty trimmed --dry-run'), { stdout: /^dry run.*\n1 +0 +3 +3\n/s })
  t.match(await run('topic trim trimmed --before 4'), { code: 2, stderr: /ends at offset 3/ })
  t.match(await run('topic empty trimmed --partition 0 --partition 2'), { code: 2, stderr: /no partition 2/ })
  await run('topic trim trimmed --before 2 --partition 1')
  t.match(
    await json(`topic trim trimmed --before @${now + 1}`),
    whole([
      { from: 0, to: 1 },
      { from: 2, to: 2 },
    ]),
  )
  t.strictSame(await startsOf('trimmed'), [1, 2])
})

t.test('emptying stops at an open transaction, and spares topics that hold state', async (t) => {
  await fill('emptied')
  const transaction = await client.producer({ transactionalId: 'open' }).transaction()
  await transaction.send({ topic: 'emptied', partition: 0, value: 'first' })
  t.match(await run('topic empty emptied'), {
    code: 0,
    stderr: /partition 0 keeps its records from offset 3/,
  })
  await transaction.commit()
  t.strictSame(await startsOf('emptied'), [3, 3])
  for (const policy of ['compact', 'snapshot']) {
    await admin.createTopics([{ name: policy, configs: { 'cleanup.policy': policy } }])
    t.match(await run(`topic empty ${policy}`), { code: 1, stderr: /no records of topic/ })
  }
  t.match(await run('topic empty __transaction_state'), { code: 1, stderr: /maintain it/ })
})

t.test('the compatibility level is shown and set', async (t) => {
  await schema('compatibility a/b --set none')
  await schema('compatibility --default --set FULL')
  t.equal((await schema('compatibility a/b')).stdout, 'NONE\n')
  t.strictSame(jsonLines(await schema('compatibility other --json')), [
    { subject: 'other', compatibility: 'FULL' },
  ])
  t.match(await schema('compatibility --set NONE'), { code: 2, stderr: /either a subject or --default/ })
})

t.test("a broker's configs and disk are shown", async (t) => {
  const { stdout } = await run('cluster config 1 --changed')
  t.match(stdout, /^num.partitions +static +2$/m)
  t.notMatch(stdout, / default /)
  t.match(await run('cluster config 1 ssl.key.password'), { stdout: /^CONFIG.*\n.*\[hidden]\n$/ })
  t.match(await run('cluster config 1 misspelt'), { code: 1, stderr: /no config 'misspelt'/ })
  t.match(await run('cluster config 9'), { code: 1, stderr: /these are running: 1/ })
  t.match(await run('cluster disks'), { stdout: /^1 +[1-9]\d* +[1-9].*B +- +- /m })
})

t.test('offsets are shifted', async (t) => {
  await fill('shifted')
  await admin.resetOffsets('billing', { topics: ['shifted'], to: 'end' })
  await run('group reset-offsets billing --shift-by -2')
  t.match(await admin.committedOffsets('billing'), whole([{ offset: 1 }, { offset: 1 }]))
  t.match(await run('group reset-offsets billing'), { code: 2, stderr: /--to or --shift-by/ })
})

t.test('records are searched and filtered, also by their decoded fields', async (t) => {
  await fill('searched')
  const offsets = async (flags: string) =>
    (await run(`consume searched --partition 0 --exit-at-end --format %o ${flags}`)).stdout
  t.equal(await offsets('--search OSLO2'), '2')
  t.equal(await offsets('--filter value.n>0 --count 1'), '1')
  await schema('register n -', '{"type":"record","name":"N","fields":[{"name":"n","type":"int"}]}')
  await run(`produce searched --partition 0 --value-schema n ${registry}`, '{"n":0}\n{"n":7}')
  t.equal(await offsets(`--filter value.n>1 ${registry}`), '24')
  t.match(await run('consume searched --filter n'), { code: 2, stderr: /filter is invalid/ })
  t.match(await run('consume searched --search a --group g'), { code: 2, stderr: /cannot be used with/ })
})

t.test('a filter decodes the values that name a schema, or fails', async (t) => {
  await admin.createTopics([{ name: 'encoded', partitions: 1 }])
  await schema('register e -', '{"type":"record","name":"E","fields":[{"name":"n","type":"int"}]}')
  await run(`produce encoded --value-schema e ${registry}`, '{"n":0}\n{"n":712}')
  const env = { SCHEMA_REGISTRY_URL: cluster.brokers[0]?.http ?? '' }
  const line = 'consume encoded --exit-at-end --format %o'
  const withRegistry = (flags: string) =>
    lograft(['-b', cluster.bootstrap.join(), ...`${line} ${flags}`.split(' ')], { env })
  t.match(await withRegistry('--filter value.n>1'), { code: 0, stdout: /^1$/, stderr: /^$/ })
  t.match(await withRegistry('--search 712'), { code: 0, stdout: /^1$/ })
  t.match(await run(`${line} --filter value.n>1`), { code: 2, stderr: /schemas need --registry/ })
  t.match(await run(`${line} --search 712`), { code: 0, stderr: /searched undecoded/ })
  await producer.send({ topic: 'encoded', value: Buffer.from([0, 0, 0, 9, 9, 1]) })
  await producer.send({ topic: 'encoded', value: Buffer.from([8, 255]) })
  t.match(await withRegistry('--filter value.n!=0'), {
    code: 1,
    stdout: /^1$/,
    stderr: /cannot read the value at offset 2 .*could not read 2 records/s,
  })
})

t.test('consume skips aborted transactions, and waits for an open one', async (t) => {
  await admin.createTopics([{ name: 'paid', partitions: 1 }])
  const bank = client.producer({ transactionalId: 'bank' })
  const begin = async (value: string) => {
    const transaction = bank.transaction()
    await transaction.send({ topic: 'paid', value })
    return transaction
  }
  await (await begin('a')).commit()
  await (await begin('x')).abort()
  await (await begin('b')).commit()
  await (await begin('y')).abort()
  const open = await begin('c')
  await producer.send({ topic: 'paid', value: 'd' })
  const consume = (flags = '') => run(`consume paid --exit-at-end --format %v ${flags}`.trim())
  t.match(await consume('--count 2'), { stdout: /^ab$/, stderr: /^$/ })
  t.match(await consume('--isolation read_uncommitted'), { stdout: /^axbycd$/, stderr: /^$/ })
  t.match(await run('consume paid --from -1 --count 1 --format %v'), { stdout: /^b$/, stderr: /^$/ })
  t.match(await run('dead-letter list paid'), {
    code: 0,
    stderr: /holds back the newest records in partition 0 of paid/,
  })
  const waiting = consume()
  await open.commit()
  t.match(await waiting, { code: 0, stdout: /^abcd$/ })
  t.match(await consume('--from -1'), { stdout: /^d$/, stderr: /^$/ })
})

t.test('consume warns if records since its start time may have been deleted', async (t) => {
  await fill('replayed')
  const consume = (at: number, flags = '') =>
    run(`consume replayed --exit-at-end --from @${at} ${flags}`.trim())
  t.equal((await consume(now - 1000)).stderr, '')
  await admin.deleteRecords([{ topic: 'replayed', partition: 1, before: 1 }])
  t.match(await consume(now), { code: 0, stderr: /deleted from partition 1 of replayed.*begins at offset 1/ })
  t.equal((await consume(now + 2)).stderr, '')
  await admin.resetOffsets('replayers', { topics: ['replayed'], to: 'end' })
  t.equal((await consume(now, '--group replayers')).stderr, '', 'the time does not apply')
  await admin.deleteRecords([{ topic: 'replayed', partition: 0, before: 'end' }])
  t.match(await consume(now + 2), { stderr: /partition 0 has no record left/ })
})

t.test('a group is described with its added partitions', async (t) => {
  await fill('grown')
  await admin.resetOffsets('growers', { topics: ['grown'], to: 'end' })
  await admin.createPartitions('grown', 4)
  await clientFor(t, cluster).producer().send({ topic: 'grown', partition: 3, value: 'waits' })
  t.match(await run('group describe growers'), {
    stdout: /grown +2 +- +0 +-.*\n +grown +3 +- +1 +-/,
    stderr: /no committed offset in partition 3 of grown, so the rows leave out its lag of 1 record/,
  })
})
