// @slow waits for real timeouts
/** HTTP and the registry on a broker that has lost other brokers. */
import { subscribe } from 'node:diagnostics_channel'
import t, { type Test } from 'tap'
import { until } from '../support/until.ts'
import { clusterFor } from '../testkit/embedded/fixture.ts'

/** Registers schema 1 through `other`, a broker that does not lead `_schemas`. */
async function start(t: Test) {
  const logged: { nodeId: number; message: string }[] = []
  const cluster = await clusterFor(t, {
    nodes: 3,
    http: true,
    settings: { 'lograft.election.timeout.ms': 1000, 'controlled.shutdown.timeout.ms': 2000 },
    onEvent: ({ event, message }, nodeId) =>
      void (event === 'registry.client' && logged.push({ nodeId, message })),
  })
  const request = async (id: number, path: string, body?: unknown) => {
    const post = { method: 'POST', headers: { 'content-type': 'application/json' } }
    const response = await fetch(`${cluster.brokers[id - 1]?.http}${path}`, {
      ...(body === undefined ? {} : { ...post, body: JSON.stringify(body) }),
      signal: AbortSignal.timeout(15_000),
    })
    return { status: response.status, body: (await response.json()) as Record<string, unknown> }
  }
  const register = (id: number, type: string) =>
    request(id, `/subjects/${type}/versions`, { schema: `"${type}"` })
  await until('the expected response', async () => (await register(1, 'int')).status === 200)
  const { body } = await request(1, '/api/topics/_schemas')
  const leader = (body.partitions as { leader: number }[])[0]?.leader ?? -1
  const other = (leader % cluster.brokers.length) + 1
  await until('the expected response', async () => (await request(other, '/schemas/ids/1')).status === 200)
  // A known id is served from the broker's own replica, so only this request waits for the leader.
  await until('the expected response', async () => (await request(other, '/subjects')).status === 200)
  return { cluster, logged, request, register, leader, other }
}

t.test('requests continue with the next leader when the leader is cut off', async (t) => {
  const { cluster, logged, request, register, leader, other } = await start(t)
  const advertised = cluster.brokers[leader - 1]?.bootstrap ?? ''
  cluster.faults.isolateBroker({ broker: leader, from: 'brokers' })
  await until('the expected response', async () => {
    const responses = await Promise.all([register(other, 'long'), request(other, '/api/topics/_schemas')])
    return responses.every(({ status }) => status === 200)
  })
  const messages = logged.filter(({ nodeId }) => nodeId === other).map(({ message }) => message)
  t.match(messages.join('\n'), `disconnected from broker ${leader} (via its peer port)`)
  t.notMatch(messages.join('\n'), advertised)
})

t.test('without a leader, the registry serves known ids and fails all other requests soon', async (t) => {
  const { cluster, request, register, other } = await start(t)
  await register(other, 'long')
  cluster.faults.isolateBroker({ broker: other, from: 'brokers' })
  t.match(await request(other, '/schemas/ids/2'), { status: 200, body: { schema: '"long"' } })
  const failed = await Promise.all([
    ...['float', 'double', 'bytes', 'string'].map((type) => register(other, type)),
    request(other, '/subjects'),
    request(other, '/schemas/ids/9'),
  ])
  for (const response of failed) t.match(response, { status: 500, body: { error_code: /^5000[24]$/ } })

  await until(
    'the expected response',
    async () => (await request(other, '/subjects')).body.error_code === 50004,
  )

  const arrived = new Promise((resolve) => subscribe('http.server.request.start', resolve))
  const interrupted = register(other, 'null')
  await arrived
  await request(other, '/api/session/methods')
  const stopped = cluster.brokers[other - 1]?.stop()
  t.match(await interrupted, { status: 500, body: { error_code: 50002, message: /shutting down/ } })
  await stopped
})
