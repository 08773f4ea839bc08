// @slow runs brokers or commands in processes of their own
/** `lograft group`, against this build, or the Kafka cluster that LOGRAFT_TEST_BOOTSTRAP names. */
import { randomUUID } from 'node:crypto'
import t from 'tap'
import { bootstrap } from '../../../support/process-cluster.ts'
import { whole } from '../../../support/whole.ts'
import { commandsFor, jsonLines, lograft } from '../executable.ts'

const address = await bootstrap(t)
const newName = (what: string): string => `${what}-${randomUUID()}`

const { run, runWithInput, json } = commandsFor(address)

t.test('groups', async (t) => {
  const topic = newName('topic')
  const group = newName('group')
  await run('topic', 'create', topic)
  await runWithInput('1\n2\n3\n4\n5\n6\n7\n', 'produce', topic)
  t.equal((await run('consume', topic, '--group', group, '--count', '3')).stdout, '1\n2\n3\n')
  t.equal(
    (await run('consume', topic, '--group', group, '--count', '2')).stdout,
    '4\n5\n',
    'goes on where it stopped',
  )
  t.match(
    await json('group', 'describe', group),
    whole([
      {
        group,
        state: 'Empty',
        members: [],
        partitions: [{ topic, partition: 0, committed: 5, end: 7, lag: 2, memberId: null }],
      },
    ]),
  )
  t.match((await run('group', 'describe', group)).stdout, new RegExp(`${topic} +0 +5 +7 +2 +- +-\\n`))
  t.ok((await json('group', 'list')).some((row) => row.group === group && row.state === 'Empty'))

  const plan = await run('group', 'reset-offsets', group, '--to', '1', '--dry-run', '--json')
  t.same(jsonLines(plan), [{ group, topic, partition: 0, from: 5, to: 1, dryRun: true }])
  t.equal(
    (await run('consume', topic, '--group', group, '--exit-at-end')).stdout,
    '6\n7\n',
    'which changed nothing',
  )
  await run('group', 'reset-offsets', group, '--to', 'beginning', '--topic', topic)
  t.equal((await run('consume', topic, '--group', group, '--count', '1')).stdout, '1\n')

  t.same(await json('group', 'delete', group), [{ group, deleted: true }])
  const gone = await lograft(['group', 'describe', group, '--bootstrap', address])
  t.equal(gone.code, 1)
  t.match(gone.stderr, `lograft: group ${group}: `)
})

t.test('reset-offsets selects partitions', async (t) => {
  const topic = newName('topic')
  await run('topic', 'create', topic, '--partitions', '3')
  const reset = (...lists: string[]) =>
    json(
      'group',
      'reset-offsets',
      newName('group'),
      '--to',
      'end',
      ...lists.map((list) => `--topic=${topic}:${list}`),
    )
  t.strictSame(
    (await reset('0,2', '2')).map(({ partition }) => partition),
    [0, 2],
  )
  await t.rejects(reset('3'), /has no partition 3/)
  await t.rejects(reset(''), /exit 2/)
})

t.test('group config shows, sets and deletes configs', async (t) => {
  const name = 'share.auto.offset.reset'
  const config = (...words: string[]) =>
    lograft(['group', 'config', 'jobs', ...words, '--bootstrap', address])
  t.match(await config('--config', `${name}=earliest`), { code: 0, stdout: 'group jobs altered\n' })
  t.match(await config(), { stdout: /\nshare.auto.offset.reset +earliest +group\n/ })
  t.match(await config('--config', 'share.delivery.count.limit=99'), { code: 1, stderr: /at most 10/ })
  t.match(await config('--delete-config', 'share.offset.reset'), { code: 2, stderr: /groups have no config/ })
  t.match(await config('--delete-config', name), { code: 0 })
  t.match(await config('--json'), { stdout: `{"name":"${name}","value":"latest","source":"default"}` })
})

