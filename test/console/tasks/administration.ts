/** Changing topics, users, ACLs and quotas of a secured broker, with and without the rights. */
import type { Test } from 'tap'
import { readVersion } from '../../../src/io/package-files.ts'
import { onCluster, onTopic } from '../../../src/protocol/acl.ts'
import { passwordOf, SecuredBrokers } from '../../http/access/secured.ts'
import { basic } from '../../http/send.ts'
import { whole } from '../../support/whole.ts'
import type { ConsoleTab } from '../browser.ts'
import { markup, openTab, type TaskContext } from './context.ts'

/** Opens a dialog, fills it in, and submits it. */
async function submit(
  tab: ConsoleTab,
  opener: string | RegExp,
  fields: Record<string, string>,
  button: string,
): Promise<void> {
  await tab.button(opener).click()
  await tab.fill(fields)
  await tab.button(button).click()
}

export function administrationTasks(t: Test, { browser }: Pick<TaskContext, 'browser'>): void {
  async function signedIn(t: Test, user: string) {
    const secured = await SecuredBrokers.start(t)
    await secured.as('admin')('POST', '/api/topics', { name: 'orders' })
    await secured.as('admin')('POST', '/api/topics/orders/records', { value: 'obsolete' })
    const tab = await openTab(t, { browser, url: secured.url() })
    await tab.go('topics')
    await tab.fill({ User: user, Password: passwordOf(user) })
    await tab.button('Sign in').click()
    await tab.button('Sign out').waitFor()
    return { secured, tab, kafka: secured.client.admin() }
  }
  const confirmation = { 'Type its name to confirm': 'orders' }

  t.test('a topic shows its cleanup policy, is emptied, and gets partitions', async (t) => {
    const { tab, kafka } = await signedIn(t, 'admin')
    t.match(
      await tab.rows('Topics', 'orders'),
      whole([['orders', 'delete', '1', '1', '1', / B$/, /^(\d|–)/]]),
    )
    await tab.link('orders').click()
    await tab.rows('Records', 'obsolete')
    await submit(tab, 'Empty topic', confirmation, 'Empty')
    await tab.sees('Emptied topic orders.')
    await tab.page.getByText('obsolete').waitFor({ state: 'detached' })
    await tab.link('Partitions').click()
    await submit(tab, 'Add partitions', { 'New total': '3' }, 'Add')
    await tab.link('Records of partition 2').waitFor()
    t.equal(await tab.stat('Records'), '0')
    await kafka.alterConfigs({ type: 'topic', name: 'orders' }, { 'cleanup.policy': 'compact' })
    await tab.button('Empty topic').click()
    await tab.sees('Set cleanup.policy to compact,delete first')
    await tab.button('Close').click()
    await submit(tab, 'Add partitions', { 'New total': '4' }, 'Add')
    await tab.sees('Topic orders has cleanup.policy=compact')
    t.match(await kafka.describeTopics(['orders']), whole([{ partitions: { length: 3 } }]))
    await tab.page.getByLabel('Add the partitions anyway').check()
    await tab.button('Add').click()
    await tab.link('Records of partition 3').waitFor()
  })

  t.test('a user is created, gets a new password, and is deleted', async (t) => {
    const { tab, secured } = await signedIn(t, 'admin')
    await tab.link('Security').click()
    await submit(tab, 'Create user', { Name: markup, Password: 'first' }, 'Create')
    await tab.rows('Users', markup)
    await submit(tab, /^Change the password/, { 'New password': ' second ' }, 'Save')
    await tab.sees('Changed the password')
    t.equal((await secured.with(basic(markup, ' second '))('GET', '/api/session')).status, 200)
    await submit(tab, /^Delete user/, {}, 'Delete')
    await tab.sees('No SCRAM users yet')
  })

  t.test('ACLs are added, and one of them is deleted', async (t) => {
    const { tab, kafka } = await signedIn(t, 'admin')
    await tab.go('security?tab=acls')
    await tab.button('Add ACLs').click()
    await tab.fill({ Principal: `User:${markup}`, Name: 'shop.' })
    await tab.choose('Pattern', 'Prefix')
    for (const operation of ['Read', 'Write']) await tab.field(operation).check()
    await tab.button('Add').click()
    t.equal((await tab.rows('ACLs', "Read on topics that start with 'shop.'")).length, 2)
    await submit(tab, /^Delete ACL.* Read /, {}, 'Delete')
    await tab.rows('ACLs', 'Write')
    t.strictSame(
      (await kafka.describeAcls()).map(({ operation }) => operation),
      ['Write'],
    )
  })

  t.test('a quota is set, edited and deleted', async (t) => {
    const { tab, kafka } = await signedIn(t, 'admin')
    await tab.go('security?tab=quotas')
    await tab.button('Set quota').click()
    await tab.choose('Applies to', 'A client id of a user')
    await tab.field('The default for each client id').check()
    await tab.fill({ User: markup, 'Produced bytes per second': '1048576' })
    await tab.button('Save').click()
    await tab.rows('Quotas', 'Produce 1 MiB/s')
    await submit(
      tab,
      /^Edit quota/,
      { 'Produced bytes per second': '', 'Request time in percent': '12.5' },
      'Save',
    )
    await tab.sees('Saved the quota')
    t.strictSame(await kafka.describeClientQuotas(), [
      { entity: { user: markup, clientId: null }, quotas: { request_percentage: 12.5 } },
    ])
    await tab.rows('Quotas', '12.5%')
    await submit(tab, /^Delete quota/, {}, 'Delete')
    await tab.sees('No quotas yet')
  })

  t.test('a broker shows its version, disk and configs, but no secret', async (t) => {
    const { tab } = await signedIn(t, 'admin')
    await tab.link('Cluster').click()
    await tab.rows('Brokers', readVersion())
    await tab.link('Broker 1').click()
    await tab.sees('secret, never shown')
    await tab.page.locator('.stats', { hasText: /Free disk\s*unlimited/ }).waitFor()
    t.equal(await tab.stat('Version'), readVersion())
    t.notMatch(await tab.page.content(), passwordOf('admin'))
  })

  t.test('without the rights, each of these tasks names the one that is missing', async (t) => {
    const { tab, secured, kafka } = await signedIn(t, 'alice')
    const views = {
      security: 'Describe',
      'security?tab=quotas': 'DescribeConfigs',
      'security?tab=acls': 'Describe',
      'cluster/1': 'DescribeConfigs',
    }
    for (const [address, operation] of Object.entries(views)) {
      await tab.go(address)
      await tab.sees(`needs ${operation} on the cluster`)
    }
    await secured.allow('alice', [
      onTopic('Read', 'orders'),
      onCluster('Describe'),
      onCluster('DescribeConfigs'),
    ])
    const buttons: [string, string | RegExp, string][] = [
      ['topics/orders', 'Empty topic', 'Delete on topic'],
      ['topics/orders?tab=partitions', 'Add partitions', 'Alter on topic'],
      ['security', 'Create user', 'Alter on the cluster'],
      ['security?tab=acls', /^Delete ACL.* Read /, 'Alter on the cluster'],
      ['security?tab=quotas', 'Set quota', 'AlterConfigs on the cluster'],
    ]
    for (const [address, button, needed] of buttons) {
      await tab.go(address)
      await tab.denies(tab.button(button), needed)
    }
    t.equal((await kafka.describeAcls()).length, 3)
    await tab.go('topics')
    t.match(await tab.rows('Topics', 'orders'), whole([['orders', '–', '1', '1', '1', / B$/, /^(\d|–)/]]))
  })
}
