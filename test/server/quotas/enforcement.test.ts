// @slow
/** Quotas on a whole broker, on virtual time. No client here waits as it is told: only the broker slows it down. */
import t, { type Test } from 'tap'
import { errorName } from '../../../src/base/error-codes.ts'
import { AlterClientQuotas } from '../../../src/protocol/apis/alter-client-quotas.ts'
import { CreatePartitions } from '../../../src/protocol/apis/create-partitions.ts'
import { CreateTopics } from '../../../src/protocol/apis/create-topics.ts'
import { DeleteTopics } from '../../../src/protocol/apis/delete-topics.ts'
import { Fetch } from '../../../src/protocol/apis/fetch.ts'
import { Produce } from '../../../src/protocol/apis/produce.ts'
import { zeroUuid } from '../../../src/protocol/notation.ts'
import { batchOf } from '../../handlers/fixture.ts'
import { entryOf } from '../../handlers/security/quota-cases.ts'
import { Node, type NodeClient } from '../../support/node.ts'
import type { SettingValues } from '../../support/settings.ts'
import { whole } from '../../support/whole.ts'
import { turns } from '../world.ts'

const rate = 100_000
const value = 'x'.repeat(10_000)
const seconds = 15

async function start(t: Test, settings: SettingValues = {}): Promise<Node> {
  const node = await Node.start(t, { settings })
  await node.createTopic('a', 2)
  return node
}

async function setQuotas(node: Node, quotas: Record<string, number | null>, entity = 'user=ANONYMOUS') {
  const admin = await node.connect()
  await admin.ask(AlterClientQuotas, { entries: [entryOf(entity, quotas)], validateOnly: false })
}

function produceRequest(acks: number, values = [value]) {
  const partitionData = [{ index: 0, records: [batchOf(values)] }]
  return { acks, timeoutMs: 30_000, topicData: [{ name: 'a', partitionData }] }
}

async function fetch(client: NodeClient, maxWaitMs = 0) {
  const partitions = [0, 1].map((partition) => ({ partition, fetchOffset: 0, partitionMaxBytes: 1 << 20 }))
  const request = { maxWaitMs, minBytes: 1, topics: [{ topic: 'a', partitions }] }
  const { responses, throttleTimeMs } = await client.ask(Fetch, request, 12)
  const records = responses.flatMap(({ partitions }) => partitions.flatMap(({ records }) => records))
  return { bytes: Buffer.concat(records).length, throttleTimeMs }
}

/** Each client repeats `send` for `seconds`. Resolves with the bytes per second of each. */
async function ratesOf(node: Node, clients: number, send: (client: NodeClient) => Promise<number>) {
  const totals = Array.from({ length: clients }, () => 0)
  for (const at of totals.keys()) {
    const client = await node.connect()
    const repeat = async () => {
      for (let sent = 0; sent < 1000; sent++) {
        const bytes = await send(client)
        totals[at] = (totals[at] ?? 0) + bytes
      }
    }
    // The loop ends when the broker stops.
    repeat().catch(() => {})
  }
  for (let ms = 0; ms < seconds * 1000; ms += 50) await node.clock.advance(50)
  return totals.map((bytes) => bytes / seconds)
}

function assertNear(t: Test, actual: number, expected: number): void {
  t.ok(
    Math.abs(actual / expected - 1) <= 0.15,
    `${Math.round(actual)} is within 15% of ${Math.round(expected)}`,
  )
}

for (const clients of [1, 3]) {
  t.test(`${clients} producers share producer_byte_rate evenly`, async (t) => {
    const node = await start(t)
    await setQuotas(node, { producer_byte_rate: rate })
    const rates = await ratesOf(node, clients, async (client) => {
      await client.ask(Produce, produceRequest(-1))
      return value.length
    })
    for (const actual of rates) assertNear(t, actual, rate / clients)
  })

  t.test(`${clients} consumers share consumer_byte_rate evenly`, async (t) => {
    const node = await start(t)
    for (let i = 0; i < 40; i++) await node.produce('a', [value], { partition: i % 2 })
    await setQuotas(node, { consumer_byte_rate: rate }, 'client-id')
    // Whoever comes first would get the whole burst.
    if (clients > 1) await fetch(await node.connect())
    const rates = await ratesOf(node, clients, async (client) => (await fetch(client)).bytes)
    for (const actual of rates) assertNear(t, actual, rate / clients)
  })
}

for (const acks of [0, 1, -1]) {
  t.test(`pipelined requests with acks=${acks} keep to the quota, and none is lost`, async (t) => {
    const node = await start(t)
    await setQuotas(node, { producer_byte_rate: rate })
    const { frames } = await node.connect()
    for (let i = 0; i < 200; i++) frames.ask(Produce, 9, produceRequest(acks))
    for (let ms = 0; ms < seconds * 1000; ms += 100) await node.clock.advance(100)
    assertNear(t, (Number((await node.offsets('a'))[1]) * value.length) / seconds, rate)
    for (let ms = 0; ms < 6000; ms += 100) await node.clock.advance(100)
    t.strictSame(await node.offsets('a'), [0, 200])
  })
}

