// @slow registers many schemas on three brokers
/** The registry on three brokers, and with records that it has not written. */
import t, { type Test } from 'tap'
import { startHttp } from '../http/fixture.ts'
import { send } from '../http/send.ts'
import { until } from '../support/until.ts'
import { clusterFor } from '../testkit/embedded/fixture.ts'
import { recordWith } from './memory-registry.ts'

async function startThree(t: Test) {
  const cluster = await clusterFor(t, { nodes: 3, http: true })
  const request = async (nodeId: number, path: string, body?: unknown) => {
    const url = cluster.brokers[nodeId - 1]?.http ?? ''
    const { status, text } = await send(url, body === undefined ? 'GET' : 'POST', path, { body })
    return {
      status,
      ...(JSON.parse(text) as {
        id: number
        version: number
        guid: string
        partitions: { leader: number }[]
      }),
    }
  }
  return { cluster, request }
}

t.test('concurrent registrations on three brokers all succeed', async (t) => {
  const { request } = await startThree(t)
  const count = 90
  const responses = await Promise.all(
    Array.from({ length: count }, (_, n) =>
      request((n % 3) + 1, `/subjects/s${n % 2 === 0 ? n : ''}/versions`, { schema: recordWith(`f${n}`) }),
    ),
  )
  t.strictSame(
    responses.filter(({ status }) => status !== 200),
    [],
  )
  t.equal(new Set(responses.map(({ id }) => id)).size, count)
  t.equal(Math.max(...responses.map(({ version }) => version)), count / 2)
})

t.test(
  'a broker that has never read the registry serves ids and GUIDs from its replica, without a quorum',
  async (t) => {
    const { cluster, request } = await startThree(t)
    const { guid } = await request(1, '/subjects/orders-value/versions', { schema: '"int"' })
    const leader = (await request(1, '/api/topics/_schemas')).partitions[0]?.leader ?? 0
    const follower = leader === 2 ? 3 : 2
    // Now a commit needs this follower, and the append tells it that the first schema is committed.
    cluster.faults.isolateBroker({ broker: 6 - leader - follower, from: 'brokers' })
    await until(
      'a second schema',
      async () => (await request(leader, '/subjects/b/versions', { schema: '"long"' })).status === 200,
    )
    cluster.faults.isolateBroker({ broker: follower, from: 'brokers' })
    for (const path of [
      '/schemas/ids/1',
      '/schemas/ids/1?subject=orders-value&fetchMaxId=false',
      `/schemas/guids/${guid}`,
    ])
      t.match(await request(follower, path), { status: 200, schema: '"int"' }, path)
  },
)

t.test(
  'records that a producer writes are applied, and malformed ones are reported and skipped',
  async (t) => {
    const { request, client, events } = await startHttp(t)
    await request('POST', '/subjects/a/versions', { schema: '"int"' })
    const key = { keytype: 'SCHEMA', subject: 'b', version: 1, magic: 1 }
    const malformed = [
      [null, {}],
      [{ ...key, subject: 5 }, {}],
      [key, []],
      [key, { id: 'many', schema: '"int"' }],
      [key, { id: 5, schema: '"int"', references: [null] }],
      [key, { id: 5, schema: '"int"', ruleSet: { domainRules: 5 } }],
      [{ keytype: 'MODE', subject: null }, { mode: 7 }],
    ]
    const circular = { id: 9, schema: '"A"', references: [{ name: 'A', subject: 'b', version: 1 }] }
    const producer = client.producer()
    for (const [someKey, value] of [...malformed, [key, circular]])
      await producer.send({ topic: '_schemas', key: JSON.stringify(someKey), value: JSON.stringify(value) })
    t.match((await request('POST', '/subjects/c/versions', { schema: '"long"' })).body, { id: 10 })
    t.equal(events.filter(({ event }) => event === 'registry.record.ignored').length, malformed.length)
    t.match((await request('GET', '/schemas/ids/9?format=resolved')).body, {
      error_code: 42201,
      message: /nested deeper/,
    })
  },
)
