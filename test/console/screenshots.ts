/**
 * Takes screenshots of the console of a cluster with sample data and traffic. `node test/console/screenshots.ts` writes
 * docs/images/console.png. With `-- FOLDER` it also writes every page there: light and dark, desktop and phone.
 */
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { Client } from '../../client/client.ts'
import { startCluster } from '../../src/testkit/embedded/embedded.ts'
import { ConsoleTab, desktop, launchBrowser, phone } from './browser.ts'
import { samplePages, showPage } from './sample-pages.ts'
import { createShop, orderOf } from './sample-shop.ts'

const [directory] = process.argv.slice(2)
const orders = 1_000_000
/** The charts show a minute. */
const trafficMs = 62_000

await using cluster = await startCluster({
  nodes: 3,
  http: true,
  settings: { 'lograft.election.timeout.ms': 5000, 'default.replication.factor': 3 },
})
await using client = new Client({ bootstrap: cluster.bootstrap })
const url = cluster.brokers[0]?.http ?? ''
await createShop(client, url, { topics: 60, orders, firstOrderAtMs: Date.now() - orders })

async function produceOrders(untilMs: number): Promise<void> {
  const producer = client.producer()
  for (let next = orders; Date.now() < untilMs; await setTimeout(100)) {
    const length = Math.round(120 + 60 * Math.sin(Date.now() / 6000) + 60 * Math.random())
    const sent = Array.from({ length }, () => orderOf(next++, Date.now()))
    const emails = sent
      .slice(0, length / 4)
      .map(({ key }) => ({ topic: 'emails', value: `Receipt for ${key}` }))
    await producer.sendAll([...sent, ...emails])
  }
}

const shipping = client.consumer({
  groupId: 'shipping',
  topics: ['orders'],
  from: 'end',
  groupProtocol: 'consumer',
})
const mailer = client.shareConsumer({
  groupId: 'mailer',
  discardFailed: true,
  topics: ['emails'],
  concurrency: 50,
})
const consuming = Promise.all([
  mailer.run(() => {}),
  (async () => {
    for await (const _ of shipping);
  })(),
])

await using browser = await launchBrowser()
const overview = await ConsoleTab.open(browser, url, { viewport: { width: 1280, height: 800 } })
await overview.go('overview')
await produceOrders(Date.now() + trafficMs)
await overview.page.screenshot({
  path: fileURLToPath(new URL('../../docs/images/console.png', import.meta.url)),
})
await overview.page.close()
if (directory !== undefined) {
  for (const [device, viewport] of Object.entries({ desktop, phone })) {
    const tab = await ConsoleTab.open(browser, url, { viewport })
    for (const [name, page] of Object.entries(samplePages)) {
      for (const colorScheme of ['light', 'dark'] as const) {
        await tab.page.emulateMedia({ colorScheme })
        await showPage(tab, page)
        await tab.page.screenshot({ path: join(directory, `${name}-${device}-${colorScheme}.png`) })
      }
    }
    await tab.page.close()
  }
}
await Promise.all([shipping.close(), mailer.close()])
await consuming
