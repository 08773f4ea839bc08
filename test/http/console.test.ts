/** The files of the console. test/console has its pages. */
import t from 'tap'
import { startHttp } from './fixture.ts'

t.test('no path leaves the directory of the console', async (t) => {
  const { request } = await startHttp(t)
  for (const path of [
    '/console/../../package.json',
    '/console/%2e%2e/%2e%2e/package.json',
    '/console/..%2f..%2fpackage.json',
  ]) {
    t.match(await request('GET', path), { status: /^40\d$/ }, path)
  }
})

t.test('/console without the trailing slash leads to the console', async (t) => {
  const { request } = await startHttp(t)
  t.match(await request('GET', '/console'), { status: 200, body: /<html/ })
})

t.test('each file has its media type, and is sent again only if it has changed', async (t) => {
  const { url } = await startHttp(t)
  const font = /[\w-]+\.woff2/.exec(await (await fetch(`${url}/console/style.css`)).text())?.[0]
  const types = {
    '': 'text/html',
    'app.js': 'text/javascript',
    'style.css': 'text/css',
    [`${font}`]: 'font/woff2',
  }
  for (const [name, type] of Object.entries(types)) {
    const get = async (etag: string) => {
      const response = await fetch(`${url}/console/${name}`, { headers: { 'if-none-match': etag } })
      return {
        status: response.status,
        headers: response.headers,
        size: (await response.arrayBuffer()).byteLength,
      }
    }
    const { status, headers, size } = await get('"of an earlier release"')
    t.ok(status === 200 && size > 0, name)
    t.match(headers.get('content-type'), type)
    t.match(headers.get('content-security-policy'), "default-src 'none'")
    t.match(await get(headers.get('etag') ?? ''), { status: 304, size: 0 })
  }
  t.equal((await fetch(`${url}/console/missing.js`)).status, 404)
})
