// @slow
/**
 * The HTTP port of a broker: when it listens, whom it serves, and what it answers to requests that are wrong.
 */

import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import type { BrokerEvent } from '../../src/base/event.ts'
import { Settings } from '../../src/config/settings.ts'
import { NodeClock } from '../../src/io/node-clock.ts'
import { nodeWorld } from '../../src/io/node-world.ts'
import { type RunningBroker, type StartOptions, startBroker } from '../../src/main.ts'
import { newDirectory } from '../support/directory.ts'
import { whole } from '../support/whole.ts'
import { send } from './send.ts'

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

const open = (url: string): Socket => connect(Number(new URL(url).port), '127.0.0.1').on('error', () => {})

/** Resolves with the first bytes of the response, or with 'closed'. */
function get(socket: Socket, path = '/api/session'): Promise<string> {
  socket.write(`GET ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`)
  return new Promise((resolve) => {
    if (socket.closed) resolve('closed')
    socket.once('data', (bytes) => resolve(String(bytes))).once('close', () => resolve('closed'))
  })
}

/** `pass` moves the broker's monotonic clock forward. */
async function startWithClock(t: Test, settings: Readonly<Record<string, string>>) {
  let passedMs = 0
  const clock = Object.assign(new NodeClock(), { monotonic: () => performance.now() + passedMs })
  const { url } = await start(t, { world: { ...nodeWorld(), clock } }, settings)
  return { url, pass: (ms: number) => (passedMs += ms) }
}

t.test("an idle connection outlasts a load balancer's", async (t) => {
  const configured = await start(t, {}, { 'lograft.http.idle.timeout.ms': '620000' })
  t.match(await get(open(configured.url), '/health/live'), 'Keep-Alive: timeout=620')
  t.match(await get(open((await start(t)).url), '/health/live'), 'Keep-Alive: timeout=72')
})

for (const [limit, count, settings] of [
  ['an address', 3, { 'max.connections.per.ip': '3' }],
  ['the listener', 3, { 'listener.name.http.max.connections': '3' }],
  ['the port', 1000, {}],
] as const) {
  t.test(`at the limit of ${limit}, a new connection replaces the one that is idle longest`, async (t) => {
    const { url, pass } = await startWithClock(t, settings)
    const [busy, reused, abandoned] = [open(url), open(url), open(url)]
    for (const socket of [busy, reused, abandoned, reused]) await get(socket)
    const headers =
      'Host: localhost\r\nContent-Type: application/json\r\nContent-Length: 2\r\nExpect: 100-continue'
    busy.write(`POST /api/topics HTTP/1.1\r\n${headers}\r\n\r\n`)
    await once(busy, 'data')
    for (let i = 3; i < count; i++) await get(open(url))
    pass(5000)
    t.match(await get(open(url)), '200 OK')
    t.equal(await get(abandoned), 'closed')
    t.match(await get(reused), '200 OK')
    t.notOk(busy.closed, 'a request in progress keeps its connection')
    busy.destroy()
  })
}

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
    whole([{ event: 'http.unavailable' }]),
  )
})

t.test('off loopback, only the probes are served until HTTP access is configured', async (t) => {
  const { url, events } = await start(t, { host: '0.0.0.0' })
  const howToOpen = /lograft\.http\.token\.file.*lograft\.http\.allow\.anonymous/
  t.match(
    events.find(({ event }) => event === 'http.restricted'),
    { level: 'warn', message: howToOpen },
  )
  t.equal((await send(url, 'GET', '/health/ready', { headers: { host: '10.1.2.3:8081' } })).status, 200)
  for (const path of ['/api/topics', '/metrics', '/console/', '/'])
    t.match(await send(url, 'GET', path), { status: 403, body: { detail: howToOpen } }, path)
  t.match(await send(url, 'GET', '/subjects'), {
    status: 403,
    body: { error_code: 40301, message: howToOpen },
  })

  const byDefault = await start(t, { host: '0.0.0.0', http: { port: 0, isOptional: true } })
  t.equal(byDefault.broker.http, null, 'a port that nobody has asked for is not opened')
  t.match(
    byDefault.events.find(({ event }) => event === 'http.unavailable'),
    { message: howToOpen },
  )
})

t.test('without authentication, only loopback and configured host names are served', async (t) => {
  const advertised = { host: 'kafka.test', port: 9092 }
  const { url } = await start(
    t,
    { advertised },
    { 'lograft.http.allowed.hosts': 'Proxy.test, alias.test:80' },
  )
  const statusAs = async (host: string) =>
    (await send(url, 'GET', '/api/topics', { headers: { host } })).status
  for (const host of [
    'localhost',
    'LOCALHOST.:1',
    '127.0.0.2:8081',
    '[::1]:8081',
    'kafka.test',
    'proxy.test:443',
    'alias.test',
  ])
    t.equal(await statusAs(host), 200, host)
  for (const host of [
    'other.test',
    'localhost.other.test',
    '127.0.0.1.other.test',
    'other.test@localhost',
    'localhost/x',
    '10.1.2.3',
    'a.proxy.test',
  ])
    t.equal(await statusAs(host), 403, host)
  await t.rejects(start(t, {}, { 'lograft.http.allowed.hosts': 'http://proxy.test' }), {
    code: 'INVALID_CONFIG',
    detail: /must list host names/,
  })
})

t.test(
  'anonymous access off loopback is served with a warning, under any name if so configured',
  async (t) => {
    const settings = { 'lograft.http.allow.anonymous': 'true', 'lograft.http.allowed.hosts': '*' }
    const { url, events } = await start(t, { host: '0.0.0.0' }, settings)
    t.match(
      events.find(({ event }) => event === 'http.insecure'),
      { message: /without credentials/ },
    )
    const headers = { host: 'other.test', authorization: 'Basic dW51c2VkOnVudXNlZA==' }
    t.equal((await send(url, 'GET', '/subjects', { headers })).status, 200, 'credentials are ignored')
  },
)

t.test('a token file opens HTTP off loopback', async (t) => {
  const directory = newDirectory(t)
  const file = join(directory, 'token')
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
  const headers = { host: 'other.test', authorization: 'Bearer open sesame' }
  t.match(await send(url, 'GET', '/api/session', { headers }), { body: { principal: 'User:http-token' } })
})

t.test('large bodies, their errors and reads pass through the worker thread', async (t) => {
  const { url } = await start(t)
  const path = `${url}/api/topics/orders/records`
  const post = (body: unknown) =>
    fetch(path, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(body),
    })
  const large = Array.from({ length: 3 }, (_, n) => ({ value: `${n}`.repeat(600_000) }))
  t.match(await (await post([...large, { vlaue: '' }])).json(), { status: 400, record: 4, field: 'vlaue' })
  t.equal((await post(large)).status, 200)
  const stored = (await (await fetch(path)).json()) as typeof large
  t.ok(stored.length === 3 && stored.every(({ value }, at) => value === large[at]?.value))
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
