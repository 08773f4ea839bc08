// @slow
import { EventEmitter, once } from 'node:events'
import { request } from 'node:http'
import t from 'tap'
import type { BrokerEvent } from '../../src/testkit/embedded/embedded.ts'
import { whole } from '../support/whole.ts'
import { clientFor, clusterFor } from '../testkit/embedded/fixture.ts'
import { basic, send } from './send.ts'

function requestLog() {
  const [emitter, lines] = [new EventEmitter(), [] as BrokerEvent[]]
  return {
    onEvent: (event: BrokerEvent): void => {
      if (event.event !== 'http.request') return
      lines.push(event)
      emitter.emit('line')
    },
    atLeast: async (count: number): Promise<BrokerEvent[]> => {
      // The timer also keeps the process alive, which an embedded cluster does not.
      const timer = setTimeout(() => emitter.emit('error', new Error(JSON.stringify(lines))), 20_000)
      while (lines.length < count) await once(emitter, 'line')
      clearTimeout(timer)
      return lines
    },
  }
}

t.test('each request is logged once, with its caller and without its secrets', async (t) => {
  const { onEvent, atLeast } = requestLog()
  const settings = { 'lograft.http.request.log': true }
  const cluster = await clusterFor(t, {
    http: true,
    settings,
    security: { users: { ada: 'secret' } },
    onEvent,
  })
  const url = cluster.brokers[0]?.http ?? ''
  const headers = { ...basic('ada', 'secret'), cookie: 'other=secret' }
  await send(url, 'GET', '/health/live')
  await send(url, 'GET', '/subjects?subjectPrefix=secret', { headers })
  await send(url, 'POST', '/api/topics', { headers, body: { secret: 'secret' } })
  await send(url, 'GET', `/%zz${'x'.repeat(2000)}?token=secret`)
  const absolute = request(url, { agent: false, path: `${url.replace('//', '//ada:secret@')}/api/topics` })
  await once(absolute.end(), 'close')
  const unfinished = request(`${url}/api/topics`, {
    method: 'POST',
    headers: { ...headers, 'content-type': 'application/json', expect: '100-continue' },
  })
  await once(unfinished, 'continue')
  await once(unfinished.destroy(), 'error')
  const lines = await atLeast(5)
  t.match(
    lines,
    whole([
      {
        req: { method: 'GET', url: /^\/subjects$/, remoteAddress: '127.0.0.1' },
        res: { statusCode: 200 },
        principal: 'User:ada',
        responseTime: Number,
        aborted: false,
      },
      { req: { method: 'POST' }, res: { statusCode: 400 } },
      { req: { url: /^.{1024}$/ }, res: { statusCode: 400 } },
      { req: { url: /^\/api\/topics$/ }, res: { statusCode: 401 }, principal: null },
      { aborted: true },
    ]),
  )
  t.notMatch(JSON.stringify(lines), /secret|Basic/)
})

t.test('the log is off by default, and needs no restart', async (t) => {
  const { onEvent, atLeast } = requestLog()
  const cluster = await clusterFor(t, { http: true, onEvent })
  const url = cluster.brokers[0]?.http ?? ''
  await send(url, 'GET', '/subjects')
  await clientFor(t, cluster)
    .admin()
    .alterConfigs({ type: 'broker', name: '1' }, { 'lograft.http.request.log': 'true' })
  await send(url, 'GET', '/api/topics')
  t.match(await atLeast(1), whole([{ req: { url: '/api/topics' } }]))
})

t.test('the password of a URL that was mistaken for a path is not logged', async (t) => {
  const { onEvent, atLeast } = requestLog()
  const cluster = await clusterFor(t, { http: true, settings: { 'lograft.http.request.log': true }, onEvent })
  for (const path of ['//ada:secret@host/api', '/http://ada:se@cret@host/api', '//subjects/ada@host'])
    await once(request(cluster.brokers[0]?.http ?? '', { agent: false, path }).end(), 'close')
  t.match(
    await atLeast(3),
    whole([
      { req: { url: '//host/api' } },
      { req: { url: '/http://host/api' } },
      { req: { url: '//subjects/ada@host' } },
    ]),
  )
})
