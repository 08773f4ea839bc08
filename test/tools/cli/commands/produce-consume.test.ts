// @slow starts the executable dozens of times
/** `lograft produce` and `consume`, against this build, or the cluster that LOGRAFT_TEST_BOOTSTRAP names. */

import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { join } from 'node:path'
import t from 'tap'
import { newDirectory } from '../../../support/directory.ts'
import { bootstrap } from '../../../support/process-cluster.ts'
import { whole } from '../../../support/whole.ts'
import { commandsFor, lograft, outcomeOf, start } from '../executable.ts'

const address = await bootstrap(t)
const newName = (what: string): string => `${what}-${randomUUID()}`

const { run, runWithInput, json } = commandsFor(address)

t.test('produce | consume', async (t) => {
  const topic = newName('lines')
  await run('topic', 'create', topic, '--partitions', '2')
  const lines = Array.from({ length: 2_000 }, (_, i) => `key-${i % 7}:value ${i} äöü`)
  const directory = newDirectory(t)
  const file = join(directory, 'lines.txt')
  await writeFile(file, lines.join('\n')) // the last line has no end
  const [sent] = await json(
    'produce',
    topic,
    '--key-separator',
    ':',
    '--file',
    file,
    '--compression',
    'zstd',
    '--header',
    'from=file',
  )
  t.match(
    sent,
    whole({
      topic,
      records: 2_000,
      failed: 0,
      partitions: [
        { partition: 0, firstOffset: 0 },
        { partition: 1, firstOffset: 0 },
      ],
    }),
  )

  const read = await run('consume', topic, '--exit-at-end', '--format', '%k:%v\\n')
  t.same(read.stdout.split('\n').slice(0, -1).sort(), [...lines].sort())
  const [first] = await json('consume', topic, '--count', '1', '--partition', '1')
  t.match(
    first,
    whole({
      topic,
      partition: 1,
      offset: 0,
      timestamp: Number,
      key: /^key-/,
      value: /^value /,
      headers: [{ name: 'from', value: 'file' }],
    }),
  )
  const placed = await run(
    'consume',
    topic,
    '--partition',
    '0',
    '--from',
    '2',
    '--count',
    '2',
    '--format',
    '%t %p %o %K %S %h%%\\x21\\n',
  )
  t.match(placed.stdout, new RegExp(`^${topic} 0 2 5 \\d+ from=file%!\\n${topic} 0 3 5 \\d+ from=file%!\\n$`))
  const { timestamp } = first as { timestamp: number }
  for (const from of [`@${timestamp + 86_400_000}`, new Date(timestamp + 86_400_000).toISOString(), 'end']) {
    t.equal((await run('consume', topic, '--from', from, '--exit-at-end')).stdout, '', from)
  }
})

t.test('headers keep their order, also those of one name', async (t) => {
  const topic = newName('headers')
  const headers = ['b=1', 'a=1', '7=x', 'a=2=3', 'empty=']
  await runWithInput('x', 'produce', topic, ...headers.flatMap((header) => ['--header', header]))
  const { stdout } = await run('consume', topic, '--exit-at-end', '--format', '%h')
  t.equal(stdout, headers.join(','))
})

t.test('binary values', async (t) => {
  const topic = newName('bytes')
  await run('topic', 'create', topic)
  const bytes = Buffer.from([0, 1, 0xff, 0xfe, 0x0d, 0x0a, 0xc3, 0x28, 0x0a, 0x0a])
  const lines = ['AAH//g0=', 'wyg=', ''].map((valueBase64) => JSON.stringify({ valueBase64 }))
  await runWithInput(lines.join('\n'), 'produce', topic, '--input', 'json')
  const child = start(['consume', topic, '--exit-at-end', '--bootstrap', address])
  const chunks: Buffer[] = []
  child.stdout?.on('data', (chunk: Buffer) => chunks.push(chunk))
  await once(child, 'close')
  t.same(Buffer.concat(chunks), bytes, 'unchanged')
  const rows = await json('consume', topic, '--exit-at-end')
  t.match(rows, whole([{ valueBase64: 'AAH//g0=', key: null }, { valueBase64: 'wyg=' }, { value: '' }]))
})

t.test('keys of a file from Windows', async (t) => {
  const topic = newName('text')
  await run('topic', 'create', topic)
  const sent = await runWithInput(
    '\ufeffa\t1\r\nkö\tü\r\n',
    'produce',
    topic,
    '--file',
    '-',
    '--key-separator',
    '\\t',
  )
  t.equal(sent.stderr, '')
  const { stdout } = await run('consume', topic, '--exit-at-end', '--format', '%k=%v|')
  t.equal(stdout, 'a=1|kö=ü|')
})

