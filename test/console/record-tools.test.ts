// @needs debian
/** Sending again, replaying, producing from a sample, filtering and exporting, in a browser. */
import { readFile } from 'node:fs/promises'
import t, { type Test } from 'tap'
import { onGroup, onTopic } from '../../src/protocol/acl.ts'
import { passwordOf, SecuredBrokers } from '../http/access/secured.ts'
import { startHttp } from '../http/fixture.ts'
import { notInstalled } from '../install/cache.ts'
import { binaryContent, contentsOf, failureHeaders } from '../support/dead-letters.ts'
import { until } from '../support/until.ts'
import { whole } from '../support/whole.ts'
import { type ConsoleTab, chromiumPath, launchBrowser, phone } from './browser.ts'
import { markup, openTab } from './tasks/context.ts'

const browser = chromiumPath === undefined ? null : await launchBrowser()
t.teardown(() => browser?.close())
const options = browser === null ? { skip: notInstalled('chromium') } : {}
const http = await startHttp(t)
const { client } = http
const producer = client.producer()

async function open(t: Test, address: string, url = http.url): Promise<ConsoleTab> {
  if (browser === null) throw new Error('there is no browser')
  const tab = await openTab(t, { browser, url })
  await tab.go(address)
  return tab
}

async function download(tab: ConsoleTab, format: string, limit = '10000') {
  await tab.button('Export').click()
  await tab.choose('Format', format)
  await tab.fill({ 'Record limit': limit })
  const [file] = await Promise.all([tab.page.waitForEvent('download'), tab.button('Export').click()])
  return {
    name: file.suggestedFilename(),
    lines: (await readFile(await file.path(), 'utf8')).trimEnd().split(/\r?\n/),
  }
}

t.test('a record that is shown shortened and as text is sent again exactly', options, async (t) => {
  await producer.send({ topic: 'blobs', ...binaryContent })
  const tab = await open(t, 'topics/blobs?value=text')
  await tab.link('Offset 0 of partition 0').click()
  await tab.button('Send again').click()
  await tab.button('Send').click()
  await tab.sees('Stored in partition 0 at offset 1.')
  t.strictSame((await contentsOf(client, 'blobs'))[1], { partition: 0, ...binaryContent })
  t.equal((await download(tab, 'JSON lines')).name, 'blobs.jsonl')
  t.equal((await download(tab, 'CSV')).name, 'blobs-partial.csv')
  await tab.sees('Binary data of 2 records was lost as text')
})

t.test('dead letters show their reasons, and the chosen ones are replayed in order', options, async (t) => {
  await client.admin().createTopics([{ name: 'mails' }])
  const thrown = { message: markup, class: 'SmtpError', code: 'E552', stack: `${markup}\n    at deliver` }
  const failures = [{ message: 'mailbox full' }, thrown, {}, { truncated: 'true' }]
  await producer.sendAll(
    failures.map((more, n) => ({
      topic: 'failed',
      key: `mail-${n}`,
      value: `${n}`,
      headers: failureHeaders({ topic: 'mails', group: 'mailer', ...more }),
    })),
  )
  const tab = await open(t, 'topics/failed')
  t.match(
    (await tab.rows('Dead letters')).map((row) => row[4]),
    whole(['Cannot be replayed', 'No reason given', markup, 'mailbox full']),
  )
  await tab.field('Select this page').check()
  await tab.field('Select offset 1 of partition 0').uncheck()
  await tab.button('Replay selected').click()
  t.strictSame(await tab.rows('Destinations'), [['mails', '2']])
  await tab.button('Replay 2 records').click()
  await tab.sees('Replayed 2 records.')
  t.ok(await tab.field('Select offset 0 of partition 0').isDisabled())
  await tab.page.setViewportSize(phone)
  t.notOk(await tab.isTooWide())
  await tab.link('Offset 1 of partition 0').click()
  await tab.sees('This record of mails failed in mailer.')
  await tab.sees('SmtpError E552')
  t.equal(await tab.page.getByRole('region', { name: 'Stack' }).textContent(), thrown.stack)
  await tab.button('Replay').click()
  await tab.button('Replay 1 record').click()
  await tab.sees('Replayed 1 record.')
  await tab.page.reload()
  await tab.link('Offset 1 of partition 0').click()
  await tab.button('Replay').click()
  await tab.sees('This leaves out 1 replayed record.')
  await tab.field('Also send records that were replayed before').check()
  await tab.button('Replay 1 record').click()
  await tab.sees('Replayed 1 record.')
  t.strictSame(
    (await contentsOf(client, 'mails')).map(({ value }) => String(value)),
    ['0', '2', '1', '1'],
  )
})

