// @needs debian
// @release
/** The charts and the page of a queue in a browser, on brokers that no request has reached before. */
import t from 'tap'
import { Client, RejectRecord } from '../../client/client.ts'
import { onGroup, onTopic } from '../../src/protocol/acl.ts'
import { startCluster } from '../../src/testkit/embedded/embedded.ts'
import { passwordOf, SecuredBrokers } from '../http/access/secured.ts'
import { notInstalled } from '../install/cache.ts'
import { until } from '../support/until.ts'
import { whole } from '../support/whole.ts'
import { type ConsoleTab, chromiumPath, launchBrowser, phone } from './browser.ts'
import { openTab } from './tasks/context.ts'

const options = { skip: chromiumPath === undefined && notInstalled('chromium'), timeout: 150_000 }

const seesChart = (tab: ConsoleTab, name: RegExp) => tab.page.getByRole('img', { name }).waitFor()

t.test('charts show a time without samples as a gap', options, async (t) => {
  const cluster = await startCluster({ http: true, topics: ['orders'] })
  t.teardown(() => cluster.stop())
  const client = new Client({ bootstrap: cluster.bootstrap })
  await client.producer().sendAll(['a', 'b', 'c'].map((value) => ({ topic: 'orders', value })))
  await client.admin().resetOffsets('billing', { topics: ['orders'], to: 'beginning' })
  await client.close()
  const browser = await launchBrowser()
  t.teardown(() => browser.close())
  const tab = await openTab(t, { browser, url: cluster.brokers[0]?.http ?? '' })
  for (const page of ['groups/billing', 'overview']) {
    await tab.go(page)
    await tab.sees(page === 'overview' ? 'Total lag' : 'Coordinator')
    await seesChart(tab, /^Lag over time: at most 3/)
  }
  await cluster.clock.advance('1m')
  await seesChart(tab, /^Throughput over time: .*, with \d+ gap/)
  await tab.go('groups/billing')
  await tab.sees('Coordinator')
  await seesChart(tab, /^Lag over time: at most 3, with \d+ gap/)
  t.equal(await tab.link('Recent failures').count(), 0, 'only a queue has that tab')
})

t.test('a queue shows its jobs by state, in the topics that the user may describe', options, async (t) => {
  const secured = await SecuredBrokers.start(t, [{}], { 'offsets.topic.num.partitions': 1 })
  const { client } = secured
  const topics = ['mails', 'secret']
  await client.admin().createTopics(topics.map((name) => ({ name, partitions: 1 })))
  await client
    .producer()
    .sendAll(topics.flatMap((topic) => ['nobody', 'slow'].map((value) => ({ topic, value }))))
  await secured.allow('alice', [onGroup('Describe', 'mailers'), onTopic('Read', 'mails')])
  let finish = (): void => {}
  const finished = new Promise<void>((resolve) => {
    finish = resolve
  })
  const worker = client.shareConsumer({
    groupId: 'mailers',
    discardFailed: true,
    topics,
    from: 'beginning',
    concurrency: 10,
  })
  const running = worker.run(async ({ value }) => {
    if (String(value) === 'nobody') throw new RejectRecord('not an address')
    await finished
  })
  const browser = await launchBrowser()
  t.teardown(async () => {
    finish()
    await Promise.all([worker.close(), running, browser.close()])
  })
  const openAs = async (user: string): Promise<ConsoleTab> => {
    const tab = await openTab(t, { browser, url: secured.url() }, { viewport: phone })
    await tab.go('queues/mailers?tab=failures')
    await tab.fill({ User: user, Password: passwordOf(user) })
    await tab.button('Sign in').click()
    return tab
  }

  const tab = await openAs('admin')
  await tab.page.locator('.legend b:text-is("2")').waitFor()
  await tab.page.getByText('Given up').nth(1).waitFor()
  t.strictSame((await tab.rows('Failures')).map((row) => row[1]).sort(), topics)
  await tab.link('Active').click()
  await tab.page.getByText('slow').nth(1).waitFor()
  t.strictSame(
    (await tab.rows('Active jobs')).map((row) => row.slice(0, 4).join()).sort(),
    topics.map((topic) => `${topic},0,1,slow`),
  )
  const counts = () => Promise.all(['Ready', 'Delayed', 'Active', 'Failed'].map((label) => tab.stat(label)))
  await until('the counts of jobs', async () => (await counts()).join() === '0,0,2,2', 60_000)
  t.equal(await tab.isTooWide(), false)
  await tab.link('1').first().click()
  await tab.page.locator('dialog[open]', { hasText: 'slow' }).waitFor()

  const deliveries = await secured.as('alice')('GET', '/api/groups/mailers/deliveries')
  t.match(deliveries.body, { acquired: 1, inFlight: { length: 1 }, failures: { length: 1 } })
  t.notMatch(deliveries.text, 'secret')
  // The total of 2 may have been sampled when the worker had reached only one topic.
  const lags = async () => (await secured.as('alice')('GET', '/api/groups/mailers/lag-history')).text
  await until('the lag of the visible topic', async () => (await lags()).endsWith('"lag":1}]}'), 60_000)
  // As in Kafka, a share group cannot be described while its members are assigned a hidden topic.
  finish()
  await worker.close()
  t.equal((await (await openAs('alice')).rows('Failures')).length, 1)
  await (await openAs('mallory')).sees("needs Describe on group 'mailers'")
})

