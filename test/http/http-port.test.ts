/**
 * The HTTP port of a broker: when it listens, whom it serves, and what it answers to requests that are wrong.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import type { BrokerEvent } from '../../src/base/event.ts'
import { Settings } from '../../src/config/settings.ts'
import { type RunningBroker, type StartOptions, startBroker } from '../../src/main.ts'

async function start(
  t: Test,
  options: Partial<StartOptions> = {},
  settings: Readonly<Record<string, string>> = {},
): Promise<{ broker: RunningBroker; events: BrokerEvent[]; url: string }> {
  const dataDir = mkdtempSync(join(tmpdir(), 'lograft-http-'))
  const events: BrokerEvent[] = []
  const all = new Settings()
  for (const [name, value] of Object.entries(settings)) all.set(name, value, 'flag')
  const broker = await startBroker({
    nodeId: 1,
    dataDir,
    host: '127.0.0.1',
    port: 0,
    advertised: null,
    settings: all,
    onEvent: (event) => void events.push(event),
    http: { port: 0 },
    ...options,
  })
  t.teardown(async () => {
    await broker.stop()
    rmSync(dataDir, { recursive: true })
  })
  return { broker, events, url: broker.http ?? '' }
}

t.test('a broker names its HTTP port and is live and ready there', async (t) => {
  const { url } = await start(t)
  t.match(url, /^http:\/\/127\.0\.0\.1:\d+$/)
  for (const [path, status] of [
    ['/health/live', 'live'],
    ['/health/ready', 'ready'],
  ]) {
    const response = await fetch(url + path)
    t.equal(response.status, 200)
    t.strictSame(await response.json(), { status })
  }
})

t.test('an unknown path is answered with a problem document', async (t) => {
  const { url } = await start(t)
  const response = await fetch(`${url}/api/nothing`)
  t.equal(response.status, 404)
  t.match(response.headers.get('content-type'), 'application/problem+json')
  t.match(await response.json(), { status: 404, title: 'Not found', detail: /openapi\.json/ })
})

t.test('a port in use is an error, unless HTTP is optional', async (t) => {
  const { url } = await start(t)
  const port = Number(new URL(url).port)
  await t.rejects(start(t, { http: { port } }), { name: 'Faulted', message: /HTTP cannot listen on port/ })
  const { broker, events } = await start(t, { http: { port, isOptional: true } })
  t.equal(broker.http, null)
  t.match(
    events.filter(({ level }) => level === 'warn'),
    [{ event: 'http.unavailable' }],
  )
})

t.test('off loopback HTTP needs a token', async (t) => {
  await t.rejects(start(t, { host: '0.0.0.0' }), {
    code: 'INVALID_CONFIG',
    detail: /lograft\.http\.token\.file/,
  })

  const folder = mkdtempSync(join(tmpdir(), 'lograft-token-'))
  t.teardown(() => rmSync(folder, { recursive: true }))
  const file = join(folder, 'token')
  writeFileSync(file, 'open sesame\r\n')
  const { url } = await start(t, { host: '0.0.0.0' }, { 'lograft.http.token.file': file })
  const status = async (path: string, token?: string): Promise<number> => {
    const headers = token === undefined ? {} : { authorization: `Bearer ${token}` }
    return (await fetch(url + path, { headers })).status
  }
  t.equal(await status('/api/openapi.json'), 401)
  t.equal(await status('/api/openapi.json', 'wrong'), 401)
  t.equal(await status('/api/openapi.json', 'open sesame'), 200)
  t.equal(await status('/health/live'), 200, 'probes need no token')
})

t.test('a shutdown ends a live tail with a problem event', async (t) => {
  const { broker, url } = await start(t)
  const headers = { 'content-type': 'application/json' }
  await fetch(`${url}/api/topics`, { method: 'POST', headers, body: '{"name":"orders"}' })
  const tail = await fetch(`${url}/api/topics/orders/records`, { headers: { accept: 'text/event-stream' } })
  const [text] = await Promise.all([tail.text(), broker.stop()])
  const [, data = ''] = /^event: problem\ndata: (.*)$/m.exec(text) ?? []
  t.match(JSON.parse(data), { status: 503, detail: /shutting down/ })
})
