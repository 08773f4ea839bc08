// @needs debian
/** What the console's dialogs and searches say and do, in a browser, while others change the cluster. */
import t from 'tap'
import { startHttp } from '../http/fixture.ts'
import { notInstalled } from '../install/cache.ts'
import { chromiumPath, launchBrowser } from './browser.ts'
import { consequenceTasks } from './tasks/consequences.ts'
import { formTasks } from './tasks/forms.ts'
import { searchTasks } from './tasks/searches.ts'
import { stalePageTasks } from './tasks/stale-pages.ts'

t.setTimeout(600_000)

if (chromiumPath === undefined) t.test('the console', { skip: notInstalled('chromium') }, async () => {})
else {
  const http = await startHttp(t)
  const browser = await launchBrowser()
  t.teardown(() => browser.close())
  for (const tasks of [stalePageTasks, consequenceTasks, formTasks, searchTasks])
    tasks(t, { ...http, browser })
}