t.test('the configs of backoff and dead letters can be set', async (t) => {
  const flags = (prefix: string, ...configs: string[]) =>
    configs.flatMap((config) => ['--config', prefix + config])
  const errors = 'errors.deadletterqueue.'
  await run('cluster', 'alter', ...flags(errors, 'topic.name.prefix=dead.', 'auto.create.topics.enable=true'))
  await run('topic', 'create', 'dead.mails', ...flags(errors, 'group.enable=true'))
  await run(
    'group',
    'config',
    'mailers',
    ...flags(errors, 'topic.name=dead.mails', 'copy.record.enable=true'),
  )
  await run(
    'group',
    'config',
    'mailers',
    ...flags('lograft.share.backoff.', 'ms=2s', 'max.ms=1m', 'type=Fixed', 'jitter=0.2'),
  )
  const { stdout } = await run('group', 'config', 'mailers')
  t.strictSame(stdout.match(/\S+(?= +group$)/gm)?.sort(), [
    '0.2',
    '2000',
    '60000',
    'dead.mails',
    'fixed',
    'true',
  ])
  await t.rejects(run('cluster', 'alter'), /exit 2.*nothing to change/)
  await t.rejects(run('cluster', 'alter', '--delete-config', `${errors}prefix`), /exit 2.*has no config/)
  await run('cluster', 'alter', '--delete-config', `${errors}topic.name.prefix`)
  await t.rejects(
    run('group', 'config', 'other', ...flags(errors, 'topic.name=dead.mails')),
    /start with 'dlq.'/,
  )
  await run('cluster', 'alter', '--broker', '1', ...flags(errors, 'topic.name.prefix=own.'))
  await run('cluster', 'alter', ...flags(errors, 'topic.name.prefix=shared.'))
  t.match(JSON.stringify(await run('cluster', 'config', '1', `${errors}topic.name.prefix`)), /own\./)
})

t.test('consumer groups and share groups', async (t) => {
  const [topic, stream, queue] = [newName('topic'), newName('stream'), newName('queue')]
  await run('topic', 'create', topic)
  await runWithInput('1\n2\n3\n4\n5\n', 'produce', topic)
  const consume = async (group: string, protocol: string, ...flags: string[]) =>
    (await run('consume', topic, '--group', group, '--group-protocol', protocol, ...flags)).stdout
  t.equal(await consume(stream, 'consumer', '--exit-at-end'), '1\n2\n3\n4\n5\n')
  t.match(
    await json('group', 'describe', stream),
    whole([{ type: 'consumer', partitions: [{ committed: 5, lag: 0 }] }]),
  )
  t.equal(await consume(queue, 'share', '--count', '2', '--from', '1'), '2\n3\n')
  t.equal(await consume(queue, 'share', '--count', '1'), '4\n')
  t.match(
    (await run('group', 'describe', queue)).stdout,
    /share group.*\n.*START +END +LAG +MEMBERS\n.* 0 +4 +5 +1 +0\n$/,
  )
  const listed = await json('group', 'list', '--type', 'share')
  t.same(
    [queue, stream].map((name) => listed.some(({ group }) => group === name)),
    [true, false],
  )
  t.match(await json('group', 'reset-offsets', queue, '--to', 'beginning'), whole([{ from: 4, to: 0 }]))
  t.same(await json('group', 'delete-offsets', queue, topic), [{ group: queue, topic, deleted: true }])
  const mismatch = await lograft([
    'consume',
    topic,
    '--group',
    stream,
    '--group-protocol',
    'share',
    '--bootstrap',
    address,
  ])
  t.match(mismatch, { code: /^[12]$/, stderr: /is a consumer group, not a share group/ })
})

t.test('--from does not make a share group skip the records of an added partition', async (t) => {
  const [topic, queue] = [newName('topic'), newName('queue')]
  const flags = ['--group', queue, '--group-protocol', 'share', '--from', '1', '--count', '1']
  await run('topic', 'create', topic)
  await runWithInput('1\n2\n', 'produce', topic)
  t.equal((await run('consume', topic, ...flags)).stdout, '2\n')
  await run('topic', 'alter', topic, '--partitions', '2')
  await runWithInput('3\n4\n', 'produce', topic, '--partition', '1')
  t.equal((await run('consume', topic, ...flags)).stdout, '3\n')
})
