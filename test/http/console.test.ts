// @integration needs Chromium
/** The console in a browser: each page, and text of users that stays text. */
import { once } from 'node:events'
import { accessSync, constants } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { delimiter, join } from 'node:path'
import { chromium } from 'playwright-core'
import t from 'tap'
import { onTopic } from '../../src/base/acl.ts'
import { startCluster } from '../../src/embedded/embedded.ts'
import { notInstalled } from '../tools/cache.ts'
import { jwtOf, passwordOf, SecuredBrokers } from './access/secured.ts'
import { startHttp } from './fixture.ts'

function installed(names: readonly string[]): string | undefined {
  const candidates = (process.env.PATH ?? '')
    .split(delimiter)
    .flatMap((folder) => names.map((name) => join(folder, name)))
  return candidates.find((path) => {
    try {
      accessSync(path, constants.X_OK)
      return true
    } catch {
      return false
    }
  })
}

/** Chromium must not look for its own servers. */
const args = [
  '--disable-quic',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
  '--no-first-run',
]
const executablePath = installed(['chromium', 'chromium-browser', 'google-chrome'])
const skip = executablePath === undefined && notInstalled('chromium')

t.test('topics, records, groups, schemas and the cluster', { skip }, async (t) => {
  const { url, client, request } = await startHttp(t)
  const browser = await chromium.launch({ executablePath: executablePath ?? '', args })
  t.teardown(() => browser.close())
  const page = await browser.newPage({ viewport: { width: 390, height: 800 } })
  const errors: string[] = []
  page.on('pageerror', ({ message }) => errors.push(message))
  page.on('dialog', (dialog) => {
    errors.push(`dialog: ${dialog.message()}`)
    void dialog.dismiss()
  })

  await page.goto(url)
  t.match(page.url(), /\/console\/$/, 'a browser at / is sent there')
  await page.fill('input[name=name]', 'orders')
  await page.click('text=Create')
  await page.waitForSelector('h1:text-is("orders")')

  const markup = '<img src=x onerror=alert(1)>'
  await page.fill('input[name=value]', markup)
  await page.click('text=Produce')
  await page.waitForSelector('text=stored in partition 0 at offset 0')
  await page.click('text=Read')
  t.equal(await page.textContent('td:last-child code'), markup)

  await page.waitForSelector('text=without new records, by retention.ms')
  await page.fill('input[name="retention.ms"]', '-1')
  await page.click('text=Show')
  await page.waitForSelector('text=never: there is no limit')

  await page.click('text=Follow')
  await page.waitForSelector('text=Stop')
  // The tail begins at the end: what comes before it is open is not shown, so records are sent until one is.
  let isShown = false
  const shown = page.waitForSelector('code:text-is("live")', { timeout: 20_000 }).then(() => {
    isShown = true
  })
  while (!isShown) await client.producer().send({ topic: 'orders', value: 'live' })
  await shown

  const consumer = client.consumer({ topics: ['orders'], groupId: 'billing', from: 'beginning' })
  for await (const _ of consumer) break
  await consumer.close()
  await page.click('nav >> text=Groups')
  await page.click('a:text-is("billing")')
  await page.waitForSelector('text=records behind')

  await request('POST', '/subjects/orders-value/versions', { schema: '"string"' })
  await page.click('nav >> text=Schemas')
  await page.click('a:text-is("orders-value")')
  await page.waitForSelector('pre:text-is("\\"string\\"")')

  const text = 'syntax = "proto3";\nmessage Order {\n}'
  await request('POST', '/subjects/protobuf-value/versions', { schema: text, schemaType: 'PROTOBUF' })
  await page.click('nav >> text=Schemas')
  await page.click('a:text-is("protobuf-value")')
  await page.waitForSelector('pre:has-text("message Order")')

  await page.click('nav >> text=Cluster')
  await page.waitForSelector('td:text-is("controller")')
  const isWider = await page.evaluate('document.documentElement.scrollWidth > innerWidth')
  t.equal(isWider, false, 'it fits a phone')
  t.strictSame(errors, [])
})

t.test('a live tail that is refused says why', { skip }, async (t) => {
  const { url, request } = await startHttp(t)
  await request('POST', '/api/topics', { name: 'orders' })
  const browser = await chromium.launch({ executablePath: executablePath ?? '', args })
  t.teardown(() => browser.close())
  const page = await browser.newPage()
  await page.goto(`${url}/console/#/topics/orders`)
  await page.waitForSelector('text=Follow')
  await request('DELETE', '/api/topics/orders')
  await page.click('text=Follow')
  await page.waitForSelector('[role=status]:has-text("no such topic or partition")')
  await page.waitForSelector('button:text-is("Follow")')
})

