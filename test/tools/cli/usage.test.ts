// @slow starts the executable more than a hundred times
/** Help texts, and the errors for invalid command lines: exit code 2 and a message that names the flag. */

import { readFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { join } from 'node:path'
import t from 'tap'
import { newDirectory } from '../../support/directory.ts'
import { expectedOutput } from '../../support/expected-output.ts'
import { freePort } from '../../support/ports.ts'
import { lograft } from './executable.ts'

const golden = new URL('./help.txt', import.meta.url)

t.test('the help texts', async (t) => {
  const commands = [
    [],
    ['start'],
    ['dev'],
    ['run'],
    ['topic'],
    ['topic', 'create'],
    ['topic', 'alter'],
    ['topic', 'retention'],
    ['produce'],
    ['consume'],
    ['group'],
    ['group', 'reset-offsets'],
    ['snapshot'],
    ['snapshot', 'save'],
    ['snapshot', 'restore'],
    ['transaction'],
    ['transaction', 'find-hanging'],
    ['transaction', 'abort'],
    ['acl'],
    ['acl', 'add'],
    ['acl', 'check'],
    ['user'],
    ['user', 'create'],
    ['quota'],
    ['quota', 'set'],
    ['cluster'],
    ['cluster', 'reassign'],
    ['cluster', 'transfer-leadership'],
    ['cluster', 'decommission'],
    ['cluster', 'upgrade'],
    ['cluster', 'recover'],
    ['log'],
    ['log', 'repair'],
  ]
  const texts: string[] = []
  for (const words of commands) {
    const { code, stdout, stderr } = await lograft([...words, '--help'])
    t.equal(code, 0)
    t.equal(stderr, '')
    texts.push(`$ lograft ${[...words, '--help'].join(' ')}\n${stdout}`)
  }
  const actual = texts.join('\n')
  t.equal(actual, expectedOutput(golden, actual), 'LOGRAFT_RECORD=1 records the help texts')
})

t.test('help prints what --help prints', async (t) => {
  const cases = {
    help: '--help',
    'help start': 'start --help',
    'help topic': 'topic --help',
    'help topic create': 'topic create --help',
    'help topic create orders --partitions 3': 'topic create --help',
    'topic help': 'topic --help',
    'topic help create': 'topic create --help',
  }
  for (const [line, same] of Object.entries(cases)) {
    t.same(await lograft(line.split(' ')), await lograft(same.split(' ')), `lograft ${line}`)
  }
})

t.test('version', async (t) => {
  const { code, stdout } = await lograft(['--version'])
  const { version } = JSON.parse(readFileSync(new URL('../../../package.json', import.meta.url), 'utf8')) as {
    version: string
  }
  t.same([code, stdout], [0, `${version}\n`])
})

t.test('invalid command lines', async (t) => {
  const directory = newDirectory(t)
  const config = join(directory, 'server.properties')
  await writeFile(config, '# comment\nlog.segment.bytes=many\nno.such.setting=1\n')
  const cases: readonly [readonly string[], RegExp][] = [
    [[], /Usage: lograft/],
    [['frobnicate'], /unknown command 'frobnicate'/],
    [['topic'], /Usage: lograft topic/],
    [['topic', 'crate'], /unknown command 'crate'\n\(Did you mean create\?\)/],
    [['help', 'frobnicate'], /unknown command 'frobnicate'/],
    [['help', 'topic', 'crate'], /unknown command 'crate'\n\(Did you mean create\?\)/],
    [['topic', 'help', 'crate'], /unknown command 'crate'\n\(Did you mean create\?\)/],
    [['topic', 'consume', 'x', '-n', '1'], /unknown command 'consume'\n\(Use lograft consume\.\)\n$/],
    [['cluster', 'health'], /unknown command 'health'\n\(Use lograft cluster status --check\.\)\n$/],
    [['topic', 'ls', '--brokers=a:1'], /unknown option '--brokers=a:1'\n\(Use --bootstrap\.\)/],
    [['consume', '-t', 'x'], /unknown option '-t'\n\(Use the argument TOPIC\.\)/],
    [['consume', 'x', '-o', '-5'], /unknown option '-o'\n\(Use --from\.\)/],
    [['produce', 'x', '-K:'], /unknown option '-K:'\n\(Use --key-separator\.\)/],
    [['log', 'dump', 'x', '--brokers', 'a:1'], /unknown option '--brokers'\n(?!\(Use)/],
    [['topic', 'create'], /missing required argument 'NAME'/],
    [['topic', 'create', 'x', '--partitions', 'three'], /'-p, --partitions <N>'.*whole number/],
    [['topic', 'create', 'x', '--config', 'novalue'], /'--config <NAME=VALUE>'.*NAME=VALUE/],
    [['topic', 'alter', 'x'], /needs --partitions, --config or --delete-config/],
    [['transaction', 'abort'], /needs a transactional id, or --topic, --partition and --start-offset/],
    [['transaction', 'abort', 'x', '--topic', 'y'], /needs a transactional id, or --topic/],
    [['transaction', 'abort', '--topic', 'y', '--partition', '0'], /needs a transactional id, or --topic/],
    [['topic', 'list', '--bootstrap', 'nowhere'], /'-b, --bootstrap <HOST:PORT>'.*must be HOST:PORT/],
    [['produce', 'x', '--acks', '2'], /'--acks <ACKS>'.*Allowed choices are 0, 1, all/],
    [['produce', 'x', '--compression', 'zip'], /'--compression <CODEC>'.*Allowed choices/],
    [['produce', 'x', '--key-separator', ''], /--key-separator must not be empty/],
    [['produce', 'x', '--key-separator', '\\n'], /--key-separator must not contain a line feed/],
    [['produce', 'x', '--key-separator', '\\xg'], /--key-separator: \\x needs a hexadecimal number/],
    [['consume', 'x', '--format', '\\q'], /--format: '\\q' is unknown/],
    [
      ['consume', 'x', '--from', 'yesterday'],
      /'--from <POSITION>'.*beginning, end, an OFFSET, or a TIMESTAMP/,
    ],
    [['consume', 'x', '--partition', '0', '--partition', '1'], /'-p, --partition <N>'.*given before, as '0'/],
    [['produce', 'x', '--file', 'a', '--file', 'b'], /'--file <FILE>'.*given before, as 'a'/],
    [['consume', 'x', '--count', '0'], /'-n, --count <N>'.*at least 1/],
    [['consume', 'x', '--format', '%q'], /--format: '%q' is unknown/],
    [['consume', 'x', '--json', '--format', '%v'], /--format cannot be used with --json/],
    [['consume', 'x', '--group', 'g', '--partition', '0'], /--partition cannot be used with --group/],
    [['group', 'reset-offsets', 'g'], /needs --to or --shift-by/],
    [['cluster', 'reassign'], /needs --topic and --replicas, or --file, or --list, or --cancel/],
    [['cluster', 'reassign', '--topic', 't'], /needs --topic and --replicas/],
    [['cluster', 'reassign', '--topic', 't', '--replicas', '1,1'], /--replicas <ID,...>'.*twice/],
    [['cluster', 'reassign', '--topic', 't', '--replicas', 'a'], /--replicas <ID,...>'.*broker ids/],
    [['cluster', 'add-controllers', '2', 'x'], /too many arguments/],
    [['cluster', 'add-controllers'], /missing required argument 'IDS'/],
    [['cluster', 'reassign', '--partition', '1', '--replicas', '1'], /--partition needs --topic/],
    [['cluster', 'reassign', '--file', 'p', '--topic', 't'], /--file cannot be used with --topic/],
    [['cluster', 'reassign', '--file', 'p', '--replicas', '1'], /--replicas cannot be used with --file/],
    [['cluster', 'reassign', '--cancel', '--replicas', '1'], /--replicas cannot be used with --cancel/],
    [['cluster', 'reassign', '--list', '--cancel'], /--list cannot be used with --cancel/],
    [['cluster', 'reassign', '--list', '--wait'], /--wait cannot be used with --list/],
    [['cluster', 'transfer-leadership'], /needs a topic, a partition and --to, or else --from/],
    [['cluster', 'transfer-leadership', 't'], /needs a partition of topic t/],
    [['cluster', 'transfer-leadership', 't', 'x'], /a partition must be a whole number/i],
    [['cluster', 'transfer-leadership', 't', '0'], /needs --to/],
    [['cluster', 'transfer-leadership', 't', '0', '--from', '1'], /--from means all partitions/],
    [['cluster', 'decommission'], /missing required argument 'ID'/],
    [['cluster', 'decommission', '1', '--concurrent-moves', '0'], /'--concurrent-moves <N>'.*from 1/],
    [['cluster', 'decommission', '1', '--concurrent-moves', '0'], /'--concurrent-moves <N>'.*from 1/],
    [['start', '--prot', '1'], /unknown option '--prot'\n\(Did you mean --port\?\)/],
    [['start', '--port', '65536'], /'--port <PORT>'.*from 0 to 65535/],
    [['start', '--node-id', '-1'], /'--node-id <ID>'/],
    [['start', '--set', 'x'], /'--set <NAME=VALUE>'/],
    [['start', '--host', ''], /'--host <HOST>'.*must not be empty/],
    [['start', '--data-dir', ''], /'--data-dir <DIR>'.*must not be empty/],
    [['start', '--set', 'log.dirs='], /setting 'log.dirs' must be a single directory/],
    [['start', '--set', 'log.dirs="/data"'], /setting 'log.dirs' must be a single directory, without quotes/],
    [['start', '--data-dir=~/data'], /'--data-dir <DIR>'.*has not replaced the ~/],
    [
      ['start', '--set', 'log.segment.byte=1'],
      /--set: setting 'log.segment.byte' is not a setting; did you mean/,
    ],
    [['start', '--set', 'num.partitions=0'], /--set: setting 'num.partitions' must be at least 1/],
    [
      ['start', '--set', 'listeners=OUTSIDE://:9093'],
      /setting 'listener.security.protocol.map' has no protocol for the listener OUTSIDE/,
    ],
    [['start', '--config', join(directory, 'absent')], /--config: .*absent cannot be read/],
    [
      ['start', '--config', config],
      /server.properties: setting 'log.segment.bytes' must be a whole number, not 'many'/,
    ],
    [['start', '--voters', '1@a:1,2@b:0'], /--voters: node 2 needs a fixed port, not 0/],
    [['start', '--voters', '1@a:1,1@b:2'], /'--voters <ID@HOST:PORT,...>'.*must not name an id twice/],
    [['start', '--voters', 'a:1'], /'--voters <ID@HOST:PORT,...>'.*ID@HOST:PORT/],
  ]
  for (const [words, sentence] of cases) {
    const { code, stdout, stderr } = await lograft(words, { cwd: directory })
    t.same({ code, stdout }, { code: 2, stdout: '' }, `lograft ${words.join(' ')}`)
    t.match(stderr, sentence)
    t.notMatch(stderr, /\n {4}at /, 'no stack trace')
  }
  const { code, stderr } = await lograft(['start', '--port', '0'], {
    cwd: directory,
    env: { LOGRAFT_NUM_PARTITIONS: 'x' },
  })
  t.equal(code, 2)
  t.match(stderr, /LOGRAFT_NUM_PARTITIONS: setting 'num.partitions' must be a whole number/)
})

t.test('errors for an address without a broker', async (t) => {
  const server = createServer((socket) => {
    socket.on('error', () => {})
    socket.on('data', () => socket.end('HTTP/1.1 400 Bad Request\r\n\r\n'))
  })
  const port = await freePort()
  await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve))
  const bootstrap = `127.0.0.1:${port}`
  const foreign = await lograft(['topic', 'list', '--bootstrap', bootstrap])
  t.same([foreign.code, foreign.stdout], [1, ''])
  t.match(foreign.stderr, `lograft: ${bootstrap} does not speak the Kafka protocol: it is an HTTP server`)
  await new Promise((resolve) => server.close(resolve))

  const absent = await lograft(['consume', 'x', '--bootstrap', bootstrap])
  t.equal(absent.code, 1)
  const [warning, answer] = absent.stderr.split('\n')
  t.match(warning, `broker ${bootstrap} refused the connection`, 'it waits for a broker that is starting')
  t.equal(
    answer,
    `lograft: broker ${bootstrap} refused the connection: check --bootstrap, or start a broker with lograft start`,
  )
  const file = await lograft(['produce', 'x', '--file', '/no/such/file', '--bootstrap', bootstrap])
  t.equal(file.code, 1)
  t.match(file.stderr, /--file: \/no\/such\/file cannot be read/)
})
