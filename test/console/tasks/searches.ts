/** A search finds what the screen shows, and says when it shows less than it has found. */
import type { Test } from 'tap'
import { type BrokerContext, openTab } from './context.ts'

export function searchTasks(t: Test, context: BrokerContext): void {
  const { client } = context

  t.test('Base64 and colored text are found, whichever decoding the drawer has', async (t) => {
    const topic = 'logs'
    await client.admin().createTopics([{ name: topic, partitions: 1 }])
    await client.producer().sendAll([
      { topic, key: Buffer.from([255, 254, 1, 2]), value: 'binary key' },
      { topic, value: '\u001b[31mERROR\u001b[0m disk full' },
      { topic, value: 'plain' },
    ])
    const tab = await openTab(t, context)
    for (const [search, offset] of [
      ['//4BAg==', '0'],
      ['error disk', '1'],
      ['plain', '2'],
    ] as const) {
      await tab.go(`topics/${topic}?search=${encodeURIComponent(search)}`)
      await tab.link(`Offset ${offset} of partition 0`).waitFor()
      t.equal((await tab.rows('Records')).length, 1, search)
    }
    await tab.link('Offset 2 of partition 0').click()
    await tab.choose('Decode value as', 'Hex')
    await tab.sees(Buffer.from('plain').toString('hex'))
    await tab.button('Close').click()
    t.equal(await tab.field('Value as').inputValue(), 'auto')
    t.equal((await tab.rows('Records', 'plain')).length, 1)
  })

  t.test('the live view says that it shows only the newest matches', async (t) => {
    const topic = 'busy'
    await client.admin().createTopics([{ name: topic, partitions: 1 }])
    const tab = await openTab(t, context)
    const begun = tab.page.waitForResponse(/\/records\?/)
    await tab.go(`topics/${topic}?live=true&search=match`)
    await begun
    await client.producer().sendAll(Array.from({ length: 150 }, (_, n) => ({ topic, value: `match ${n}` })))
    t.equal((await tab.rows('Records', 'match 149')).length, 100)
    await tab.sees('Only the newest 100 are shown')
  })
}
