import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import t from 'tap'
import { nodeDownload } from '../../src/io/node-download.ts'

const paths: string[] = []
const server = createServer(({ url = '' }, response) => {
  paths.push(url)
  if (url === '/moved') response.writeHead(302, { location: '/target' }).end()
  else if (url === '/endless') response.write('{')
  else if (url === '/cut') response.write('{', () => response.destroy())
  else response.end('x'.repeat(url === '/large' ? 101 : 100))
})
await once(server.listen(0, '127.0.0.1'), 'listening')
t.teardown(() => void server.close())

function download(path: string, limits: { timeoutMs?: number; signal?: AbortSignal } = {}): Promise<string> {
  const url = new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}${path}`)
  return nodeDownload(url, {
    bytesMax: 100,
    timeoutMs: 60_000,
    signal: new AbortController().signal,
    ...limits,
  })
}

t.test('a download is bounded in size and time, and follows no redirect', async (t) => {
  t.equal((await download('/keys')).length, 100)
  await t.rejects(download('/large'), { name: 'Faulted', message: /larger than 100 bytes/ })
  await t.rejects(download('/endless', { timeoutMs: 50 }), { message: /no complete response within 50 ms/ })
  await t.rejects(download('/cut'), { name: 'Faulted' })
  await t.rejects(download('/moved'), { message: /the status is 302/ })
  t.notOk(paths.includes('/target'))
})

t.test('a download can be aborted', async (t) => {
  const aborter = new AbortController()
  const pending = download('/endless', { signal: aborter.signal })
  await once(server, 'request')
  aborter.abort()
  await t.rejects(pending, { name: 'Faulted', message: /aborted/ })
})
