import type { Test } from 'tap'
import { whole } from '../../support/whole.ts'
import { openTab, type TaskContext } from './context.ts'

export function topicTasks(t: Test, context: TaskContext): void {
  t.test('2,000 topics are paged, sorted and filtered, and the address keeps the view', async (t) => {
    const tab = await openTab(t, context)
    await tab.go('topics')
    // The registry has added `_schemas`.
    await tab.sees('1–50 of 2,001')
    await tab.button('Next').click()
    t.equal((await tab.rows('Topics', 'tenant-0045')).length, 50)

    await tab.button('Size').click()
    t.match(
      (await tab.rows('Topics', 'orders'))[0],
      whole(['orders', 'delete', '4', '1', '1,000,000', /^\d+(\.\d+)? MiB$/, /^\d/]),
    )
    await tab.page.reload()
    await tab.rows('Topics', 'orders')
    t.equal(await tab.page.locator('th[aria-sort=descending]').textContent(), 'Size')

    await tab.page.keyboard.press('/')
    await tab.page.keyboard.type('TENANT-1995')
    t.equal((await tab.rows('Topics', 'tenant-1995.events')).length, 1)
    await tab.fill({ 'Filter by name': 'absent' })
    await tab.sees('No topic matches the filter')

    await tab.go('topics?page=999')
    await tab.sees('2,001–2,001 of 2,001')
  })

  t.test('a topic shows its partitions and its consumers', async (t) => {
    const tab = await openTab(t, context)
    await tab.go('topics/orders')
    t.equal(await tab.stat('Records'), '1,000,000')
    await tab.link('Partitions').click()
    t.match(
      (await tab.rows('Partitions'))[3],
      whole(['3', 'Broker 1: leader', /\d/, /^0$/, '250,000', '250,000', /MiB/]),
    )
    await tab.link('Consumers').click()
    t.strictSame(await tab.rows('Consumers'), [
      ['analytics', 'Classic', 'Empty', '0', '800,000'],
      ['billing', 'Classic', 'Empty', '0', '100,000'],
    ])
  })

  t.test('a topic is created, configured, and deleted after its name is typed', async (t) => {
    const tab = await openTab(t, context)
    await tab.go('topics')
    await tab.button('Create topic').click()
    await tab.fill({ Name: 'orders', Partitions: '3' })
    await tab.button('Create').click()
    await tab.sees("'orders' exists")
    await tab.fill({ Name: ' refunds ' })
    await tab.button('Create').click()
    await tab.sees('No records here')
    t.equal(await tab.stat('Partitions'), '3')

    const edit = async (value: string): Promise<void> => {
      await tab.fill({ Value: value })
      await tab.button('Save').click()
    }
    await tab.link('Configs').click()
    await tab.button('Edit segment.ms').click()
    await edit('soon')
    await tab.page.locator('dialog [role=alert]').waitFor()
    await edit('7200000')
    t.match((await tab.rows('Configs', 'Changed'))[0], whole([/^segment\.ms/, '72000002 h', 'Edit']))
    await tab.button('Edit segment.ms').click()
    await tab.field('Restore the default').check()
    await tab.button('Save').click()
    await tab.page.getByText('Changed', { exact: true }).waitFor({ state: 'detached' })

    await tab.button('Delete topic').click()
    await tab.fill({ 'Type its name to confirm': 'refund' })
    t.ok(await tab.button('Delete').isDisabled())
    await tab.fill({ 'Type its name to confirm': 'refunds' })
    await tab.button('Delete').click()
    await tab.sees('1–50 of 2,001')
    await tab.page.goBack()
    await tab.sees('Not found')
  })
}
