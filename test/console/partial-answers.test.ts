// @needs debian
/** Searches, transactions and groups in a browser, where the console could show less than there is. */
import t, { type Test } from 'tap'
import { notInstalled } from '../install/cache.ts'
import { clientFor, clusterFor } from '../testkit/embedded/fixture.ts'
import { type ConsoleTab, chromiumPath, launchBrowser } from './browser.ts'
import { openTab } from './tasks/context.ts'

const browser = chromiumPath === undefined ? null : await launchBrowser()
t.teardown(() => browser?.close())
const options = browser === null ? { skip: notInstalled('chromium') } : {}
t.setTimeout(300_000)
const cluster = await clusterFor(t, { http: true, topics: ['followed', 'searched', 'paid', 'usage'] })
const client = clientFor(t, cluster)
const admin = client.admin()
const producer = client.producer()
const send = (topic: string, ...values: string[]) =>
  producer.sendAll(values.map((value) => ({ topic, value })))

async function open(t: Test, address: string): Promise<ConsoleTab> {
  if (browser === null) throw new Error('there is no browser')
  const tab = await openTab(t, { browser, url: cluster.brokers[0]?.http ?? '' })
  await tab.go(address)
  return tab
}

const valuesOf = async (tab: ConsoleTab, newest: string) =>
  (await tab.rows('Records', newest)).map((row) => /match \d/.exec(row.join(' '))?.[0])

async function hide(tab: ConsoleTab): Promise<void> {
  const ended = tab.page.waitForEvent('requestfailed')
  await setHidden(tab, true)
  await ended
}

const setHidden = (tab: ConsoleTab, isHidden: boolean) =>
  tab.page.evaluate(`{
    Object.defineProperty(document, 'hidden', { value: ${isHidden}, configurable: true })
    document.dispatchEvent(new Event('visibilitychange'))
  }`)

t.test(
  'a live search continues after a hidden tab and a restart, and names what was deleted',
  options,
  async (t) => {
    const tab = await open(t, 'topics/followed?search=match')
    await Promise.all([tab.page.waitForResponse(/\/records\?/), tab.button('Live').click()])
    await send('followed', 'match 1')
    await tab.rows('Records', 'match 1')

    await hide(tab)
    await send('followed', 'other', 'match 2')
    await setHidden(tab, false)
    t.strictSame(await valuesOf(tab, 'match 2'), ['match 2', 'match 1'])

    const [broker] = cluster.brokers
    await broker?.stop()
    await tab.button('Reconnect').waitFor()
    await broker?.restart()
    await send('followed', 'match 3')
    t.strictSame(await valuesOf(tab, 'match 3'), ['match 3', 'match 2', 'match 1'])
    t.equal(await tab.button('Reconnect').count(), 0)

    await hide(tab)
    await send('followed', 'match 4', 'match 5', 'match 6')
    await admin.deleteRecords([{ topic: 'followed', partition: 0, before: 6 }])
    await setHidden(tab, false)
    await tab.sees('Offsets 4 to 5 of partition 0 have been deleted.')
    t.strictSame(await valuesOf(tab, 'match 6'), ['match 6', 'match 3', 'match 2', 'match 1'])
  },
)

t.test('the same search runs again when asked', options, async (t) => {
  const tab = await open(t, 'topics/searched?search=match')
  await tab.sees('No match')
  await send('searched', 'match 1')
  await tab.button('Search').click()
  t.strictSame(await valuesOf(tab, 'match 1'), ['match 1'])
})

t.test('aborted and open transactions are hidden unless asked for', options, async (t) => {
  const bank = client.producer({ transactionalId: 'bank' })
  const aborted = bank.transaction()
  await aborted.send({ topic: 'paid', value: 'match 1' })
  await aborted.abort()
  await send('paid', 'match 2')
  const pending = bank.transaction()
  await pending.send({ topic: 'paid', value: 'match 3' })
  const tab = await open(t, 'topics/paid')
  t.strictSame(await valuesOf(tab, 'match 2'), ['match 2'])
  await tab.sees('Open transactions hold back the last 1 offset of 1 partition.')
  await tab.field('Show open and aborted transactions').check()
  t.strictSame(await valuesOf(tab, 'match 3'), ['match 3', 'match 2', 'match 1'])
  await tab.link('Offset 0 of partition 0').click()
  await tab.button('Send again').waitFor()
  await pending.abort()
})

t.test('a group shows its deleted records and added partitions', options, async (t) => {
  await admin.resetOffsets('billing', { topics: ['usage'], to: 'beginning' })
  await send('usage', 'a', 'b', 'c')
  await admin.deleteRecords([{ topic: 'usage', partition: 0, before: 'end' }])
  await admin.createPartitions('usage', 2)
  await clientFor(t, cluster).producer().send({ topic: 'usage', partition: 1, value: 'd' })
  const tab = await open(t, 'groups/billing')
  await tab.sees('The lag includes 3 deleted records, which the group has not read.')
  await tab.sees('The lag includes 1 record in 1 partition without a committed offset.')
  t.equal((await tab.rows('Offsets')).length, 2)
  t.equal(await tab.stat('Lag'), '4')
  await tab.button('Reset offsets').click()
  await tab.button('Preview').click()
  await tab.sees('read 0 records again and skip 0 records')
})
