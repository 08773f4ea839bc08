import type { Test } from 'tap'
import { markup, openTab, type TaskContext } from './context.ts'

const customer = (...fields: string[]): string =>
  `{"type":"record","name":"Customer","fields":[${['{"name":"id","type":"long","default":9007199254740993}', ...fields]}]}`

export function schemaTasks(t: Test, context: TaskContext): void {
  t.test('two versions of a subject are compared, with the changed words marked', async (t) => {
    const tab = await openTab(t, context)
    await tab.go('schemas')
    t.strictSame(await tab.rows('Subjects', 'Avro'), [
      ['payments-value', 'Avro', '2', '2'],
      ['shipments-value', 'Protobuf', '1', '3'],
    ])
    await tab.link('payments-value').click()
    await tab.choose('Version', 'Version 1')
    await tab.sees('Schema id 1')
    await tab.link('Compare').click()
    await tab.sees('6 lines added')
    t.strictSame(await tab.page.locator('tr.removed del').allTextContents(), ['int'])
    t.strictSame(await tab.page.locator('tr.added ins').allTextContents(), ['long'])
    await tab.go('schemas/shipments-value')
    await tab.sees('message Shipment')
  })

  t.test('a schema is checked, registered, and deleted after a confirmation', async (t) => {
    const subject = `customers/${markup}`
    const versions = async () =>
      (await context.request('GET', `/subjects/${encodeURIComponent(subject)}/versions`)).body
    const tab = await openTab(t, context)
    const check = async (schema: string, verdict: string | RegExp): Promise<void> => {
      await tab.fill({ Schema: schema })
      await tab.button('Check').click()
      await tab.page.locator('dialog .notice', { hasText: verdict }).waitFor()
    }
    await tab.go('schemas')
    await tab.button('Register schema').click()
    await tab.fill({ Subject: subject })
    await check('{"type":"recrod"}', /Invalid schema/i)
    await check(customer(), 'valid and compatible')
    await tab.button('Register').click()
    t.match(await tab.field('Schema text').textContent(), '"default": 9007199254740993')
    t.equal(await tab.page.textContent('h1'), subject)

    const breaking = customer('{"name":"email","type":"string"}')
    await tab.button('New version').click()
    await check(breaking, /would reject.*email/)
    await tab.sees('4 lines added')
    const refusal = tab.page.waitForResponse((response) => response.status() === 409)
    await tab.button('Register').click()
    await refusal
    await tab.sees('would reject')
    await tab.button('Cancel').click()
    t.strictSame(await versions(), [1])

    await tab.button('Change compatibility').click()
    await tab.choose('Level', 'Forward')
    await tab.button('Save').click()
    await tab.button('New version').click()
    await tab.fill({ Schema: breaking })
    await tab.button('Register').click()
    await tab.page.locator('pre', { hasText: 'email' }).waitFor()

    await tab.button('Delete version').click()
    t.strictSame(await versions(), [1, 2])
    await tab.button('Delete').click()
    await tab.page.locator('pre', { hasNotText: 'email' }).waitFor()
    t.strictSame(await versions(), [1])
    await tab.button('Delete subject').click()
    await tab.button('Delete').click()
    t.equal((await tab.rows('Subjects')).length, 2)
  })
}
