/** A dialog decides on the current state, and never changes or re-creates something else. */
import type { Test } from 'tap'
import { whole } from '../../support/whole.ts'
import type { ConsoleTab } from '../browser.ts'
import { avroRecord, type BrokerContext, openTab } from './context.ts'

/** Leaves the polls of a page unanswered, so that it keeps showing what it has. */
const freeze = (tab: ConsoleTab, path: string) =>
  tab.page.route(`**${path}`, (route) => (route.request().method() === 'GET' ? undefined : route.continue()))

export function stalePageTasks(t: Test, context: BrokerContext): void {
  const { client, request } = context
  const admin = client.admin()
  const setRetention = (name: string, value: string) =>
    admin.alterConfigs({ type: 'topic', name }, { 'retention.ms': value })
  const retentionOf = async (name: string) =>
    (await admin.describeConfigs({ type: 'topic', name }, ['retention.ms']))[0]?.value

  t.test('a policy is confirmed against the current one, and again if that changes', async (t) => {
    await admin.createTopics([{ name: 'clicks', configs: { 'retention.ms': '1d' } }])
    const tab = await openTab(t, context)
    await tab.go('topics/clicks?tab=retention')
    await tab.fill({ 'Keep for': '2' })
    await tab.button('Preview').click()
    await tab.sees('Nothing has changed yet')
    await setRetention('clicks', '30d')
    await tab.button('Apply policy').click()
    await tab.sees('Keep for: changes from 30 days to 2 days.')
    await setRetention('clicks', '49h')
    await tab.button('Apply').click()
    await tab.sees('This has changed meanwhile')
    await tab.sees('changes from 49 hours to 2 days')
    t.equal(await retentionOf('clicks'), String(49 * 3_600_000))
    await tab.button('Apply').click()
    await tab.sees('Applied the policy')
    t.equal(await retentionOf('clicks'), '172800000')

    await tab.page.goBack()
    await tab.page.reload()
    await tab.page.locator('.timeline').first().waitFor()
    t.equal(await tab.page.getByText('Nothing has changed yet').count(), 0)
  })

  t.test('a config is edited from its current value', async (t) => {
    await admin.createTopics([{ name: 'views' }])
    const tab = await openTab(t, context)
    await tab.go('topics/views?tab=configs')
    await tab.button('Edit retention.ms').waitFor()
    await setRetention('views', '30d')
    await tab.button('Edit retention.ms').click()
    await tab.sees('It is 30 d now')
    t.equal(await tab.field('Value').inputValue(), '2592000000')
  })

  t.test('a record is produced neither to a deleted topic nor to its successor', async (t) => {
    await admin.createTopics([{ name: 'gone' }])
    const tab = await openTab(t, context)
    await tab.go('topics/gone')
    await tab.button('Produce').click()
    await freeze(tab, '/api/topics/gone')
    await tab.fill({ Value: 'late' })
    await admin.deleteTopics(['gone'])
    await tab.button('Produce').click()
    await tab.page.locator('dialog [role=alert]', { hasText: 'gone' }).waitFor()
    t.equal((await request('GET', '/api/topics/gone')).status, 404)
    await admin.createTopics([{ name: 'gone' }])
    await tab.button('Produce').click()
    await tab.sees('deleted and created again')
    t.strictSame((await request('GET', '/api/topics/gone/records')).body, [])
  })

  t.test('creating a queue does not change one that exists', async (t) => {
    await admin.createQueue('mail', { attempts: 3, partitions: 1 })
    const tab = await openTab(t, context)
    await tab.go('queues')
    await tab.button('Create queue').click()
    await tab.fill({ Name: 'mail', Attempts: '9', Partitions: '4' })
    await tab.button('Create').click()
    await tab.sees("named 'mail' exists already, and was not changed")
    t.match(await admin.describeQueue('mail'), { attempts: 3, partitions: 1 })
  })

  t.test('a reset is confirmed again if the group has moved since the preview', async (t) => {
    await admin.createTopics([{ name: 'read', partitions: 1 }])
    await client.producer().sendAll(Array.from({ length: 9 }, () => ({ topic: 'read', value: 'x' })))
    const commit = (to: number) => admin.resetOffsets('reader', { topics: ['read'], to })
    await commit(2)
    const tab = await openTab(t, context)
    await tab.go('groups/reader')
    await tab.button('Reset offsets').click()
    await tab.button('Preview').click()
    await tab.sees('read 2 records again')
    await commit(7)
    await tab.button('Reset 1 partition').click()
    await tab.sees('This has changed meanwhile')
    await tab.sees('read 7 records again')
    t.match(await admin.committedOffsets('reader'), whole([{ offset: 7 }]))

    await tab.choose('Reset to', 'The end')
    await tab.button('Preview').click()
    await tab.sees('skip 2 records')
    await client.producer().send({ topic: 'read', value: 'late' })
    await tab.button('Reset 1 partition').click()
    await tab.sees('Reset the offsets of 1 partition')
    t.match(await admin.committedOffsets('reader'), whole([{ offset: 9 }]), 'it skips no later record')
  })

  t.test('a new subject does not silently extend one, and a new version does not revive one', async (t) => {
    await request('POST', '/subjects/taken/versions', { schema: avroRecord('a') })
    const tab = await openTab(t, context)
    await tab.go('schemas')
    await tab.button('Register schema').click()
    await tab.fill({ Subject: 'taken', Schema: avroRecord('a', 'b') })
    await tab.button('Register').click()
    await tab.sees('This subject exists')
    t.strictSame((await request('GET', '/subjects/taken/versions')).body, [1])
    await tab.button('Add a version').click()
    await tab.sees('Registered version 2')

    await tab.button('New version').click()
    await tab.fill({ Schema: avroRecord('a', 'b', 'c') })
    await request('DELETE', '/subjects/taken')
    await tab.button('Register').click()
    await tab.sees(/not found/i)
    t.equal((await request('GET', '/subjects/taken/versions')).status, 404)
  })
}
