/** What holds for all pages: layout, accessibility, addresses and polling. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { smokeTools } from '../../install/cache.ts'
import { desktop, phone } from '../browser.ts'
import { samplePages, showPage } from '../sample-pages.ts'
import { openTab, type TaskContext } from './context.ts'

const violations = `axe.run({ runOnly: ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa'], resultTypes: ['violations'] })
  .then(({ violations }) => violations.map(({ id, nodes }) => id + ': ' + nodes[0].html))`

const hide = (isHidden: boolean): string => `
  Object.defineProperty(document, 'hidden', { value: ${isHidden}, configurable: true })
  document.dispatchEvent(new Event('visibilitychange'))`

export function shellTasks(t: Test, context: TaskContext): void {
  for (const [viewport, colorScheme] of [
    [desktop, 'light'],
    [phone, 'dark'],
  ] as const) {
    t.test(
      `every page fits a width of ${viewport.width} and passes the WCAG checks of axe, ${colorScheme}`,
      { skip: smokeTools.skip },
      async (t) => {
        const tab = await openTab(t, context, { viewport, colorScheme })
        await tab.go('none')
        await tab.page.evaluate(readFileSync(join(smokeTools.modules, 'axe-core/axe.min.js'), 'utf8'))
        for (const [name, page] of Object.entries(samplePages)) {
          await showPage(tab, page)
          t.notOk(await tab.isTooWide(), name)
          // The checks take long for each row, and rows are alike.
          await tab.page.evaluate(
            `for (const row of document.querySelectorAll('tr:nth-child(n+9)')) row.hidden = true`,
          )
          t.strictSame(await tab.page.evaluate(violations), [], name)
        }
      },
    )
  }

  t.test('the links of release 68264e8 lead to the same things', async (t) => {
    const tab = await openTab(t, context)
    await tab.page.goto(context.url)
    t.match(tab.page.url(), /\/console\/$/)
    const headings = {
      topics: 'Topics',
      'topics/orders': 'orders',
      groups: 'Groups',
      'groups/a%2Fb%3F%20c': 'a/b? c',
      schemas: 'Schemas',
      'schemas/payments-value': 'payments-value',
      cluster: 'Cluster',
    }
    for (const [address, name] of Object.entries(headings)) {
      await tab.go(address)
      await tab.page.getByRole('heading', { name, level: 1, exact: true }).waitFor()
    }
  })

  t.test('a record is opened and closed with the keyboard, and the focus returns', async (t) => {
    const tab = await openTab(t, context)
    const focused = () => tab.page.evaluate('document.activeElement.ariaLabel')
    await tab.go('topics/emails')
    await tab.rows('Records')
    await tab.button('Live').focus()
    await tab.page.keyboard.press('Tab')
    await tab.page.keyboard.press('Enter')
    t.equal(await tab.field('Value').textContent(), 'Receipt 29')
    t.equal(await focused(), 'Close')
    await tab.page.keyboard.press('Enter')
    await tab.page.locator('dialog').waitFor({ state: 'detached' })
    t.equal(await focused(), 'Offset 29 of partition 0')
  })

  t.test('the chosen theme is kept', async (t) => {
    const tab = await openTab(t, context, { colorScheme: 'light' })
    await tab.go('overview')
    await tab.button('Use the dark theme').click()
    await tab.page.reload()
    await tab.button('Use the light theme').waitFor()
    t.equal(await tab.page.evaluate('getComputedStyle(document.body).backgroundColor'), 'rgb(14, 18, 21)')
  })

  t.test('polling stops in a hidden tab, and a failed poll keeps the page and says so', async (t) => {
    const tab = await openTab(t, context)
    const { page } = tab
    await page.clock.install()
    await page.addInitScript(`{
      const send = fetch
      globalThis.requests = 0
      globalThis.fetch = (...parts) => (requests++, send(...parts))
    }`)
    await tab.go('groups')
    await tab.rows('Groups')
    await page.evaluate(hide(true))
    const before = await page.evaluate('requests')
    await page.clock.runFor(600_000)
    t.equal(await page.evaluate('requests'), before)

    await page.context().setOffline(true)
    await page.evaluate(hide(false))
    await page.clock.runFor(60_000)
    await tab.sees('The broker cannot be reached. What you see may be out of date.')
    t.equal((await tab.rows('Groups')).length, 2)
    await page.context().setOffline(false)
    await page.clock.runFor(60_000)
    await page.getByText('out of date').waitFor({ state: 'detached' })
  })
}
