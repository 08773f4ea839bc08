// @integration waits for real timeouts
/** HTTP and the registry on a broker that has lost other brokers. */
import t, { type Test } from 'tap'
import { Brokers } from '../broker/brokers.ts'

const ids = [1, 2, 3]

/** Registers schema 1 through `other`, a broker that does not lead `_schemas`. */
async function start(t: Test) {
  const brokers = new Brokers({
    settings: { 'lograft.election.timeout.ms': 1000, 'controlled.shutdown.timeout.ms': 2000 },
  })
  t.teardown(() => brokers.stop())
  await Promise.all(ids.map((id) => brokers.start(id, { http: { port: 0 } })))
  const urls = new Map(ids.map((id) => [id, brokers.running.get(id)?.http]))
  const request = async (id: number, path: string, body?: unknown) => {
    const post = { method: 'POST', headers: { 'content-type': 'application/json' } }
    const response = await fetch(`${urls.get(id)}${path}`, {
      ...(body === undefined ? {} : { ...post, body: JSON.stringify(body) }),
      signal: AbortSignal.timeout(15_000),
    })
    return { status: response.status, body: (await response.json()) as Record<string, unknown> }
  }
  const register = (id: number, type: string) =>
    request(id, `/subjects/${type}/versions`, { schema: `"${type}"` })
  await brokers.until(async () => (await register(1, 'int')).status === 200)
  const { body } = await request(1, '/api/topics/_schemas')
  const leader = (body.partitions as { leader: number }[])[0]?.leader ?? -1
  const other = (leader % ids.length) + 1
  await brokers.until(async () => (await request(other, '/schemas/ids/1')).status === 200)
  return { brokers, request, register, leader, other }
}

t.test('requests continue with the next leader when the leader is cut off', async (t) => {
  const { brokers, request, register, leader, other } = await start(t)
  const advertised = brokers.running.get(leader)?.bootstrap ?? ''
  brokers.net.isolate(`node-${leader}`)
  await brokers.until(async () => {
    const responses = await Promise.all([register(other, 'long'), request(other, '/api/topics/_schemas')])
    return responses.every(({ status }) => status === 200)
  })
  const messages = brokers.eventsOf(other, 'registry.client').map(({ message }) => message)
  t.match(messages.join('\n'), `disconnected from broker ${leader} (via its peer port)`)
  t.notMatch(messages.join('\n'), advertised)
  brokers.net.healAll()
})

t.test('without a leader, the registry serves known ids and fails all other requests soon', async (t) => {
  const { brokers, request, register, other } = await start(t)
  await register(other, 'long')
  brokers.net.isolate(`node-${other}`)
  t.match(await request(other, '/schemas/ids/2'), { status: 200, body: { schema: '"long"' } })
  const failed = await Promise.all([
    ...['float', 'double', 'bytes', 'string'].map((type) => register(other, type)),
    request(other, '/subjects'),
    request(other, '/schemas/ids/9'),
  ])
  for (const response of failed) t.match(response, { status: 500, body: { error_code: /^5000[24]$/ } })

  await brokers.until(async () => (await request(other, '/subjects')).body.error_code === 50004)

  const interrupted = register(other, 'null')
  await request(other, '/health/live')
  const stopped = brokers.stopOne(other)
  t.match(await interrupted, { status: 500, body: { error_code: 50002, message: /shutting down/ } })
  await stopped
})
