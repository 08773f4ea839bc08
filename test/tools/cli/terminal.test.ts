// @needs linux
// @slow starts the executable many times in a terminal
import { writeFileSync } from 'node:fs'
import t from 'tap'
import { runVariables } from '../../../src/tools/cli/contexts/cluster-choice.ts'
import { whole } from '../../support/whole.ts'
import { clientFor, clusterFor } from '../../testkit/embedded/fixture.ts'
import { commandsFor, lograft } from './executable.ts'
import { lograftLine, noTerminal, PseudoTerminal } from './pseudo-terminal.ts'

const cluster = await clusterFor(t, {
  http: true,
  settings: {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': true,
  },
  topics: [{ name: 'orders', partitions: 2 }, { name: 'binary' }],
})
const client = clientFor(t, cluster)
const admin = client.admin()
const env = runVariables(cluster.bootstrap.join(), `${cluster.brokers[0]?.http}`, {})
const { run, runWithInput, json } = commandsFor(env.KAFKA_BROKERS)
const options = { skip: noTerminal }
const open = (words: string, columns = 100) =>
  new PseudoTerminal(`exec ${lograftLine()} ${words}`, { env, columns })
const screenOf = async (words: string, columns?: number) => (await open(words, columns).finished).screen
const exists = async (topic: string) => (await admin.listTopics()).some(({ name }) => name === topic)

async function respond(words: string, keys: string) {
  const terminal = open(words)
  await terminal.readUntil('Type yes to continue: ')
  terminal.type(keys)
  return terminal.finished
}

await runWithInput('a\nb\nc\n', 'produce', 'orders', '--partition', '0')
await runWithInput('d\ne\n', 'produce', 'orders', '--partition', '1')
await admin.resetOffsets('billing', { topics: ['orders'], to: 1 })

t.test('only yes deletes a topic, and the question names the cluster', options, async (t) => {
  await admin.createTopics([{ name: 'doomed' }])
  for (const keys of ['no\n', '\n', '\x03', '\x04'])
    t.not((await respond('topic delete doomed', keys)).code, 0)
  t.ok(await exists('doomed'))
  t.match(await respond('topic delete doomed', 'yes\n'), {
    code: 0,
    screen: `On ${env.KAFKA_BROKERS} (KAFKA_BROKERS): delete topic doomed with all records?`,
  })
  t.notOk(await exists('doomed'))
})

t.test('there is no question with --yes, or when a stream is redirected', options, async (t) => {
  for (const rest of ['--yes', '| cat', '</dev/null', '2>/dev/null']) {
    await admin.createTopics([{ name: 'doomed' }])
    t.match(
      await screenOf(`topic delete doomed ${rest}`),
      /^(lograft: using .*\n)?topic doomed deleted\n$/,
      rest,
    )
  }
})

t.test('at a shell, a typed command asks and one in a script does not', options, async (t) => {
  const line = lograftLine('topic', 'delete', 'doomed')
  const cwd = t.testdir({
    'reset.sh': `${line}\n`,
    'reset.cjs': `require('node:child_process').execSync(${JSON.stringify(line)}, { stdio: 'inherit' })`,
    'package.json': JSON.stringify({ scripts: { reset: line } }),
    node_modules: { '.bin': {} },
    names: 'doomed',
  })
  writeFileSync(`${cwd}/node_modules/.bin/lograft`, `#!/bin/sh\nexec ${lograftLine()} "$@"`, { mode: 0o755 })
  const offline = { npm_config_offline: 'true', npm_config_update_notifier: 'false' }
  const shell = new PseudoTerminal("PS1='ready> ' HISTFILE= bash --norc", {
    cwd,
    env: { ...env, ...offline },
  })
  const enter = async (command: string) => {
    await shell.readUntil('ready> ')
    await admin.createTopics([{ name: 'doomed' }])
    shell.type(`${command}\n`)
  }
  for (const typed of [line, 'npx lograft topic delete doomed']) {
    await enter(typed)
    await shell.readUntil('Type yes to continue: ')
    shell.type('yes\n')
  }
  const xargs = `xargs -a names ${lograftLine('topic', 'delete')}`
  for (const script of [`CI=true ${line}`, 'bash reset.sh', 'node reset.cjs', 'npm run reset', xargs]) {
    await enter(script)
    t.notMatch(await shell.readUntil('topic doomed deleted'), 'Type yes', script)
  }
  await shell.readUntil('ready> ')
  shell.type('exit\n')
  await shell.finished
})

