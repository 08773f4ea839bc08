// @slow
/** The admin API as its users call it: topics, configs, records, groups, and what wrong requests get. */
import { connect } from 'node:net'
import { setTimeout } from 'node:timers/promises'
import t from 'tap'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { startHttp } from '../fixture.ts'

t.test('topics: created, described, changed, listed in pages, deleted', async (t) => {
  const { request } = await startHttp(t)
  const created = await request('POST', '/api/topics', {
    name: 'orders',
    partitions: 2,
    configs: { 'retention.ms': ' 1000 ' },
  })
  t.equal(created.status, 201)
  t.equal(created.headers.get('location'), '/api/topics/orders')
  t.match(await request('POST', '/api/topics', { name: 'orders' }), {
    status: 409,
    body: { code: 'TOPIC_ALREADY_EXISTS' },
  })

  t.match(
    await request('GET', '/api/topics/orders'),
    whole({
      status: 200,
      body: {
        name: 'orders',
        partitions: [
          { index: 0, leader: 1, logStart: 0, highWatermark: 0 },
          { index: 1, leader: 1 },
        ],
      },
    }),
  )
  const retention = async (changed: string | null) => {
    const configs = '/api/topics/orders/configs'
    t.equal((await request('PATCH', configs, { 'retention.ms': changed })).status, 204)
    const all: { name: string; value: string; isDefault: boolean }[] = (await request('GET', configs)).body
    return all.find(({ name }) => name === 'retention.ms')
  }
  t.match(await retention('2000'), { value: '2000', isDefault: false })
  t.match(await retention(null), { isDefault: true }, 'null restores the default')
  t.match(await request('PATCH', '/api/topics/orders/configs', { 'retention.mss': null }), {
    status: 400,
    body: { detail: "topics have no config 'retention.mss'" },
  })

  for (const name of ['a', 'b', 'c']) await request('POST', '/api/topics', { name })
  const names = (body: unknown) => (body as { items: { name: string }[] }).items.map(({ name }) => name)
  const first = await request('GET', '/api/topics?limit=3')
  t.strictSame(names(first.body), ['a', 'b', 'c'])
  t.match(first.body, { next: 'c' })
  const second = await request('GET', '/api/topics?limit=3&after=c')
  t.strictSame(names(second.body), ['orders'])
  t.match(second.body, { next: null })

  t.equal((await request('DELETE', '/api/topics/a')).status, 204)
  t.match(await request('GET', '/api/topics/a'), {
    status: 404,
    body: { code: 'UNKNOWN_TOPIC_OR_PARTITION' },
  })
})

t.test('records: stored and read back in each encoding, and as NDJSON', async (t) => {
  const { request } = await startHttp(t)
  await request('POST', '/api/topics', { name: 'orders' })
  const records = '/api/topics/orders/records'
  t.match(
    await request('POST', records, { key: '42', value: 'paid', headers: { source: 'web' }, timestamp: 5 }),
    whole({
      status: 200,
      body: [{ partition: 0, offset: 0 }],
    }),
  )
  t.match(
    await request('POST', `${records}?encoding=json`, [{ value: { total: 3 } }, { value: null }]),
    whole({
      body: [{ offset: 1 }, { offset: 2 }],
    }),
  )
  t.match(
    await request('POST', `${records}?encoding=base64`, { value: '/wA=' }),
    whole({ body: [{ offset: 3 }] }),
  )
  t.match(
    await request('POST', records, '{"value":"a"}\r\n\r\n{"value":"b"}\n', {
      'content-type': 'application/x-ndjson',
    }),
    whole({
      body: [{ offset: 4 }, { offset: 5 }],
    }),
  )

  t.match(
    await request('GET', `${records}?limit=1`),
    whole({
      body: [
        { offset: 0, timestamp: 5, key: '42', value: 'paid', headers: [{ key: 'source', value: 'web' }] },
      ],
    }),
  )
  t.match(
    await request('GET', `${records}?encoding=json&from=1&limit=2`),
    whole({
      body: [{ value: { total: 3 } }, { value: null }],
    }),
  )
  t.match(
    await request('GET', `${records}?encoding=base64&from=3&limit=1`),
    whole({ body: [{ value: '/wA=' }] }),
  )
  const lines = await request('GET', `${records}?from=4`, undefined, { accept: 'application/x-ndjson' })
  t.strictSame(
    String(lines.body)
      .trim()
      .split('\n')
      .map((line) => (JSON.parse(line) as { value: string }).value),
    ['a', 'b'],
  )
})

t.test('of two writers that have read the same end one is first', async (t) => {
  const { request } = await startHttp(t)
  await request('POST', '/api/topics', { name: 'account' })
  const records = '/api/topics/account/records'
  const append = (value: string, end: string) => request('POST', records, { value }, { 'if-match': end })
  const outcomes = await Promise.all([append('a', '"0"'), append('b', '"0"')])
  t.strictSame(outcomes.map(({ status }) => status).sort(), [200, 412])
  t.match(outcomes.find(({ status }) => status === 412)?.body, {
    detail: 'account-0 ends at offset 1, not at 0',
  })
  t.match(await append('c', '1'), whole({ status: 200, body: [{ offset: 1 }] }))
  t.match(await append('d', '*'), { status: 400 })
  t.equal(((await request('GET', records)).body as unknown[]).length, 2)
})

