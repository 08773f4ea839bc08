import type { Browser, BrowserContextOptions } from 'playwright-core'
import type { Test } from 'tap'
import type { HttpFixture } from '../../http/fixture.ts'
import { ConsoleTab } from '../browser.ts'

/** A browser, and a broker that several tests share. */
export interface BrokerContext extends HttpFixture {
  readonly browser: Browser
}

/** What the tests of browser.test.ts share. Their broker has the sample shop. */
export interface TaskContext extends BrokerContext {
  readonly firstOrderAtMs: number
}

/** Opens a tab for one test, which fails if the console throws or violates its Content-Security-Policy. */
export async function openTab(
  t: Test,
  { browser, url }: Pick<TaskContext, 'browser' | 'url'>,
  options: BrowserContextOptions = {},
): Promise<ConsoleTab> {
  const tab = await ConsoleTab.open(browser, url, options)
  t.teardown(async () => {
    await tab.page.close()
    if (tab.errors.length > 0) throw new Error(`errors in the page: ${tab.errors.join('; ')}`)
  })
  return tab
}

export const markup = '<img src=x onerror=alert(1)>'

/** An Avro schema whose fields all have defaults, so that any two such schemas are compatible. */
export const avroRecord = (...names: string[]): string =>
  JSON.stringify({
    type: 'record',
    name: 'Item',
    fields: names.map((name) => ({ name, type: 'int', default: 0 })),
  })