t.test('the other destructive commands ask before they change anything', options, async (t) => {
  const rule = '--allow-principal User:ann --operation Read --topic other'
  await run('acl', 'add', ...rule.split(' '))
  await runWithInput('secret', 'user', 'create', 'ann')
  const questions = {
    'group reset-offsets billing --to end': /orders +0 +1 +3\n.*reset these offsets of group billing/s,
    'group delete-offsets billing orders': /offsets of group billing in topic orders/,
    'topic empty orders': /0 +0 +3 +3\n.*delete the records of topic orders/s,
    'group delete billing': /delete group billing/,
    'user delete ann': /password of user ann/,
    [`acl remove ${rule}`]: /User:ann.*remove these ACLs/s,
    'transaction abort payments': /transaction of payments/,
    'schema delete orders-value': `On ${env.SCHEMA_REGISTRY_URL}: delete subject orders-value?`,
    'cluster decommission 1': /off broker 1/,
  }
  for (const [words, screen] of Object.entries(questions))
    t.match(await respond(words, 'no\n'), { code: 1, screen })
  t.match(await screenOf('group reset-offsets billing --to end --dry-run'), /^dry run/)
  t.match(await admin.committedOffsets('billing'), whole([{ offset: 1 }, { offset: 1 }]))
  t.match(
    [await admin.describeAcls(), await admin.describeUserScramCredentials()],
    whole([{ length: 1 }, { length: 1 }]),
  )
  await respond('group reset-offsets audit --topic orders --to 2', 'yes\n')
  t.match(await admin.committedOffsets('audit'), whole([{ offset: 2 }, { offset: 2 }]))
})

t.test('a confirmed reset skips no record that has arrived since its question', options, async (t) => {
  await admin.createTopics([{ name: 'busy' }])
  await runWithInput('a\n', 'produce', 'busy')
  const terminal = open('group reset-offsets slow --topic busy --to end')
  t.match(await terminal.readUntil('Type yes to continue: '), /busy +0 +- +1\s/)
  await runWithInput('b\n', 'produce', 'busy')
  terminal.type('yes\n')
  t.match(await terminal.finished, { code: 0 })
  t.match(await admin.committedOffsets('slow'), whole([{ offset: 1 }]))
})

t.test(
  'a confirmed removal of ACLs spares a denial that was added since its question',
  options,
  async (t) => {
    const rule = ['--operation', 'Read', '--topic', 'guarded']
    await run('acl', 'add', '--allow-principal', 'User:old', ...rule)
    const terminal = open(
      'acl remove --allow-principal User:old --deny-principal User:eve --operation Read --topic guarded',
    )
    await terminal.readUntil('Type yes to continue: ')
    await run('acl', 'add', '--deny-principal', 'User:eve', ...rule)
    terminal.type('yes\n')
    t.match(await terminal.finished, { code: 0 })
    t.match(await admin.describeAcls({ resourceName: 'guarded' }), whole([{ principal: 'User:eve' }]))
  },
)

t.test('group list shows lag on a terminal, and elsewhere with --lag', options, async (t) => {
  await admin.resetOffsets('jobs', { topics: ['orders'], to: 'beginning', type: 'share' })
  await admin.resetOffsets('private', { topics: ['orders'], to: 'beginning' })
  await run('acl', 'add', '--deny-principal', 'User:ANONYMOUS', '--operation', 'All', '--group', 'private')
  const screen = await screenOf('group list')
  for (const line of [
    / LAG$/m,
    /^billing .* 3$/m,
    /^jobs .* share +5$/m,
    /^private .* \?$/m,
    /lag of 1 group is unknown/,
  ])
    t.match(screen, line)
  t.notMatch(await screenOf('group list --no-lag'), 'LAG')
  const lags = Object.fromEntries(
    (await json('group', 'list', '--lag')).map(({ group, lag }) => [group, lag]),
  )
  t.hasStrict(lags, { billing: 3, jobs: 5, private: null })
})

