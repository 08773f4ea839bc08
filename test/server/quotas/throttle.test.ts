/** Quotas in the server alone, where a test chooses principals and the time that a request takes. */
import t from 'tap'
import { metadataHandler } from '../../../src/handlers/topics/metadata.ts'
import { pipe } from '../../../src/io/pipe.ts'
import { Metadata } from '../../../src/protocol/apis/metadata.ts'
import { entryOf } from '../../handlers/security/quota-cases.ts'
import { Client, startServer } from '../fixture.ts'
import { ManualClock, MemoryNet, turns } from '../world.ts'

/** Handlers make time pass on this clock. */
class BusyClock extends ManualClock {
  busyMs = 0
  override monotonic(): number {
    return super.monotonic() + this.busyMs
  }
}

async function start(entity: string, quotas: Record<string, number>) {
  const clock = new BusyClock()
  const handle = () => {
    clock.busyMs += 100
    return { brokers: [], topics: [] }
  }
  const fixture = await startServer([{ ...metadataHandler, handle }], {}, { net: new MemoryNet(), clock })
  const entry = entryOf(entity, quotas)
  fixture.image.quotas.set({ entity: entry.entity, values: entry.ops })
  const connectAs = (principal: string) => {
    const [near, far] = pipe(clock)
    fixture.server.acceptLocal(far, { listener: 'HTTP', principal, address: '192.0.2.1' })
    return new Client(near)
  }
  return { ...fixture, connectAs }
}

async function throttleOf(client: Client): Promise<number | undefined> {
  client.ask(Metadata, 4, { topics: [], allowAutoTopicCreation: false })
  return (await client.answer(Metadata, 4))?.response.throttleTimeMs
}

t.test('request_percentage throttles each user that exceeds it, and never a broker', async (t) => {
  const { clock, server, connectAs } = await start('user', { request_percentage: 1 })
  const alice = connectAs('User:alice')
  t.equal(await throttleOf(alice), 0, 'the burst is 110 ms')
  t.equal(await throttleOf(alice), 1000, 'the longest penalty')
  t.equal(server.quotas.muted, 1)
  t.equal(await throttleOf(connectAs('User:bob')), 0)
  const broker = connectAs('Broker:1')
  for (let i = 0; i < 3; i++) t.equal(await throttleOf(broker), 0)
  await clock.advance(1000)
  t.equal(server.quotas.muted, 0)
  t.has(
    server.quotas.throttles.find(({ count }) => count > 0),
    { quota: 'request_percentage', count: 1, ms: 1000 },
  )
})

t.test('a client that sends without pause gets its request_percentage', async (t) => {
  const { clock, connectAs } = await start('user=alice', { request_percentage: 20 })
  const client = connectAs('User:alice')
  for (let i = 0; i < 400; i++) await clock.advance((await throttleOf(client)) ?? 0)
  const share = clock.busyMs / clock.monotonic()
  t.ok(share > 0.2 && share < 0.23, `${share}`)
})

t.test('connections beyond the rate of their address are delayed, and closed after a second', async (t) => {
  const { clock, server, client } = await start('ip', { connection_creation_rate: 2 })
  const clients: Client[] = []
  for (let i = 0; i < 26; i++) clients.push(await client())
  const closed = () => clients.filter(({ isClosed }) => isClosed).length
  t.equal(server.connections, 22, 'the burst')
  await clock.advance(500)
  t.strictSame([server.connections, closed()], [23, 0])
  await clock.advance(500)
  t.strictSame([server.connections, closed()], [24, 2])
  t.equal(await throttleOf(clients[23] as Client), 0, 'a delayed connection is served')
  await clock.advance(500)
  await client()
  t.equal(server.connections, 25, 'closed connections were not charged')
})

t.test(
  'a flood of connections holds a bounded number of descriptors, and does not delay a shutdown',
  async (t) => {
    const { server, client } = await start('ip=10.0.0.1', { connection_creation_rate: 1 })
    const clients: Client[] = []
    for (let i = 0; i < 300; i++) clients.push(await client())
    const open = () => clients.filter(({ isClosed }) => !isClosed).length
    await turns()
    t.equal(open(), 11 + 200)
    await server.close(1000)
    await turns()
    t.equal(open(), 0)
  },
)

t.test('the quota of one address does not apply to others', async (t) => {
  const { server, client } = await start('ip=10.0.0.2', { connection_creation_rate: 1 })
  for (let i = 0; i < 20; i++) await client()
  t.equal(server.connections, 20)
})