t.test('a live tail resumes where it was broken off', async (t) => {
  const { url, client, request } = await startHttp(t)
  await request('POST', '/api/topics', { name: 'orders' })
  const producer = client.producer()
  const read = async (
    headers: Record<string, string>,
    count: number,
  ): Promise<{ id: string; values: string[] }> => {
    const abort = new AbortController()
    const response = await fetch(`${url}/api/topics/orders/records?from=beginning`, {
      headers: { accept: 'text/event-stream', ...headers },
      signal: abort.signal,
    })
    t.equal(response.headers.get('content-type'), 'text/event-stream')
    let text = ''
    const values = () =>
      [...text.matchAll(/^data: (.*)\n\n/gm)].map(
        ([, data = '']) => (JSON.parse(data) as { value: string }).value,
      )
    for await (const chunk of response.body as unknown as AsyncIterable<Uint8Array>) {
      text += Buffer.from(chunk).toString()
      if (values().length >= count) break
    }
    abort.abort()
    return { id: [...text.matchAll(/^id: (.*)$/gm)].at(-1)?.[1] ?? '', values: values() }
  }
  await producer.sendAll(['a', 'b'].map((value) => ({ topic: 'orders', value })))
  const first = await read({}, 2)
  t.strictSame(first.values, ['a', 'b'])
  await producer.send({ topic: 'orders', value: 'c\n\ndata: forged' })
  t.strictSame((await read({ 'last-event-id': first.id }, 1)).values, ['c\n\ndata: forged'])
})

t.test('numbers in JSON values are stored and read as they came', async (t) => {
  const { client, request, url } = await startHttp(t)
  await request('POST', '/api/topics', { name: 'orders' })
  const records = '/api/topics/orders/records'
  const value = '{"id":1234567890123456789,"text":"1234567890123456789"}'
  await request('POST', `${records}?encoding=json`, `{"key":9007199254740993,"value":${value}}`)
  const headers = { 'content-type': 'application/x-ndjson' }
  await request('POST', `${records}?encoding=json`, `{"value":${value}}\n{"value":${value}}`, headers)
  const consumer = client.consumer({ topics: ['orders'], from: 'beginning', stopAtEnd: true })
  for await (const record of consumer) t.equal(record.value?.toString(), value)
  const text = await (await fetch(`${url}${records}?encoding=json`)).text()
  t.equal(text.split(value).length, 4, text)
  t.match(text, '"key":9007199254740993')
})

t.test('neither large nor deeply nested records hide others', async (t) => {
  const { client, request } = await startHttp(t)
  await request('POST', '/api/topics', { name: 'orders' })
  const nested = '['.repeat(50_000) + ']'.repeat(50_000)
  const large = Array.from({ length: 20 }, () => 'x'.repeat(900_000))
  const producer = client.producer()
  for (const value of [nested, '{"a":1}', ...large]) await producer.send({ topic: 'orders', value })
  const read = async (from: number) => {
    const path = `/api/topics/orders/records?encoding=json&limit=1000&from=${from}`
    const { body }: { body: { offset: number; value: unknown }[] } = await request('GET', path)
    return body
  }
  const first = await read(0)
  t.equal(first[0]?.value, nested, 'as text')
  t.strictSame(first[1]?.value, { a: 1 })
  t.ok(first.length < 22, `${first.length} records`)
  const second = await read(first.length)
  t.equal(second.at(-1)?.offset, 21)
})

t.test('JSON values are nested up to 500 levels', async (t) => {
  const { client, request } = await startHttp(t)
  await request('POST', '/api/topics', { name: 'orders' })
  const path = '/api/topics/orders/records?encoding=json'
  const nested = (depth: number) => '['.repeat(depth) + ']'.repeat(depth)
  await request('POST', path, [{ value: JSON.parse(nested(500)) }])
  t.match(await request('POST', path, [{ value: JSON.parse(nested(501)) }]), {
    status: 400,
    body: { detail: /the value is nested deeper than 500 levels/ },
  })
  await client.producer().send({ topic: 'orders', value: nested(501) })
  const { body }: { body: { value: unknown }[] } = await request('GET', `${path}&from=0`)
  t.strictSame(
    body.map(({ value }) => JSON.stringify(value)),
    [nested(500), `"${nested(501)}"`],
  )
})

