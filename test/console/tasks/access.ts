/** The console of a secured broker. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { Test } from 'tap'
import { onTopic } from '../../../src/protocol/acl.ts'
import { jwtOf, passwordOf, SecuredBrokers } from '../../http/access/secured.ts'
import { phone } from '../browser.ts'
import { markup, openTab, type TaskContext } from './context.ts'

export function accessTasks(t: Test, context: TaskContext): void {
  t.test('signing in and out, few rights, an expired token, and a page of another site', async (t) => {
    const secured = await SecuredBrokers.start(t)
    const admin = secured.as('admin')
    for (const name of ['orders', 'payroll']) await admin('POST', '/api/topics', { name })
    await admin('POST', '/api/topics/orders/records', { value: 'readable' })
    await secured.allow('alice', [onTopic('Read', 'orders')])
    const tab = await openTab(t, { ...context, url: secured.url() }, { viewport: phone })
    const { page } = tab
    const signIn = async (fields: Record<string, string>): Promise<void> => {
      await tab.fill(fields)
      await tab.button('Sign in').click()
    }

    const loaded = await page.goto(`${secured.url()}/console/#/topics/orders`)
    t.match(loaded?.headers()['content-security-policy'], /^default-src 'none'; script-src 'self';/)
    await signIn({ User: 'alice', Password: 'wrong' })
    await page.waitForSelector('.sign-in [role=alert]')
    await signIn({ Password: passwordOf('alice') })
    await tab.rows('Records', 'readable')
    await page.reload()
    t.equal(await page.textContent('.account span'), 'alice')
    const stored = String(await page.evaluate('Object.values(sessionStorage).join()'))
    t.match(stored, /^lograft-session-[\w-]+$/, 'the browser has no password')
    t.strictSame(await page.context().cookies(), [])

    await tab.denies(tab.button('Produce'), "Write on topic 'orders'")
    const views = {
      'topics/orders?tab=configs': "needs DescribeConfigs on topic 'orders'",
      'topics/orders?tab=partitions': 'Broker 1: leader',
      'topics/orders?tab=retention': "needs DescribeConfigs on topic 'orders'",
      'topics/orders?tab=consumers': 'No group reads this topic',
      'topics/payroll': "needs Describe on topic 'payroll'",
      cluster: 'needs Describe on the cluster',
      groups: 'No groups that you may see',
      'groups/billing': "needs Describe on group 'billing'",
      schemas: 'No schemas that you may see',
      'schemas/payroll-value': 'You do not have access',
      overview: 'needs Describe on the cluster',
    }
    for (const [address, text] of Object.entries(views)) {
      await tab.go(address)
      await tab.sees(text)
    }
    await tab.rows('Busiest topics', 'orders')
    await tab.link('Topics').click()
    t.equal((await tab.rows('Topics', 'orders')).length, 1)

    await tab.button('Sign out').click()
    await page.waitForSelector('.sign-in form')
    t.equal((await secured.with({ authorization: `Bearer ${stored}` })('GET', '/api/session')).status, 401)

    const { clock } = secured.brokers
    await tab.button('Use a token').click()
    await signIn({ Token: ` ${jwtOf(markup, clock.now() + 300_000)} ` })
    t.equal(await page.textContent('.account span'), markup)
    t.notOk(await tab.isTooWide())
    clock.set(clock.now() + 600_000)
    await tab.go('groups')
    await tab.sees('session has ended')

    // This browser remembers the super user's password, and sends it with every request to the broker.
    const httpCredentials = { username: 'admin', password: passwordOf('admin') }
    const victim = await context.browser.newPage({ httpCredentials })
    t.teardown(() => victim.close())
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
}
