import { chmodSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import t from 'tap'
import { ContextFile } from '../../../../src/tools/cli/contexts/context-file.ts'
import { readContext } from '../../../../src/tools/cli/contexts/read-context.ts'

const text = `bootstrap.servers=one:9092,\\
  two:9092
# From the wiki \\
security.protocol=SASL_PLAINTEXT
sasl.mechanism=PLAIN
sasl.username=zoë
sasl.password=hunter2\\
schema.registry.url=http://one:8081
`

const saverFor = (directory: string) => (content: string | Buffer) => {
  const path = join(directory, 'prod.properties')
  writeFileSync(path, content, { mode: 0o600 })
  return path
}

t.test('a context is the same with any line ends and encoding', async (t) => {
  const save = saverFor(t.testdir())
  const variants = [
    ...['\n', '\r\n', '\r'].map((end) => text.replaceAll('\n', end)),
    ...(['utf8', 'utf16le'] as const).map((encoding) => Buffer.from(`\ufeff${text}`, encoding)),
    text.replaceAll('=', ' = ').trimEnd(),
  ]
  for (const variant of variants) {
    const { options, registry, warnings } = readContext(save(variant)).toConfig()
    const sasl = { mechanism: 'PLAIN', username: 'zoë', password: 'hunter2\\' }
    t.strictSame(
      [options, registry(), warnings],
      [{ bootstrap: 'one:9092,two:9092', sasl }, { url: 'http://one:8081' }, []],
    )
  }
})

t.test('a mistake is reported with its line, and without the secret', async (t) => {
  const save = saverFor(t.testdir())
  const mistakes = [
    ['servers', 'server', /line 1: .*did you mean 'bootstrap.servers'/],
    ['two:9092', 'two:port', /line 1: .*not HOST:PORT/],
    ['SASL_PLAINTEXT', 'SASL', /line 4: .*must be PLAINTEXT/],
    ['password', 'pasword', /line 7: .*did you mean 'sasl.password'/],
    ['password=', 'password=\n', /line 8: a context has only(?!.*hunter2)/],
    ['.url', '.ulr', /line 8: .*did you mean 'schema.registry.url'/],
    ['//', '//ann:hunter2@', /line 8: (?!.*hunter2).*must not contain credentials/],
    [/^[^#]*/, '', /'bootstrap.servers' is missing/],
  ] as const
  for (const [right, wrong, message] of mistakes)
    for (const end of ['\n', '\r\n'])
      t.throws(() => readContext(save(text.replace(right, wrong).replaceAll('\n', end))).toConfig(), message)
})

t.test('a file that all users can read must have no secrets', async (t) => {
  const save = saverFor(t.testdir())
  chmodSync(save(text), 0o644)
  if (process.platform !== 'win32') t.throws(() => readContext(save(text)), /chmod 600/)
  const path = save('bootstrap.servers=one:9092\nssl.ca.location=ca.pem')
  t.equal(readContext(path).settings.get('ssl.ca.location'), join(dirname(path), 'ca.pem'))
})

t.test('a change keeps the other lines, and a value cannot add a setting', async (t) => {
  const file = new ContextFile('prod', text)
  file.set('client.id', 'a\\n\nbootstrap.servers=three:9092\\')
  t.ok(file.text.startsWith(text))
  t.strictSame(new ContextFile('prod', file.text).settings, file.settings)
  t.throws(() => file.set('sasl.username', 'a\nb=c'), /line break/)
})
