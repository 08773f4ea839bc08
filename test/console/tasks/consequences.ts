/** A dialog says what will really happen. */
import type { Test } from 'tap'
import { SecuredBrokers } from '../../http/access/secured.ts'
import { avroRecord, type BrokerContext, openTab } from './context.ts'

export function consequenceTasks(t: Test, context: BrokerContext): void {
  const { client, request, browser } = context
  const admin = client.admin()

  /** Ten records, of which a snapshot covers four. */
  async function createSnapshotted(topic: string): Promise<void> {
    await admin.createTopics([
      {
        name: topic,
        partitions: 1,
        configs: { 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '0' },
      },
    ])
    await client.producer().sendAll(Array.from({ length: 10 }, () => ({ topic, key: 'k', value: 'x' })))
    await client.snapshots.save({ topic, partition: 0, offset: 4, name: 'totals', content: '{}' })
  }

  t.test('a limit on a topic with snapshots names the records that none covers', async (t) => {
    await createSnapshotted('ledger')
    const tab = await openTab(t, context)
    await tab.go('topics/ledger?tab=retention')
    await tab.choose('Cleanup policy', 'Delete what snapshots cover, and old segments')
    await tab.fill({ 'Keep for': '1' })
    await tab.choose('Unit of “Keep for”', 'minutes')
    await tab.button('Preview').click()
    await tab.button('Apply policy').click()
    await tab.sees('No snapshot covers 6 of these records')
    const text = await tab.page.getByRole('dialog').textContent()
    t.match(text, 'Keep for: changes from no limit to 1 minute.')
    t.match(text, 'Keep per partition: stays at no limit.')
    t.notMatch(text, '-1')
  })

  t.test("a deletion names the topic's snapshots, groups and waiting jobs", async (t) => {
    await createSnapshotted('stock')
    await admin.resetOffsets('audit', { topics: ['stock'], to: 7 })
    await admin.resetOffsets('pickers', { topics: ['stock'], to: 8, type: 'share' })
    const tab = await openTab(t, context)
    await tab.go('topics/stock?tab=retention')
    await tab.fill({ Key: 'k' })
    await tab.button('Look up').click()
    await tab.sees('of stock-0 was not saved by a table')
    await tab.button('Delete topic').click()
    await tab.sees('This also deletes its 1 snapshot, with the state of totals.')
    await tab.sees('Group audit reads this topic, and would lose 3 unread records.')
    await t.resolves(tab.sees('Group pickers reads this topic, and would lose 2 waiting jobs.'))
  })

  t.test('registering an earlier version says which one remains the latest', async (t) => {
    for (const schema of [avroRecord('a'), avroRecord('a', 'b')])
      await request('POST', '/subjects/twice/versions', { schema })
    const tab = await openTab(t, context)
    await tab.go('schemas/twice')
    await tab.button('New version').click()
    await tab.fill({ Schema: avroRecord('a') })
    await tab.button('Register').click()
    await tab.sees('This schema is already version 1. Version 2 remains the latest.')

    await tab.go('topics/_schemas')
    await tab.rows('Records')
    t.equal(await tab.button(/^(Empty|Delete) topic$/).count(), 0, 'the registry keeps its topic')
  })

  t.test('users who delete themselves are warned, and have to type their name', async (t) => {
    const secured = await SecuredBrokers.start(t)
    await secured.as('admin')('POST', '/api/users', { user: 'admin', password: 'secret' })
    const tab = await openTab(t, { browser, url: secured.url() })
    await tab.go('security')
    await tab.fill({ User: 'admin', Password: 'secret' })
    await tab.button('Sign in').click()
    await tab.button('Delete user: admin').click()
    await tab.sees('You are signed in as this user')
    t.ok(await tab.button('Delete').isDisabled())
    await tab.fill({ 'Type its name to confirm': 'admin' })
    t.ok(await tab.button('Delete').isEnabled())
  })
}
