/** A form sends what it shows, keeps what was typed, and shows only its last outcome. */
import type { Test } from 'tap'
import { whole } from '../../support/whole.ts'
import { avroRecord, type BrokerContext, openTab } from './context.ts'

export function formTasks(t: Test, context: BrokerContext): void {
  const { client, request } = context
  const admin = client.admin()
  const ownConfigsOf = async (name: string) =>
    Object.fromEntries(
      (await admin.describeConfigs({ type: 'topic', name }))
        .filter(({ isDefault }) => !isDefault)
        .map(({ name, value }) => [name, value]),
    )

  t.test('a hidden field is not sent, and a limit without effect can be removed', async (t) => {
    const tab = await openTab(t, context)
    const apply = async (): Promise<void> => {
      await tab.button('Preview').click()
      await tab.button('Apply policy').click()
      await tab.button('Apply').click()
      await tab.page.getByRole('dialog').waitFor({ state: 'detached' })
    }
    await tab.go('topics')
    await tab.button('Create topic').click()
    await tab.fill({ Name: ' ', 'Keep for': '3' })
    await tab.button('Create').click()
    await tab.sees('The name must not be empty.')
    await tab.fill({ Name: 'prices' })
    await tab.button('Create').click()
    await tab.link('Retention').click()
    await tab.fill({ 'Keep for': '5' })
    await tab.choose('Cleanup policy', 'Delete what snapshots cover')
    await tab.fill({ 'Undo period': '1' })
    await tab.choose('Cleanup policy', 'Compact by key')
    await apply()
    t.strictSame(await ownConfigsOf('prices'), { 'cleanup.policy': 'compact', 'retention.ms': '259200000' })

    await tab.page.reload()
    await tab.sees('has no effect')
    await tab.fill({ 'Keep for': '' })
    await apply()
    t.match(await ownConfigsOf('prices'), { 'retention.ms': '-1' })
  })

  t.test('a schema shows one verdict, and Escape asks before it discards the text', async (t) => {
    await request('POST', '/subjects/checked/versions', { schema: avroRecord('a') })
    const tab = await openTab(t, context)
    const notices = () => tab.page.locator('dialog .notice').allTextContents()
    await tab.go('schemas/checked')
    await tab.button('New version').click()
    await tab.fill({ Schema: '{' })
    await tab.button('Register').click()
    await tab.sees(/Invalid schema/i)
    await tab.fill({ Schema: '"string"' })
    await tab.button('Register').click()
    await tab.sees('would reject')
    t.match(await notices(), whole([/^(?!.*oldSchema:)The registry would reject/s]))
    await tab.fill({ Schema: avroRecord('a', 'b') })
    await tab.button('Check').click()
    await tab.sees('valid and compatible')
    t.strictSame(await notices(), ['The schema is valid and compatible.'])

    await tab.page.keyboard.press('Escape')
    await tab.sees('Discard what you have typed?')
    t.equal(await tab.field('Schema').inputValue(), avroRecord('a', 'b'))
    await tab.page.keyboard.press('Escape')
    await tab.page.getByRole('dialog').waitFor({ state: 'detached' })
  })

  t.test('Enter adds no line break to a key', async (t) => {
    await admin.createTopics([{ name: 'keyed' }])
    const tab = await openTab(t, context)
    await tab.go('topics/keyed')
    await tab.button('Produce').click()
    await tab.fill({ Key: 'k', Value: 'v' })
    await tab.field('Key').press('Enter')
    await tab.button('Produce').click()
    await tab.sees('Stored in partition')
    t.match((await request('GET', '/api/topics/keyed/records')).body, whole([{ key: /^k$/ }]))
  })
}
