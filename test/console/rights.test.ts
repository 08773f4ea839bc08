// @needs debian
// @release
import t from 'tap'
import { onGroup, onTopic } from '../../src/protocol/acl.ts'
import { passwordOf, SecuredBrokers } from '../http/access/secured.ts'
import { notInstalled } from '../install/cache.ts'
import { failureHeaders } from '../support/dead-letters.ts'
import { chromiumPath, launchBrowser } from './browser.ts'
import { openTab } from './tasks/context.ts'

const skip = chromiumPath === undefined && notInstalled('chromium')

t.test('a user with few rights is offered only what the broker would allow', { skip }, async (t) => {
  const secured = await SecuredBrokers.start(t)
  const admin = secured.as('admin')
  for (const name of ['orders', 'mails', 'failed']) await admin('POST', '/api/topics', { name })
  await admin('POST', '/subjects/orders-value/versions', { schema: '"string"' })
  await admin('POST', '/api/groups/billing/reset-offsets', { to: 'end', topics: ['orders'] })
  await secured.client.producer().sendAll(
    ['orders', 'mails'].map((topic) => ({
      topic: 'failed',
      value: 'a',
      headers: failureHeaders({ topic }),
    })),
  )
  await secured.allow('alice', [
    onTopic('Read', 'orders'),
    onTopic('Read', 'failed'),
    onTopic('Write', 'mails'),
    onGroup('Describe', 'billing'),
  ])
  const browser = await launchBrowser()
  t.teardown(() => browser.close())
  const tab = await openTab(t, { browser, url: secured.url() })
  await tab.go('')
  await tab.fill({ User: 'alice', Password: passwordOf('alice') })
  await tab.button('Sign in').click()

  t.equal((await tab.rows('Busiest topics')).length, 3)
  t.notMatch(await tab.page.textContent('main'), 'You do not have access')
  for (const section of ['Cluster', 'Security'])
    await tab.denies(tab.link(section), 'Describe on the cluster')

  await tab.go('topics/failed')
  await tab.denies(tab.field('Select offset 0 of partition 0'), "Write on topic 'orders'")
  await tab.field('Select offset 1 of partition 0').check()
  await tab.denies(tab.link('Configs'), "DescribeConfigs on topic 'failed'")

  await tab.go('topics/mails')
  await tab.sees('Broker 1: leader')
  t.ok(await tab.button('Produce').isEnabled())
  t.strictSame(secured.brokers.eventsOf(1, 'audit.denied'), [], 'no request was denied')

  for (const [address, button, right] of [
    ['topics', 'Create topic', 'Create on a topic'],
    ['topics/orders', 'Delete topic', "Delete on topic 'orders'"],
    ['groups/billing', 'Reset offsets', "Read on group 'billing'"],
    ['schemas/orders-value', 'New version', "Write on topic 'orders'"],
    ['topics/failed?record=0-0', 'Replay', "Write on topic 'orders'"],
  ] as const) {
    await tab.go(address)
    await tab.denies(tab.button(button), right)
  }
})
