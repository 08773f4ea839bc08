// @slow
/** Three brokers whose advertised addresses lead nowhere, as behind a port mapping. */
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import t from 'tap'
import { RealTimeCluster } from '../support/real-time-cluster.ts'
import { whole } from '../support/whole.ts'

const ids = [1, 2, 3]
const brokers = new RealTimeCluster({ settings: { 'lograft.election.timeout.ms': 1500 } })
let dialed = 0
await Promise.all(
  ids.map(async (id) => {
    const decoy = createServer((socket) => {
      dialed++
      socket.destroy()
    })
    await once(decoy.listen(0, '127.0.0.1').unref(), 'listening')
    const advertised = { host: '127.0.0.1', port: (decoy.address() as AddressInfo).port }
    await brokers.start(id, { advertised, http: { port: 0 } })
  }),
)
t.teardown(() => brokers.stop())

const urlOf = (id: number, path: string) => `${brokers.running.get(id)?.http}${path}`

async function request<Body>(id: number, path: string, body?: unknown, headers = {}): Promise<Body> {
  const post = {
    method: 'POST',
    headers: { 'content-type': 'application/json', ...headers },
    body: JSON.stringify(body),
  }
  const response = await fetch(urlOf(id, path), body === undefined ? {} : post)
  if (!response.ok) throw new Error(`${path} at broker ${id}: ${response.status} ${await response.text()}`)
  return (await response.json()) as Body
}

/** Creates a topic with one partition, and returns its leader and a different broker. */
async function createTopic(name: string, configs = {}): Promise<{ leader: number; other: number }> {
  await request(1, '/api/topics', { name, replicationFactor: 3, configs })
  const { partitions } = await request<{ partitions: { leader: number }[] }>(1, `/api/topics/${name}`)
  const leader = partitions[0]?.leader ?? -1
  return { leader, other: (leader % ids.length) + 1 }
}

t.test('every broker produces, appends conditionally and reads, wherever the leader is', async (t) => {
  await createTopic('orders')
  for (const id of ids) {
    await request(id, '/api/topics/orders/records', { value: `plain ${id}` })
    await request(id, '/api/topics/orders/records', { value: `if ${id}` }, { 'if-match': `"${2 * id - 1}"` })
  }
  const expected = ids.flatMap((id) => [{ value: `plain ${id}` }, { value: `if ${id}` }])
  for (const id of ids) t.match(await request(id, '/api/topics/orders/records'), whole(expected))
  t.match(await request(2, '/api/groups'), whole({ items: [] }))
  t.equal(dialed, 0)
})

t.test('every broker serves the registry, and validates records against it', async (t) => {
  const { other } = await createTopic('checked', { 'lograft.value.schema.validation': 'true' })
  for (const id of ids) {
    const schema = JSON.stringify({ type: 'fixed', name: 'Id', size: id })
    t.hasStrict(await request(id, `/subjects/s${id}/versions`, { schema }), { id, version: 1 })
  }
  await request(other, '/subjects/checked-value/versions', { schema: '"null"' })
  t.match(
    await request(other, '/api/topics/checked/records', { value: '\0\0\0\0\x04' }),
    whole([{ offset: 0 }]),
  )
  await t.rejects(
    request(other, '/api/topics/checked/records', { value: '\0\0\0\0\x01' }),
    /400.*not registered/,
  )
  t.equal(dialed, 0)
})

t.test('megabytes of records are intact after they were forwarded both ways', async (t) => {
  const { other } = await createTopic('large')
  const values = ['a', 'b', 'c', 'd'].map((letter) => letter.repeat(900_000))
  await request(
    other,
    '/api/topics/large/records',
    values.map((value) => ({ value })),
  )
  const stored = await request<{ value: string }[]>(other, '/api/topics/large/records')
  t.strictSame(
    stored.map(({ value }, at) => value === values[at]),
    [true, true, true, true],
  )
})

t.test(
  "a tail's fetch waits at the leader without delaying other requests, and ends with the tail",
  async (t) => {
    const { leader, other } = await createTopic('tailed')
    const parked = () => brokers.running.get(leader)?.figures().fetchesParked
    const abort = new AbortController()
    const headers = { accept: 'text/event-stream' }
    const { body } = await fetch(urlOf(other, '/api/topics/tailed/records'), {
      headers,
      signal: abort.signal,
    })
    await brokers.until(() => parked() === 1)
    await request(other, '/api/topics/tailed/records', { value: 'live' })
    const reader = body?.pipeThrough(new TextDecoderStream()).getReader()
    let text = ''
    while (!text.includes('data:')) text += (await reader?.read())?.value
    t.match(text, /"value":"live"/)
    abort.abort()
    await brokers.until(() => parked() === 0)
  },
)

t.test('forwarded requests find the next leader when a broker stops', async (t) => {
  const { leader, other } = await createTopic('moving')
  await request(other, '/api/topics/moving/records', { value: 'before' }, { 'if-match': '"0"' })
  await brokers.stop(leader)
  await request(other, '/api/topics/moving/records', { value: 'after' }, { 'if-match': '"1"' })
  t.match(
    await request(other, '/api/topics/moving/records'),
    whole([{ value: 'before' }, { value: 'after' }]),
  )
  t.equal(dialed, 0)
  t.strictSame(
    brokers.events.filter(({ level, event }) => level === 'error' || event === 'peer.frame'),
    [],
  )
})