t.test('the quorum of each partition', { skip }, async (t) => {
  const cluster = await startCluster({ nodes: 3, http: true })
  t.teardown(() => cluster.stop())
  const url = cluster.brokers[0]?.http
  const topic = { name: 'orders', replicationFactor: 3 }
  const headers = { 'content-type': 'application/json' }
  await fetch(`${url}/api/topics`, { method: 'POST', headers, body: JSON.stringify(topic) })
  const browser = await chromium.launch({ executablePath: executablePath ?? '', args })
  t.teardown(() => browser.close())
  const page = await browser.newPage()
  await page.goto(`${url}/console/#/topics/orders`)
  await page.waitForSelector('li:has-text("in sync") + li:has-text("in sync")')
  const quorums = await (await fetch(`${url}/api/topics/orders/quorums`)).json()
  const member = { logEnd: 0, lag: 0 }
  t.match(quorums, [{ partition: 0, highWatermark: 0, voters: [member, member, member], observers: [] }])
})

t.test('signing in and out, a denial, an expired token, and a page of another site', { skip }, async (t) => {
  const secured = await SecuredBrokers.start(t)
  const admin = secured.as('admin')
  for (const name of ['orders', 'payroll']) await admin('POST', '/api/topics', { name })
  await secured.allow('alice', [onTopic('Read', 'orders')])
  const browser = await chromium.launch({ executablePath: executablePath ?? '', args })
  t.teardown(() => browser.close())
  const page = await browser.newPage({ viewport: { width: 390, height: 800 } })
  const errors: string[] = []
  page.on('pageerror', ({ message }) => errors.push(message))
  page.on(
    'console',
    (message) => /Security Policy|Trusted/.test(message.text()) && errors.push(message.text()),
  )
  const signIn = async (fields: Record<string, string>): Promise<void> => {
    for (const [name, value] of Object.entries(fields)) await page.fill(`input[name=${name}]`, value)
    await page.click('button[type=submit]')
  }

  const loaded = await page.goto(`${secured.url()}/console/#/topics/orders`)
  t.match(loaded?.headers()['content-security-policy'], /^default-src 'none'; script-src 'self';/)
  await signIn({ user: 'alice', password: 'wrong' })
  await page.waitForSelector('.sign-in [role=alert]')
  await signIn({ password: passwordOf('alice') })
  await page.waitForSelector('h1:text-is("orders")')
  await page.reload()
  t.equal(await page.textContent('.account span'), 'alice')
  const stored = String(await page.evaluate('Object.values(sessionStorage).join()'))
  t.match(stored, /^lograft-session-[\w-]+$/, 'the browser has no password')
  t.strictSame(await page.context().cookies(), [])

  await page.fill('input[name=value]', 'forged')
  await page.click('text=Produce')
  await page.waitForSelector(`[role=status]:has-text("needs Write on topic 'orders'")`)
  await page.click('nav >> text=Cluster')
  await page.waitForSelector('[role=alert]:has-text("needs Describe on the cluster")')
  await page.click('nav >> text=Topics')
  await page.waitForSelector('a:text-is("orders")')
  t.notMatch(await page.textContent('main'), 'payroll')

  await page.click('text=Sign out')
  await page.waitForSelector('.sign-in form')
  t.equal((await secured.with({ authorization: `Bearer ${stored}` })('GET', '/api/session')).status, 401)

  const { clock } = secured.brokers
  const markup = '<img src=x onerror=alert(1)>'
  await page.click('text=Use a token')
  await signIn({ token: ` ${jwtOf(markup, clock.now() + 300_000)} ` })
  t.equal(await page.textContent('.account span'), markup)
  t.equal(await page.evaluate('document.documentElement.scrollWidth > innerWidth'), false, 'it fits a phone')
  clock.set(clock.now() + 600_000)
  await page.click('nav >> text=Groups')
  await page.waitForSelector('.sign-in [role=alert]:has-text("session has ended")')
  t.strictSame(errors, [])

  // This browser remembers the super user's password, and sends it with every request to the broker.
  const httpCredentials = { username: 'admin', password: passwordOf('admin') }
  const victim = await (await browser.newContext({ httpCredentials })).newPage()
  t.equal((await victim.goto(`${secured.url()}/api/topics`))?.status(), 200)
  const site = createServer((_, response) => response.end('another site'))
  await once(site.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => void site.close().closeAllConnections())
  await victim.goto(`http://127.0.0.1:${(site.address() as AddressInfo).port}`)
  const attempts = [
    `{ credentials: 'include' }`,
    `{ credentials: 'include', method: 'POST', mode: 'no-cors', body: '{"name":"forged"}' }`,
    `{ credentials: 'include', method: 'POST', headers: { 'content-type': 'application/json' }, body: '{"name":"forged"}' }`,
  ]
  for (const options of attempts) {
    const script = `fetch('${secured.url()}/api/topics', ${options}).then((response) => response.text(), () => '')`
    t.equal(await victim.evaluate(script), '')
  }
  t.notMatch((await admin('GET', '/api/topics')).text, 'forged')
})

t.test('no path leaves the folder of the console', async (t) => {
  const { request } = await startHttp(t)
  for (const path of [
    '/console/../../package.json',
    '/console/%2e%2e/%2e%2e/package.json',
    '/console/..%2f..%2fpackage.json',
  ]) {
    t.match(await request('GET', path), { status: /^40\d$/ }, path)
  }
})