t.test(
  "a broker's dead letter leads to its original, and stays marked after its replay",
  options,
  async (t) => {
    await producer.sendAll(['first job', 'second job'].map((value) => ({ topic: 'jobs', value })))
    await producer.sendAll(
      [0, 1].map((offset) => ({
        topic: 'dlq.jobs',
        value: null,
        headers: failureHeaders({ topic: 'jobs', partition: 0, offset }),
      })),
    )
    const tab = await open(t, 'topics/dlq.jobs')
    await tab.field('Select offset 1 of partition 0').check()
    await tab.button('Replay selected').click()
    await tab.button('Replay 1 record').click()
    await tab.sees('Replayed 1 record.')
    t.equal(String((await contentsOf(client, 'jobs'))[2]?.value), 'second job')
    await tab.page.reload()
    t.match((await tab.rows('Dead letters', 'Replayed'))[0]?.[4], 'Replayed')
    await tab.field('Only pending').click()
    await tab.sees('1 found in 2 records.')
    await tab.link('See the original').click()
    t.equal(await tab.page.getByRole('region', { name: 'Value' }).textContent(), 'first job')
  },
)

t.test('dead letters are dismissed, also those that cannot be replayed', options, async (t) => {
  await producer.sendAll(
    [{}, {}, { truncated: 'true' }, {}].map((more, n) => ({
      topic: 'hopeless',
      value: `${n}`,
      timestamp: 1000 * n,
      headers: failureHeaders({ topic: 'mails', ...more }),
    })),
  )
  const tab = await open(t, 'topics/hopeless')
  await tab.field('Select offset 2 of partition 0').check()
  t.ok(await tab.button('Replay selected').isDisabled())
  await tab.button('Dismiss selected').click()
  await tab.page.getByLabel('Also dismiss all records of the topic before').check()
  await tab.button('Dismiss 1 record and all older ones').click()
  await tab.sees('Dismissed 3 records.')
  await tab.page.getByText('Replayed or dismissed').first().waitFor()
  t.strictSame(
    (await tab.rows('Dead letters')).map((row) => row[4]?.includes('dismissed')),
    [false, true, true, true],
  )
})

const schemas = {
  AVRO: '{"type":"record","name":"R","fields":[{"name":"cents","type":"int"}]}',
  JSON: '{"type":"object","properties":{"cents":{"type":"integer"}}}',
  PROTOBUF: 'syntax = "proto3"; message R { int32 cents = 1; }',
}
for (const [schemaType, schema] of Object.entries(schemas)) {
  t.test(
    `${schemaType}: producing starts from a sample, and other records are marked`,
    options,
    async (t) => {
      await http.request('POST', `/subjects/${schemaType}-value/versions`, { schemaType, schema })
      await producer.send({ topic: schemaType, value: 'plain' })
      const tab = await open(t, `topics/${schemaType}`)
      await tab.button('Produce').click()
      await until('the sample', async () => (await tab.field('Value').inputValue()) !== '')
      t.equal(await tab.field('Value').inputValue(), '{\n  "cents": 0\n}')
      await tab.fill({ Value: '{"cents":5}' })
      await tab.button('Produce').click()
      t.strictSame(
        (await tab.rows('Records', 'cents')).map((row) => row[4]),
        ['{"cents": 5}', 'Schema mismatch plain'],
      )
      await tab.link('Offset 0 of partition 0').click()
      await tab.sees(`not serialized with a schema of '${schemaType}-value'`)
    },
  )
}

