// @needs debian smoke
// @release
/** Each task of the console in a browser, against one broker with 2,000 topics and a million records. */
import t from 'tap'
import { startHttp } from '../http/fixture.ts'
import { notInstalled } from '../install/cache.ts'
import { chromiumPath, launchBrowser } from './browser.ts'
import { createShop } from './sample-shop.ts'
import { accessTasks } from './tasks/access.ts'
import { administrationTasks } from './tasks/administration.ts'
import { clusterTasks } from './tasks/cluster.ts'
import { dialogTasks } from './tasks/dialogs.ts'
import { groupTasks } from './tasks/groups.ts'
import { recordTasks } from './tasks/records.ts'
import { retentionTasks } from './tasks/retention.ts'
import { schemaTasks } from './tasks/schemas.ts'
import { shellTasks } from './tasks/shell.ts'
import { topicTasks } from './tasks/topics.ts'

t.setTimeout(900_000)

if (chromiumPath === undefined) t.test('the console', { skip: notInstalled('chromium') }, async () => {})
else {
  const http = await startHttp(t)
  const firstOrderAtMs = Math.floor(Date.now() / 1000 - 3600) * 1000
  await createShop(http.client, http.url, { topics: 2000, orders: 1_000_000, firstOrderAtMs })
  const browser = await launchBrowser()
  t.teardown(() => browser.close())
  const context = { ...http, browser, firstOrderAtMs }
  for (const tasks of [
    topicTasks,
    recordTasks,
    retentionTasks,
    groupTasks,
    schemaTasks,
    dialogTasks,
    shellTasks,
    clusterTasks,
    accessTasks,
    administrationTasks,
  ])
    tasks(t, context)
}