t.test('a throttled produce gets its response at once, and its connection waits that long', async (t) => {
  const node = await start(t)
  await setQuotas(node, { producer_byte_rate: 1000 })
  const client = await node.connect()
  const { throttleTimeMs, responses } = await client.ask(Produce, produceRequest(-1))
  t.match(responses, whole([{ partitionResponses: [{ errorCode: 0, baseOffset: 0 }] }]))
  t.ok(throttleTimeMs > 9000 && throttleTimeMs < 9200, `${throttleTimeMs} ms`)
  const served = client.metadata(['a']).then(() => node.clock.monotonic())
  await node.clock.advance(throttleTimeMs - 1)
  await node.clock.advance(1)
  t.equal(await served, throttleTimeMs)
  t.match(
    node.events.filter(({ event }) => event === 'quota.throttled'),
    whole([{ message: /^user 'ANONYMOUS' exceeds producer_byte_rate=1000 / }]),
  )
})

t.test(
  'a throttled fetch is empty and does not wait; a batch larger than the quota is still served',
  async (t) => {
    const node = await start(t)
    await node.produce('a', [value])
    await setQuotas(node, { consumer_byte_rate: 1000 })
    const client = await node.connect()
    const first = await fetch(client)
    t.ok(first.bytes > value.length && first.throttleTimeMs === 0)
    const second = await fetch(client, 60_000)
    t.ok(second.bytes === 0 && second.throttleTimeMs > 9000)
    t.match(await fetch(await node.connect()), { bytes: 0 }, 'a new connection does not escape the debt')
    await node.clock.advance(second.throttleTimeMs)
    t.strictSame(await fetch(client), first)
  },
)

t.test('a muted connection is neither idle nor late with a request', async (t) => {
  const node = await start(t, { 'connections.max.idle.ms': 4000 })
  await setQuotas(node, { producer_byte_rate: 200 })
  const [silent, eager] = [await node.connect(), await node.connect()]
  await silent.ask(Produce, produceRequest(-1))
  const { throttleTimeMs } = await eager.ask(Produce, produceRequest(-1, ['a']))
  const next = eager.produce('a', ['b'])
  await node.clock.advance(throttleTimeMs)
  t.ok(throttleTimeMs > 45_000)
  t.equal(await next, 2)
  t.notOk(silent.frames.isClosed)
  await node.clock.advance(6000)
  t.ok(silent.frames.isClosed, 'idleness counts from the end of the mute')
})

t.test(
  'a mute ends when the quota is removed, when the client leaves, and when the broker stops',
  async (t) => {
    const node = await start(t)
    const muted = async () => {
      await setQuotas(node, { producer_byte_rate: 1 })
      const client = await node.connect()
      t.match(await client.ask(Produce, produceRequest(-1)), { throttleTimeMs: 600_000 })
      return client
    }
    const released = (await muted()).produce('a', ['b'])
    await setQuotas(node, { producer_byte_rate: null })
    await node.clock.advance(1000)
    t.equal(await released, 1)

    const leaving = await muted()
    leaving.frames.end()
    await leaving.frames.closed

    const { frames } = await muted()
    frames.ask(Produce, 9, produceRequest(-1))
    await turns()
    await node.stop()
    t.equal(await frames.frame(), null, 'no time had to pass')
  },
)

t.test('mutations beyond the quota are rejected, or carried out and muted for old versions', async (t) => {
  const node = await start(t)
  await setQuotas(node, { controller_mutation_rate: 1 })
  type Row = { errorCode: number }
  const outcome = (rows: Row[], throttleTimeMs: number) => [
    ...rows.map(({ errorCode }) => errorName(errorCode)),
    throttleTimeMs,
  ]
  const create = async (counts: Record<string, number>, version = 6, validateOnly = false) => {
    const topics = Object.entries(counts).map(([name, numPartitions]) => ({
      ...{ name, numPartitions, replicationFactor: 1, assignments: [], configs: [] },
    }))
    const response = await (await node.connect()).ask(
      CreateTopics,
      { topics, timeoutMs: 1000, validateOnly },
      version,
    )
    return outcome(response.topics, response.throttleTimeMs)
  }
  const grow = async (version: number) => {
    const request = {
      topics: [{ name: 'a', count: 5, assignments: null }],
      timeoutMs: 1000,
      validateOnly: false,
    }
    const response = await (await node.connect()).ask(CreatePartitions, request, version)
    return outcome(response.results, response.throttleTimeMs)
  }
  const remove = async (version: number) => {
    const response = await (await node.connect()).ask(
      DeleteTopics,
      { topicNames: ['a'], timeoutMs: 1000 },
      version,
    )
    return outcome(response.responses, response.throttleTimeMs)
  }
  const exceeded = 'THROTTLING_QUOTA_EXCEEDED'
  t.strictSame(await create({ huge: 2 ** 31 - 1 }), ['POLICY_VIOLATION', 0], 'a failure is refunded')
  t.strictSame(await create({ b: 13, c: 1 }), ['NONE', exceeded, 2000])
  t.strictSame(await create({ b: 1 }), ['TOPIC_ALREADY_EXISTS', 0])
  t.strictSame(await create({ c: 1 }, 6, true), ['NONE', 0])
  t.strictSame(
    [await grow(3), await remove(5)],
    [
      [exceeded, 2000],
      [exceeded, 2000],
    ],
  )
  const automatic = { throttleTimeMs: 0, topics: [{ errorCode: 3, topicId: zeroUuid }] }
  t.match(await node.metadata(['automatic'], true), whole(automatic))
  t.strictSame(
    [await create({ d: 1 }, 5), await grow(2), await remove(4)],
    [
      ['NONE', 3000],
      ['NONE', 6000],
      ['NONE', 11_000],
    ],
  )
  await node.clock.advance(11_000)
  t.strictSame(await create({ c: 1 }), ['NONE', 0])
})