t.test('a filter selects what is listed and exported, and a limit is reported', options, async (t) => {
  await client.admin().createTopics([{ name: 'orders', partitions: 3 }])
  const jsonOf = (n: number) => `{"n":${n},"id":9007199254740993,"note":"${'x'.repeat(600)}"}`
  await producer.sendAll(
    Array.from({ length: 6000 }, (_, n) => ({
      topic: 'orders',
      partition: n % 3,
      value: jsonOf(n),
      timestamp: Date.now() - 6000 + n,
    })),
  )
  const tab = await open(t, 'topics/orders')
  await tab.fill({ 'Filter by field': 'n is 5' })
  await tab.button('Search').click()
  await tab.sees("filter is invalid at 'n is 5'")
  await tab.fill({ 'Filter by field': 'value.n >= 500 and value.n < 5000' })
  await tab.button('Search').click()
  await tab.rows('Records', '"n": 4999')
  await tab.button('Search further').click()
  const { name, lines } = await download(tab, 'JSON lines')
  t.strictSame(
    [name, lines.length, new Set(lines.map((line) => JSON.parse(line).value.n)).size],
    ['orders.jsonl', 4500, 4500],
  )
  t.match(lines[0], jsonOf(500))
  t.match(await download(tab, 'CSV', '10'), { name: 'orders-partial.csv', lines: { length: 11 } })
  await tab.sees('The limit of 10 records was reached')
})

t.test('CSV has no formulas, and tells null from empty', options, async (t) => {
  const cells = new Map([
    ['=1+1', `"'=1+1",text`],
    [' @a', `"' @a",text`],
    ['a;+1', `"a;'+1",text`],
    ['-5', '"-5",text'],
    ['é,"b"', '"é,""b""",text'],
    ['', '"",text'],
    [null, ',null'],
  ])
  const now = new Date()
  await producer.sendAll(
    [...cells.keys()].map((value) => ({ topic: 'cells', value, timestamp: now.getTime() })),
  )
  const { lines } = await download(await open(t, 'topics/cells?start=oldest'), 'CSV')
  t.strictSame(lines, [
    '\ufeffpartition,offset,time,key,keyEncoding,value,valueEncoding,headers',
    ...[...cells.values()].map((cell, n) => `0,${n},${now.toISOString()},,null,${cell},"[]"`),
  ])
})

t.test('each task names a right that was revoked after its page had loaded', options, async (t) => {
  const secured = await SecuredBrokers.start(t)
  const admin = secured.as('admin')
  for (const name of ['mails', 'payroll', 'failed']) await admin('POST', '/api/topics', { name })
  const letters = ['mails', 'payroll'].map((topic) => ({
    value: 'letter',
    headers: failureHeaders({ topic }),
  }))
  await admin('POST', '/api/topics/failed/records', [...letters, { value: 'plain' }])
  await admin('POST', '/subjects/failed-value/versions', { schema: schemas.AVRO })
  await secured.allow('alice', [
    onTopic('Read', 'failed'),
    onTopic('Write', 'mails'),
    onGroup('Read', 'lograft.replays.failed'),
  ])
  const tab = await open(t, 'topics/failed?record=0-2', secured.url())
  // With the user's present rights, the console would disable these tasks (rights.test.ts).
  const { text: body } = await admin('GET', '/api/session/rights')
  await tab.page.route(/\/api\/session\/rights/, (route) =>
    route.fulfill({ body, contentType: 'application/json' }),
  )
  await tab.fill({ User: 'alice', Password: passwordOf('alice') })
  await tab.button('Sign in').click()
  const isRefused = async (button: string, right: string): Promise<void> => {
    await tab.button(button).click()
    await tab.sees(`needs ${right}`)
    await tab.button('Cancel').click()
  }
  await tab.button('Send again').click()
  await isRefused('Send', "Write on topic 'failed'")
  await tab.button('Produce').click()
  await tab.fill({ Value: '{"cents":5}' })
  await isRefused('Produce', "Write on topic 'failed'")
  await tab.field('Select this page').check()
  await tab.button('Replay selected').click()
  await tab.button('Replay 2 records').click()
  await tab.sees("needs Write on topic 'payroll'")
  await tab.sees('Replayed 1 of 2 records.')
  await isRefused('Replay 1 record', "Write on topic 'payroll'")
  t.match((await admin('GET', '/api/topics/mails/records')).body, { length: 1 })
  t.equal((await admin('GET', '/api/topics/payroll/records')).text, '[]')
  await tab.go('topics/mails?where=key%3Dnull')
  await tab.sees("needs Read on topic 'mails'")
  await tab.button('Export').click()
  await isRefused('Export', "Read on topic 'mails'")
})