t.test(
  'a declared queue lists its jobs with payloads, due times and failures while no worker runs',
  options,
  async (t) => {
    const secured = await SecuredBrokers.start(t, [{}], { 'offsets.topic.num.partitions': 1 })
    const { client } = secured
    await client.admin().createQueue('mails', { partitions: 1, backoffMs: '5m' })
    const send = (value: string, delayMs = 0) => client.producer().send({ topic: 'mails', value, delayMs })
    for (const value of ['rejected', 'retried']) await send(value)
    const worker = client.shareConsumer({ groupId: 'mails', topics: ['mails'] })
    const running = worker.run(({ value }) => {
      throw String(value) === 'rejected' ? new RejectRecord('not an address') : new Error('<b>no</b> server')
    })
    const counts = async () => (await client.admin().jobCounts('mails')).topics[0]
    await until(
      'both have failed',
      async () => await counts().then((one) => one?.failed === 1 && one.delayed === 1),
    )
    await Promise.all([worker.close(), running])
    await send('tomorrow', 86_400_000)
    await send('{"to":"ada"}')

    const browser = await launchBrowser()
    t.teardown(() => browser.close())
    const tab = await openTab(t, { browser, url: secured.url() })
    await tab.go('queues')
    await tab.fill({ User: 'admin', Password: passwordOf('admin') })
    await tab.button('Sign in').click()
    await until('the counts', async () => (await tab.rows('Queues')).join() === 'mails,0,1,2,0,1')
    await tab.link('mails').click()
    t.match(await tab.rows('Ready jobs', 'ada'), whole([['0', '3', /"to": ?"ada"/, '0', '–']]))
    await tab.link('Delayed').click()
    await tab.sees('tomorrow')
    t.match(
      await tab.rows('Delayed jobs', 'retried'),
      whole([
        ['0', '1', 'retried', /^in [\d.]+ min/, '1', /<b>no<\/b> server/],
        ['0', '2', 'tomorrow', /^in (24 h|1 d)/, '0', '–'],
      ]),
    )
    await tab.page.locator('.legend b:text-is("1")').waitFor()
    await tab.link('Failed').click()
    t.match((await tab.rows('Dead letters')).join(), /not an address.*rejected/)
  },
)

t.test('a queue is created and deleted as a whole, also from the page of its group', options, async (t) => {
  const secured = await SecuredBrokers.start(t, [{}], { 'offsets.topic.num.partitions': 1 })
  const browser = await launchBrowser()
  t.teardown(() => browser.close())
  const tab = await openTab(t, { browser, url: secured.url() })
  await tab.go('queues')
  await tab.fill({ User: 'admin', Password: passwordOf('admin') })
  await tab.button('Sign in').click()
  await tab.button('Create queue').click()
  await tab.fill({ Name: 'mails', Attempts: '3', Backoff: '1m' })
  await tab.button('Create').click()
  await tab.sees('3 attempts, backoff from 1 min')
  await secured.client.producer().send({ topic: 'mails', value: 'ada' })

  await tab.go('groups/mails')
  await tab.button('Delete queue').click()
  await tab.fill({ 'Type its name to confirm': 'mails' })
  await tab.button('Delete').click()
  await tab.sees('Deleted queue mails')
  t.strictSame(await secured.client.admin().listTopics(), [])
})