t.test('blank lines between keyed records are skipped, unless they have the separator', async (t) => {
  const topic = newName('blank')
  const words = ['produce', topic, '--key-separator', '\\t', '--bootstrap', address]
  t.match(await lograft(words, { stdin: Buffer.from('a\t1\n\n  \n\t\nb\t2\r\n\r\n') }), { code: 0 })
  t.equal((await run('consume', topic, '--exit-at-end', '--format', '%k=%v|')).stdout, 'a=1|=|b=2|')
})

t.test(
  'text input stops at a line that is no text or has no key, and keeps the lines before it',
  async (t) => {
    const topic = newName('stopped')
    await run('topic', 'create', topic)
    for (const [input, separator, stderr] of [
      [
        'a:1\nb 2\nc:3\n',
        '\\x3a',
        /line 2: it lacks the --key-separator '\\x3a'.*--input json; stopped after storing 1/,
      ],
      ['d:4\nk\xf6:\n', ':', /line 2: it is not UTF-8.*iconv.*--input json/],
      ['e\x005\nf\x00\x00\n', '\\0', /line 2: it has a NUL byte.*--input json/],
      ['\xff\xfe:\x00\n', ':', /line 1: the input begins as UTF-16.*--input json/],
    ] as const) {
      const words = ['produce', topic, '--key-separator', separator, '--bootstrap', address]
      t.match(await lograft(words, { stdin: Buffer.from(input, 'latin1') }), { code: 1, stderr })
    }
    t.equal((await run('consume', topic, '--exit-at-end', '--format', '%k=%v|')).stdout, 'a=1|d=4|e=5|')
  },
)

t.test('exits', async (t) => {
  const topic = newName('topic')
  await run('topic', 'create', topic)
  await runWithInput('a\nb\n'.repeat(50_000), 'produce', topic)

  await t.test('when the reader of stdout closes the pipe', async (t) => {
    const child = start(['consume', topic, '--bootstrap', address])
    const ended = once(child, 'exit')
    const errors: Buffer[] = []
    child.stderr?.on('data', (chunk: Buffer) => errors.push(chunk))
    child.stdout?.once('data', () => child.stdout?.destroy())
    t.same(await ended, [0, null])
    t.equal(Buffer.concat(errors).toString(), '')
  })

  await t.test('when it is interrupted', async (t) => {
    const group = newName('group')
    const child = start(['consume', topic, '--group', group, '--bootstrap', address])
    const outcome = outcomeOf(child)
    let lines = 0
    child.stdout?.on('data', (chunk: Buffer) => {
      lines += chunk.toString().split('\n').length - 1
      if (lines === 100_000) child.kill('SIGINT')
    })
    t.match(await outcome, { code: 0, stderr: '' })
    const [described] = await json('group', 'describe', group)
    t.match(
      described,
      whole({ state: 'Empty', partitions: [{ committed: 100_000 }] }),
      'it left, and committed what it had printed',
    )
  })

  await t.test('when it is interrupted before a broker has answered', async (t) => {
    const silent = createServer((socket) => socket.on('error', () => {})).listen(0, '127.0.0.1')
    await once(silent, 'listening')
    const silentAddress = `127.0.0.1:${(silent.address() as { port: number }).port}`
    const consuming = start(['consume', topic, '--bootstrap', silentAddress])
    const consumed = outcomeOf(consuming)
    await once(silent, 'connection')
    consuming.kill('SIGINT')
    t.match(await consumed, { code: 0, stdout: '' })

    const producing = start(['produce', topic, '--bootstrap', silentAddress])
    const produced = outcomeOf(producing)
    producing.stdin?.write('line\n')
    await once(silent, 'connection')
    producing.kill('SIGINT')
    producing.stderr?.on('data', (chunk: Buffer) => {
      if (!chunk.includes('a second signal exits immediately')) return
      // The first repeats count as duplicates.
      const repeating = setInterval(() => producing.kill('SIGINT'), 100)
      t.teardown(() => clearInterval(repeating))
    })
    t.match(await produced, { code: 130 })
    silent.close()
  })

  await t.test('when a record is refused', async (t) => {
    const outcome = await lograft(['produce', topic, '--bootstrap', address], {
      stdin: `ok\n${'x'.repeat(2_000_000)}\n`,
    })
    t.equal(outcome.code, 1)
    t.match(
      outcome.stderr,
      /1 of 2 records were not stored: .* a batch of 2000\d+ bytes .* topic alter TOPIC --config max.message.bytes=BYTES/,
    )
    await run('topic', 'alter', topic, '--config', 'max.message.bytes=3000000')
    await runWithInput(`${'x'.repeat(2_000_000)}\n`, 'produce', topic)
  })
})
