// @needs linux
/** `lograft start`: the ready line, signals, and errors at the start. */

import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, existsSync, openSync } from 'node:fs'
import { symlink, writeFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { networkInterfaces } from 'node:os'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { Client } from '../../../../client/client.ts'
import { newDirectory } from '../../../support/directory.ts'
import { freePorts } from '../../../support/ports.ts'
import { whole } from '../../../support/whole.ts'
import { executable, lograft, type Outcome, outcomeOf, start } from '../executable.ts'

async function directoryFor(t: Test): Promise<string> {
  const directory = newDirectory(t)
  return directory
}

interface Running {
  readonly child: ChildProcess
  readonly outcome: Promise<Outcome>
  readonly ready: Record<string, unknown>
}

/** Starts a broker and waits for its ready line. */
async function startBroker(
  t: Test,
  words: readonly string[],
  env: Record<string, string> = {},
  options: { readonly stderr?: number } = {},
): Promise<Running> {
  const child = start(['start', '--port', '0', '--json', ...words], { env, ...options })
  t.teardown(() => child.kill('SIGKILL'))
  const outcome = outcomeOf(child)
  const line = once(child.stdout as NonNullable<typeof child.stdout>, 'data').then(([chunk]) => String(chunk))
  const first = await Promise.race([line, outcome.then(({ stderr }) => Promise.reject(new Error(stderr)))])
  return { child, outcome, ready: JSON.parse(first) as Record<string, unknown> }
}

t.test('start prints one line of JSON, and SIGTERM stops it before its shutdown timeout', async (t) => {
  const directory = await directoryFor(t)
  const { child, outcome, ready } = await startBroker(t, [
    '--data-dir',
    directory,
    '--node-id',
    '7',
    '--no-http',
    '--set',
    'controlled.shutdown.timeout.ms=3600000',
  ])
  t.match(ready, {
    event: 'ready',
    nodeId: 7,
    clusterId: String,
    bootstrap: /^127\.0\.0\.1:\d+$/,
    peer: null,
    http: null,
  })
  t.same(Object.keys(ready), ['event', 'nodeId', 'clusterId', 'bootstrap', 'peer', 'http'])

  const client = new Client({ bootstrap: String(ready.bootstrap) })
  const place = await client.producer().send({ topic: 'greetings', value: 'hello' })
  t.match(
    place,
    { topic: 'greetings', partition: 0, offset: 0 },
    'ready means ready, also for a topic that is made now',
  )
  await client.close()

  child.kill('SIGTERM')
  const { code, stdout, stderr } = await outcome
  t.equal(code, 0)
  t.equal(stdout, `${JSON.stringify(ready)}\n`, 'stdout has no other output')
  for (const line of stderr.split('\n').filter((text) => text !== '')) {
    t.match(
      JSON.parse(line),
      { level: Number, time: Number, event: String, msg: String },
      'logs are JSON on stderr',
    )
  }

  const again = await startBroker(t, ['--data-dir', directory, '--node-id', '7'])
  t.equal(again.ready.clusterId, ready.clusterId, 'the same cluster after a restart')
  const reader = new Client({ bootstrap: String(again.ready.bootstrap) })
  const consumer = reader.consumer({ topics: ['greetings'], from: 'beginning', stopAtEnd: true })
  const values: string[] = []
  for await (const { value } of consumer) values.push(String(value))
  t.same(values, ['hello'])
  await reader.close()
  again.child.kill('SIGINT')
  t.equal((await again.outcome).code, 0, 'SIGINT stops it as well')
})

const hasIpv6 = Object.values(networkInterfaces()).some((found) =>
  found?.some(({ address }) => address === '::1'),
)
t.test(
  'a listener on 0.0.0.0 also serves IPv6, as in Java',
  { skip: !hasIpv6 && 'platform: no IPv6' },
  async (t) => {
    const listeners = [
      '--set',
      'listeners=PLAINTEXT://0.0.0.0:0',
      '--set',
      'advertised.listeners=PLAINTEXT://[::1]:0',
    ]
    const { child, outcome, ready } = await startBroker(t, [
      '--data-dir',
      await directoryFor(t),
      '--no-http',
      ...listeners,
    ])
    const client = new Client({ bootstrap: String(ready.bootstrap).replace(/.*:/, '[::1]:') })
    t.strictSame(await client.admin().listTopics(), [])
    await client.close()
    child.kill('SIGTERM')
    await outcome
  },
)

t.test(
  'an IPv6 address is printed as other programs take it',
  { skip: !hasIpv6 && 'platform: no IPv6' },
  async (t) => {
    const words = ['--data-dir', await directoryFor(t), '--host', '[::1]', '--http-port', '0']
    const { child, outcome, ready } = await startBroker(t, words)
    t.match(ready, { bootstrap: /^\[::1\]:\d+$/, http: /^http:\/\/\[::1\]:\d+$/ })
    t.equal((await fetch(`${ready.http}/health/ready`)).status, 200)
    const status = await lograft(['cluster', 'status', '--bootstrap', String(ready.bootstrap)])
    t.match(status.stdout, ` ${ready.bootstrap} `)
    child.kill('SIGTERM')
    await outcome
  },
)

t.test('SIGUSR2 prints metrics', async (t) => {
  const directory = await directoryFor(t)
  const { child, outcome, ready } = await startBroker(t, ['--data-dir', directory])
  await using client = new Client({ bootstrap: String(ready.bootstrap) })
  const producer = client.producer({ compression: 'none' })
  // The first batch of a log bypasses the ring.
  for (const _ of [1, 2]) await producer.send({ topic: 'heavy', value: Buffer.alloc(50_000, 'x') })
  const answer = once(child.stdout as NonNullable<typeof child.stdout>, 'data')
  child.kill('SIGUSR2')
  const figures: unknown = JSON.parse(String((await answer)[0]))
  const delay = { p50Ms: Number, p99Ms: Number, maxMs: Number, ownMaxMs: Number }
  t.match(figures, { event: 'figures', outboundBytes: 0, loop: { recent: delay, sinceStart: delay } })
  const { connections, tailBytes } = figures as { connections: number; tailBytes: number }
  t.ok(connections >= 1, 'the producer is connected')
  t.ok(tailBytes >= 50_000, 'what it sent is read from memory')
  child.kill('SIGTERM')
  t.equal((await outcome).code, 0)
})

t.test('a closed terminal stops the broker in order', async (t) => {
  const { child, outcome } = await startBroker(t, ['--data-dir', await directoryFor(t), '--no-http'])
  child.kill('SIGHUP')
  t.equal((await outcome).code, 0)
})

t.test(
  'a broker whose log lines find a full disk serves on',
  { skip: !existsSync('/dev/full') && 'platform: no /dev/full' },
  async (t) => {
    const full = openSync('/dev/full', 'w')
    t.teardown(() => closeSync(full))
    const words = ['--data-dir', await directoryFor(t), '--no-http']
    // A setting that does not exist makes the broker write a warning.
    const { child, outcome, ready } = await startBroker(t, words, { LOGRAFT_NO_SUCH: '1' }, { stderr: full })
    await using client = new Client({ bootstrap: String(ready.bootstrap) })
    for (const value of ['a', 'b']) await client.producer().send({ topic: 'orders', value })
    child.kill('SIGTERM')
    t.equal((await outcome).code, 0)
  },
)

t.test('a data directory on a disk that is not mounted is named as such', async (t) => {
  const directory = await directoryFor(t)
  await symlink(join(directory, 'disk', 'data'), join(directory, 'data'))
  const { code, stderr } = await lograft(['start', '--port', '0', '--data-dir', join(directory, 'data')])
  t.equal(code, 1)
  t.match(stderr, /is a symbolic link to .*disk\/data, which does not exist: is its disk mounted\?/)
})

t.test(
  'a directory that cannot be created is an error at once',
  { skip: !existsSync('/proc/1') && 'platform: no /proc' },
  async (t) => {
    const { code, stderr } = await lograft(['start', '--port', '0', '--data-dir', '/proc/none/data'])
    t.equal(code, 1)
    t.match(stderr, /ENOENT.*\/proc\/none/)
  },
)

t.test('a current directory that was deleted is named as such', async (t) => {
  const script = 'rmdir "$PWD" && exec "$0" "$@"'
  const words = ['-c', script, process.execPath, executable, 'start', '--port', '0']
  const { code, stderr } = await outcomeOf(spawn('sh', words, { cwd: await directoryFor(t) }))
  t.equal(code, 2)
  t.match(stderr, /the current directory was deleted/)
})

t.test('output for a terminal', async (t) => {
  const directory = await directoryFor(t)
  const child = start(['start', '--port', '0', '--http-port', '0', '--data-dir', directory])
  t.teardown(() => child.kill('SIGKILL'))
  const outcome = outcomeOf(child)
  const [chunk] = await once(child.stderr as NonNullable<typeof child.stderr>, 'data')
  t.match(
    String(chunk),
    new RegExp(
      `^lograft \\S+ is ready: Kafka on 127\\.0\\.0\\.1:\\d+, HTTP on http://127\\.0\\.0\\.1:\\d+, data in ${directory} `,
    ),
  )
  child.kill('SIGTERM')
  t.match(await outcome, { code: 0, stdout: '' })
})

t.test('settings from file, environment and flags', async (t) => {
  const directory = await directoryFor(t)
  const config = join(directory, 'server.properties')
  const lines = [
    '# as a Kafka user has it',
    'node.id=3',
    `log.dirs=${directory}/here`,
    'advertised.listeners=PLAINTEXT://127.0.0.1:0',
    'num.partitions=2',
    'log.segment.bytes=1000000',
    'log.roll.hours=2',
  ]
  await writeFile(config, lines.join('\n'))
  const environment = { LOGRAFT_NUM_PARTITIONS: '3', LOGRAFT_LOG_SEGMENT_BYTES: '2000000' }
  const { child, outcome, ready } = await startBroker(
    t,
    ['--config', config, '--set', 'num.partitions=4'],
    environment,
  )
  t.equal(ready.nodeId, 3)
  const client = new Client({ bootstrap: String(ready.bootstrap) })
  const configs = await client.admin().describeConfigs({ type: 'broker', name: '3' })
  const inForce = (name: string) => configs.find((row) => row.name === name)?.value
  t.equal(inForce('num.partitions'), '4', 'a flag wins')
  t.equal(inForce('log.segment.bytes'), '2000000', 'flags take precedence over the environment and the file')
  t.equal(inForce('log.roll.ms'), '7200000')
  await client.close()
  child.kill('SIGTERM')
  t.equal((await outcome).code, 0)
})

t.test('a value that turns out to be unusable during the start is reported with its variable', async (t) => {
  const directory = await directoryFor(t)
  const env = { KAFKA_LISTENERS: 'SSL://127.0.0.1:0', KAFKA_SSL_KEYSTORE_LOCATION: join(directory, 'none') }
  t.match(await lograft(['start', '--kafka-env', '--no-http', '--data-dir', directory], { env }), {
    code: 1,
    stderr: /lograft: KAFKA_SSL_KEYSTORE_LOCATION: setting 'ssl.keystore.location'/,
  })
})

t.test('two controllers, and a single broker with a replication factor of 3, get a warning', async (t) => {
  const [a, b] = await freePorts(2)
  const voters = ['--voters', `1@127.0.0.1:${a},2@127.0.0.1:${b}`]
  const started = await Promise.all(
    [voters, [...voters, '--node-id', '2'], ['--set', 'default.replication.factor=3']].map(async (words) =>
      startBroker(t, ['--data-dir', await directoryFor(t), '--no-http', ...words]),
    ),
  )
  for (const { child } of started) child.kill('SIGTERM')
  const even = { stderr: /has 2 controllers \(1, 2\) and needs 2 of them/ }
  const few = { stderr: /default.replication.factor is 3, but the cluster has only 1 broker,/ }
  t.match(await Promise.all(started.map(({ outcome }) => outcome)), whole([even, even, few]))
})

t.test('a broker that cannot start exits with 1 and names the reason', async (t) => {
  const directory = await directoryFor(t)
  const taken = createServer()
  await new Promise<void>((resolve) => taken.listen(0, '127.0.0.1', resolve))
  const port = String((taken.address() as { port: number }).port)
  const sentence = async (...words: string[]): Promise<string> => {
    const { code, stdout, stderr } = await lograft(['start', '--json', ...words])
    t.same({ code, stdout }, { code: 1, stdout: '' }, words.join(' '))
    t.notMatch(stderr, /\n {4}at /, 'no stack trace')
    return stderr
  }
  t.match(
    await sentence('--port', port, '--data-dir', join(directory, 'a')),
    `lograft: port ${port} of 127.0.0.1 is in use by another program: choose another with --port`,
  )
  t.match(
    await sentence('--set', `listeners=PLAINTEXT://:${port}`, '--data-dir', join(directory, 'all')),
    `lograft: port ${port} is in use by another program`,
  )
  for (const [words, flag] of [
    [['--http-port', port], '--http-port'],
    [['--peer-port', port], '--peer-port'],
    [['--voters', `1@127.0.0.1:${port}`], '--voters, on all brokers'],
  ] as const) {
    t.match(
      await sentence('--port', '0', '--data-dir', join(directory, flag), ...words),
      `lograft: port ${port} of 127.0.0.1 is in use by another program: choose another with ${flag}`,
    )
  }
  taken.close()
  t.match(
    await sentence('--host', '203.0.113.1', '--data-dir', join(directory, 'b')),
    '--host 203.0.113.1 is not an address of this machine',
  )

  await writeFile(join(directory, 'file'), '')
  t.match(
    await sentence('--port', '0', '--data-dir', join(directory, 'file')),
    /--data-dir .*file is not a directory/,
  )
  const secret = `lograft.peer.secret.file=${join(directory, 'file', 'secret')}`
  t.match(
    await sentence('--port', '0', '--data-dir', join(directory, 'd'), '--set', secret),
    /setting 'lograft.peer.secret.file': .*file\/secret/,
  )

  const data = join(directory, 'data')
  const { child, outcome } = await startBroker(t, ['--data-dir', data])
  t.match(
    await sentence('--port', '0', '--data-dir', data),
    `the data directory ${data} is in use by another broker process`,
  )
  child.kill('SIGTERM')
  await outcome
  t.match(await sentence('--port', '0', '--data-dir', data, '--node-id', '2'), /data directory .* node 1/)
})

t.test('an open listener off loopback starts with a warning, and an open peer port does not', async (t) => {
  const directory = await directoryFor(t)
  // The resolver takes this for 127.0.0.1 and the broker does not, so the test exposes no port.
  const words = ['start', '--host', '127.1', '--port', '0', '--no-http', '--data-dir']
  const child = start([...words, join(directory, 'open')])
  t.teardown(() => child.kill('SIGKILL'))
  let printed = ''
  child.stderr?.on('data', (chunk) => {
    printed += String(chunk)
    if (printed.includes('WARNING') && !child.killed) child.kill('SIGTERM')
  })
  t.match(await outcomeOf(child), {
    code: 0,
    stderr: /is ready.*\nWARNING: the listener PLAINTEXT:\/\/127\.1:0 does not authenticate clients/s,
  })
  t.match(
    await outcomeOf(start([...words, join(directory, 'peer'), '--peer-port', '0', '--join', '127.0.0.1:1'])),
    {
      code: 1,
      stderr: /the port for other brokers, 127\.1:0, does not authenticate/,
    },
  )
})
