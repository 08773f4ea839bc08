import type { Test } from 'tap'
import { whole } from '../../support/whole.ts'
import { phone } from '../browser.ts'
import { markup, openTab, type TaskContext } from './context.ts'

const keysOf = (rows: string[][]): string[] => rows.map((row) => row[3] ?? '')
const orderKeys = (first: number, step: number): string[] =>
  Array.from({ length: 50 }, (_, n) => `order-${first + n * step}`)

export function recordTasks(t: Test, context: TaskContext): void {
  const { client } = context

  t.test('a million records are paged from the newest, the oldest, an offset and a time', async (t) => {
    const tab = await openTab(t, context)
    const shows = async (first: number, step: number) =>
      t.strictSame(keysOf(await tab.rows('Records', `order-${first}{`)), orderKeys(first, step))
    await tab.go('topics/orders')
    await shows(999_999, -1)
    await tab.button('Older').click()
    await shows(999_949, -1)
    await tab.button('Newer').click()
    await shows(999_999, -1)
    await tab.page.goBack()
    await tab.page.reload()
    await shows(999_949, -1)

    await tab.choose('Start at', 'Oldest')
    await shows(0, 1)
    await tab.choose('Start at', 'Time')
    await tab.fill({
      'Local time': new Date(context.firstOrderAtMs + 500_000).toISOString().slice(0, 19).replace(/:00$/, ''),
    })
    await tab.button('Apply').click()
    await shows(500_000, 1)
    await tab.choose('Partition', '2')
    await shows(500_002, 4)
    await tab.choose('Start at', 'Offset')
    await tab.fill({ Offset: '1000' })
    await tab.page.keyboard.press('Enter')
    await shows(4002, 4)
  })

  t.test('a search says how far it has come, and continues on request', async (t) => {
    const tab = await openTab(t, context)
    await tab.go('topics/orders')
    await tab.fill({ 'Search keys, values and headers': '"id":900001,' })
    await tab.button('Search').click()
    const found: string[] = []
    while (found.length === 0) {
      await tab.sees(/[01] found in [\d,]+ records/)
      found.push(...(await tab.page.locator('.records td:nth-child(4)').allTextContents()))
      if (found.length > 0) break
      const status = await tab.page.locator('.pager').elementHandle()
      await tab.button('Search further').click()
      await status?.waitForElementState('hidden')
    }
    t.strictSame(found, ['order-900001'])
    await tab.go('topics/emails?search=absent')
    await tab.sees('0 found in 30 records. There are no more.')
  })

  t.test('a record has a link, exact numbers, its headers and a choice of decoding', async (t) => {
    const topic = 'tenant-0001.events'
    const value = '{"id":9007199254740993,"price":1.10,"2":1,"1":1e400,"__proto__":[]}'
    const headers = [
      ['trace', 'a'],
      ['trace', 'b'],
      ['none', null],
      ['raw', Buffer.from([255, 0])],
    ] as const
    await client.producer().sendAll([
      { topic, key: 'k', value, headers },
      { topic, key: Buffer.from([255]), value: null },
    ])
    const tab = await openTab(t, context, { permissions: ['clipboard-read', 'clipboard-write'] })
    await tab.go(`topics/${topic}`)
    t.match(
      await tab.rows('Records'),
      whole([
        ['1', '0', /\d/, 'Base64 /w==', 'Tombstone', '0', '–'],
        ['0', '0', /\d/, 'k', '"id": 9007199254740993', '4', '67 B'],
      ]),
    )
    await tab.link('Offset 0 of partition 0').click()
    await tab.button('Copy link').click()
    await tab.sees('Copied')
    const link = String(await tab.page.evaluate('navigator.clipboard.readText()'))
    await tab.page.goto('about:blank')
    await tab.page.goto(link)
    t.equal(
      await tab.field('Value').textContent(),
      '{\n  "id": 9007199254740993,\n  "price": 1.10,\n  "2": 1,\n  "1": 1e400,\n  "__proto__": []\n}',
    )
    t.strictSame(await tab.rows('Headers'), [
      ['trace', 'a'],
      ['trace', 'b'],
      ['none', 'null'],
      ['raw', 'Base64 /wA='],
    ])
    await tab.choose('Decode value as', 'Base64')
    await tab.sees(Buffer.from(value).toString('base64'))
    await tab.page.keyboard.press('Escape')
    await tab.page.waitForURL((url) => !url.hash.includes('record='))

    await tab.go(`topics/${topic}?record=0-7`)
    await tab.sees('Not found')
  })

  t.test('markup, control characters and very long values stay text', async (t) => {
    const topic = 'tenant-0002.events'
    await client.producer().sendAll([
      { topic, key: 'k'.repeat(5000), value: 'v'.repeat(900_000) },
      { topic, key: 'a\u202eb\0\n', value: markup, headers: { [markup]: '\u2066left' } },
    ])
    const tab = await openTab(t, context, { viewport: phone })
    await tab.go(`topics/${topic}?key=text`)
    t.strictSame((await tab.rows('Records'))[0]?.slice(3, 5), ['aU+202EbU+0000\\n', markup])
    t.notOk(await tab.isTooWide())
    await tab.link('Offset 1 of partition 0').click()
    t.strictSame(await tab.rows('Headers'), [[markup, 'U+2066left']])
    await tab.button('Close').click()
    await tab.link('Offset 0 of partition 0').click()
    await tab.sees('The first 30,000 of 900,000 characters')
    await tab.button('Show more').click()
    await tab.sees('The first 60,000 of 900,000 characters')
  })

  t.test('a record is produced with headers and a schema', async (t) => {
    const tab = await openTab(t, context)
    await tab.go('topics/payments')
    await tab.button('Produce').click()
    await tab.choose('Value format', 'Schema')
    await tab.sees('Version 2.')
    await tab.button('Add header').click()
    await tab.fill({
      Key: 'p-1',
      Value: '{"id":',
      Partition: '1',
      'Name of header 1': 'source',
      'Value of header 1': 'console',
    })
    await tab.button('Produce').click()
    await tab.sees('The value is not valid JSON')
    // The API writes a long beyond 2^53 as a string.
    const payment = (cents: string) =>
      `{"id": "9223372036854775807", "customer": "Zoë", "cents": ${cents}, "currency": "EUR"}`
    await tab.fill({ Value: payment('"many"') })
    await tab.button('Produce').click()
    await tab.page.locator('dialog [role=alert]', { hasText: 'cents' }).waitFor()
    await tab.fill({ Value: payment('-5000000000000001') })
    await tab.button('Produce').click()
    await tab.sees('Stored in partition 1 at offset 0.')
    t.strictSame((await tab.rows('Records'))[0]?.slice(3, 6), ['p-1', payment('-5000000000000001'), '1'])
    await tab.link('Offset 0 of partition 1').click()
    await tab.sees('Avro, id 2')
    t.strictSame(await tab.rows('Headers'), [['source', 'console']])
  })

  t.test('a record is produced with a delay, and shows when it is due', async (t) => {
    await client.admin().createTopics([{ name: 'reminders', configs: { 'retention.ms': '-1' } }])
    t.teardown(() => client.admin().deleteTopics(['reminders']))
    const tab = await openTab(t, context)
    await tab.go('topics/reminders')
    await tab.button('Produce').click()
    await tab.fill({ Value: 'call Ada', Delay: '10' })
    await tab.button('Produce').click()
    await tab.sees('The delay must be a duration')
    await tab.fill({ Delay: '2099-01-31 12:00' })
    await tab.button('Produce').click()
    await tab.link('Offset 0 of partition 0').click()
    await tab.sees('Delayed until')
    await tab.sees('2099-01-31 12:00:00')
    t.match(await tab.rows('Headers'), whole([['lograft-deliver-at', /^\d{13}$/]]))
  })

  t.test('the live view shows new records, skips a flood, and says why it has ended', async (t) => {
    const topic = 'live'
    await client.admin().createTopics([{ name: topic }])
    const producer = client.producer()
    await producer.send({ topic, value: 'earlier' })
    const tab = await openTab(t, context)
    await tab.go(`topics/${topic}`)
    await tab.button('Live').click()
    await tab.button('Stop').waitFor()
    await tab.rows('Records', 'earlier')
    await producer.send({ topic, value: 'later' })
    t.equal((await tab.rows('Records', 'later')).length, 2)

    await producer.sendAll(Array.from({ length: 20_000 }, (_, n) => ({ topic, value: `flood ${n}` })))
    t.ok((await tab.rows('Records', 'flood 19999')).length <= 100)
    await tab.sees('some are skipped')
    await client.admin().deleteTopics([topic])
    await tab.page.locator('[role=alert]', { hasText: /topic/i }).waitFor()
  })
}