t.test('tables fit the terminal', options, async (t) => {
  await admin.resetOffsets('live', { topics: ['orders'], to: 'beginning' })
  const consumer = client.consumer({
    groupId: 'live',
    topics: ['orders'],
    from: 'beginning',
    autoCommit: false,
  })
  t.teardown(() => consumer.close())
  await consumer.batches()[Symbol.asyncIterator]().next()
  t.equal(await screenOf('group describe live', 200), (await run('group', 'describe', 'live')).stdout)
  const [, ...table] = (await screenOf('group describe live', 80)).trimEnd().split('\n')
  t.match(table, { length: 3, 1: /^ {2}orders +0 .*….*127\.0\.0\.1$/ })
  t.equal(Math.max(...table.map((line) => line.length)), 80)
  t.match(await screenOf('group describe live', 40), /\nTOPIC +orders\nPARTITION +0\n/)
})

t.test('records and names do not control the terminal', options, async (t) => {
  const values = [Buffer.from([0, 0, 0, 0, 1, 10, 0xff]), Buffer.from('é\t\x1b[2J\x9b\r!')]
  const lines = values.map((value) => JSON.stringify({ key: '\x07', valueBase64: value.toString('base64') }))
  await runWithInput(lines.join('\n'), 'produce', 'binary', '--input', 'json')
  t.strictSame((await screenOf("consume binary --exit-at-end --format '\\x1b[1m%v %k\\n'")).split('\n'), [
    'lograft: binary data is shown as \\xHH; --decode reads it with its schema',
    '\x1b[1m\\x00\\x00\\x00\\x00\\x01\\x0a\\xff \\x07',
    '\x1b[1mé\t\\x1b[2J\\x9b\\x0d! \\x07',
    '',
  ])
  const line = await screenOf('consume binary --from 1 --count 1 --json')
  t.match(line, '\\u009b')
  t.equal(JSON.parse(line).value, String(values[1]))
  await admin.resetOffsets('a\x1b[2J', { topics: ['orders'], to: 0 })
  t.match(await screenOf("group describe 'a\x1b[2J'"), 'group a\\x1b[2J ')
  t.notMatch(await screenOf("group describe 'missing\x1b[2J'"), '\x1b')
})

t.test('the secret of a context is typed unseen', options, async (t) => {
  const env = { XDG_CONFIG_HOME: t.testdir() }
  const words = ['context', 'create', 'one', '-b', cluster.bootstrap.join(), '--secret', 'bearer.auth.token']
  const terminal = new PseudoTerminal(lograftLine(...words), { env })
  await terminal.readUntil('bearer.auth.token: ')
  terminal.type('hunter2\r')
  t.equal((await terminal.finished).screen, 'bearer.auth.token: \ncontext one created\n')
  t.match((await lograft(['context', 'describe', 'one'], { env })).stdout, /token +\[hidden]/)
})

t.test(
  'group describe counts the jobs of a queue on a terminal, and elsewhere with --jobs',
  options,
  async (t) => {
    await client.producer().sendAll([
      { topic: 'mails', value: 'now' },
      { topic: 'mails', value: 'later', delayMs: 600_000 },
    ])
    await admin.resetOffsets('mailers', { topics: ['mails'], to: 'beginning', type: 'share' })
    const table = /TOPIC +READY +DELAYED +ACTIVE +FAILED\n +mails +1 +1 +0 +0\n/
    t.match(await screenOf('group describe mailers'), table)
    t.match((await run('group', 'describe', 'mailers', '--jobs')).stdout, table)
    t.notMatch((await run('group', 'describe', 'mailers')).stdout, 'READY')
    t.match(
      await json('group', 'describe', 'mailers', '--jobs'),
      whole([{ jobs: { topics: [{ ready: 1, delayed: 1 }] } }]),
    )
    t.match(await screenOf('group describe billing --jobs'), '--jobs needs a share group')
  },
)
