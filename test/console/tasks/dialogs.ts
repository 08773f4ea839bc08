/** Dialogs that are opened again while their closing is still in progress. */
import type { Route } from 'playwright-core'
import type { Test } from 'tap'
import { openTab, type TaskContext } from './context.ts'

/** This listener precedes the console's, so the console's `hashchange` already finds the next address. */
const followNextLink = `addEventListener('hashchange', () => {
  if (!globalThis.nextLink) return
  location.hash = nextLink
  nextLink = null
})`

const record = 'topics/emails?record=0-1'
const partition = 'topics/stock?tab=retention&segments=0'

export function dialogTasks(t: Test, context: TaskContext): void {
  for (const [what, first, next, text] of [
    ['a different record', record, 'topics/emails?record=0-2', 'Receipt 2'],
    ['the same record', record, record, 'Receipt 1'],
    ['a partition', partition, partition, 'High watermark'],
  ] as const) {
    t.test(`a link to ${what} opens its dialog right after Escape has closed one`, async (t) => {
      const tab = await openTab(t, context)
      const { page } = tab
      const dialog = page.getByRole('dialog')
      await page.addInitScript(followNextLink)
      await tab.go(first)
      await dialog.waitFor()
      await page.evaluate(`globalThis.nextLink = '#/${next}'`)
      await page.keyboard.press('Escape')
      await page.waitForFunction('nextLink === null')
      await t.resolves(dialog.getByText(text).waitFor())
    })
  }

  t.test('the response to a dismissed form does not close the next one', async (t) => {
    const tab = await openTab(t, context)
    const { page } = tab
    let hold: (route: Route) => void
    const request = new Promise<Route>((resolve) => {
      hold = resolve
    })
    await page.route(/\/configs\?/, (route) =>
      route.request().method() === 'PATCH' ? hold(route) : route.continue(),
    )
    await tab.go('topics/emails?tab=configs')
    await tab.button('Edit segment.ms').click()
    await tab.button('Save').click()
    const held = await request
    await page.keyboard.press('Escape')
    await tab.button('Edit segment.ms').click()
    await held.fulfill({ status: 204 })
    await page.getByText('Saved segment.ms.').waitFor({ state: 'attached' })
    t.equal(await page.getByRole('dialog').count(), 1)
  })
}