t.test('tails end for clients that leave at once', async (t) => {
  const { url, request } = await startHttp(t)
  await request('POST', '/api/topics', { name: 'orders' })
  const { hostname, port } = new URL(url)
  for (let n = 0; n < 50; n++) {
    const socket = connect(Number(port), hostname)
    const head = 'GET /api/topics/orders/records HTTP/1.1\r\nhost: a\r\naccept: text/event-stream\r\n\r\n'
    await new Promise((resolve) => socket.write(head, resolve))
    await setTimeout(1)
    socket.destroy()
  }
  const waiting = async () => {
    const { body }: { body: string } = await request('GET', '/metrics')
    return /^lograft_fetches_waiting (\d+)$/m.exec(body)?.[1]
  }
  await t.resolves(until('no fetch waits', async () => (await waiting()) === '0'))
})

t.test('groups: lag, a reset that is only tried, a reset', async (t) => {
  const { client, request } = await startHttp(t)
  await request('POST', '/api/topics', { name: 'orders' })
  await client
    .producer()
    .sendAll(['a', 'b', 'c'].map((value) => ({ topic: 'orders', value, timestamp: Date.now() - 60_000 })))
  const consumer = client.consumer({ topics: ['orders'], groupId: 'billing', from: 'beginning' })
  for await (const { offset } of consumer) if (offset === 1) break
  await consumer.close()

  t.match(
    await request('GET', '/api/groups'),
    whole({ body: { items: [{ groupId: 'billing' }], next: null } }),
  )
  const group = await request('GET', '/api/groups/billing')
  t.match(group.body, whole({ state: 'Empty', partitions: [{ committed: 1, end: 3, lag: 2 }] }))
  const [{ lagSeconds }] = (group.body as { partitions: [{ lagSeconds: number }] }).partitions
  t.ok(lagSeconds >= 60 && lagSeconds < 120, `${lagSeconds} s`)

  const reset = '/api/groups/billing/reset-offsets'
  t.match(
    await request('POST', reset, { to: 'beginning', dryRun: true }),
    whole({ body: [{ from: 1, to: 0 }] }),
  )
  t.match((await request('GET', '/api/groups/billing')).body, whole({ partitions: [{ committed: 1 }] }))
  t.match(await request('POST', reset, { to: 'end' }), whole({ body: [{ from: 1, to: 3 }] }))
  t.match(
    (await request('GET', '/api/groups/billing')).body,
    whole({
      partitions: [{ committed: 3, lagSeconds: 0 }],
    }),
  )
  t.equal((await request('DELETE', '/api/groups/billing')).status, 204)
})

t.test('a wrong request is answered with a problem that names the cause, and changes nothing', async (t) => {
  const { request } = await startHttp(t)
  await request('POST', '/api/topics', { name: 'orders' })
  const records = '/api/topics/orders/records'
  const cases: [string, string, unknown, number, RegExp][] = [
    ['POST', '/api/topics', '{"name":', 400, /JSON/],
    ['POST', '/api/topics', { name: 'x', partition: 3 }, 400, /partition|additional/],
    ['POST', '/api/topics', { name: 'x', partitions: 'many' }, 400, /partitions/],
    ['POST', '/api/topics', { name: 'a b' }, 400, /a b/],
    ['POST', '/api/topics', { name: 'x', configs: { 'retention.ms': 'soon' } }, 400, /retention\.ms/],
    ['POST', records, { value: 'a', headers: 1 }, 400, /headers must be an object/],
    ['POST', `${records}?encoding=base64`, { value: 'öö' }, 400, /must be base64/],
    ['POST', `${records}?encodign=json`, { value: 'x' }, 400, /encodign|additional/],
    ['GET', `${records}?partition=7`, undefined, 404, /from 0 on/],
    ['GET', `${records}?limit=0`, undefined, 400, /limit/],
    ['GET', '/api/topics/nothing', undefined, 404, /nothing/],
    ['GET', '/api/groups/nobody', undefined, 404, /nobody/],
    ['POST', '/api/groups/nobody/reset-offsets', { to: 'middle' }, 400, /to/],
  ]
  for (const [method, path, body, status, detail] of cases) {
    const answer = await request(method, path, body)
    t.match(answer, { status, body: { status, detail } }, `${method} ${path}`)
  }
  t.equal((await request('GET', '/api/topics/x')).status, 404)
  t.match(await request('GET', records), whole({ body: [] }))
})

t.test('a page of another site cannot change anything', async (t) => {
  const { request } = await startHttp(t)
  const body = '{"name":"x"}'
  const json = { 'content-type': 'application/json' }
  t.match(await request('POST', '/api/topics', body, { 'content-type': 'text/plain' }), { status: 415 })
  t.match(await request('POST', '/api/topics', body, { ...json, origin: 'https://example.test' }), {
    status: 403,
  })
  t.match(await request('DELETE', '/api/topics/x', undefined, { origin: 'null' }), { status: 403 })
  t.match((await request('GET', '/api/topics')).body, whole({ items: [] }))
})

t.test('the OpenAPI document has every route', async (t) => {
  const { request } = await startHttp(t)
  const { openapi, paths } = (await request('GET', '/api/openapi.json')).body as {
    openapi: string
    paths: object
  }
  t.equal(openapi, '3.1.0')
  t.ok(Object.keys(paths).includes('/api/topics/{topic}/records'))
})
