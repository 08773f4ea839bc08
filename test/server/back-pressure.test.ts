// @slow waits for real timeouts
/**
 * What a broker holds for slow clients and fast producers is bounded, and does not slow others down. On real
 * sockets.
 */
import t, { type Test } from 'tap'
import { Client } from '../../client/client.ts'
import type { BrokerEvent } from '../../src/base/event.ts'
import { NodeNet } from '../../src/io/node-net.ts'
import { nodeWorld } from '../../src/io/node-world.ts'
import type { Disk } from '../../src/io/world.ts'
import { startBroker } from '../../src/main.ts'
import { Fetch } from '../../src/protocol/apis/fetch.ts'
import { ListOffsets } from '../../src/protocol/apis/list-offsets.ts'
import { Produce } from '../../src/protocol/apis/produce.ts'
import { SimDisk } from '../../src/testkit/world/sim-disk.ts'
import { batchOf } from '../handlers/fixture.ts'
import { type SettingValues, settingsOf } from '../support/settings.ts'
import { Client as RawClient } from './fixture.ts'

const net = new NodeNet()

interface Options {
  readonly settings: SettingValues
  readonly onEvent?: (event: BrokerEvent) => void
  readonly disk?: Disk
}

async function started(t: Test, { settings, onEvent = () => {}, disk = new SimDisk().mount() }: Options) {
  const broker = await startBroker({
    nodeId: 1,
    dataDir: '/data',
    host: '127.0.0.1',
    port: 0,
    advertised: null,
    settings: settingsOf(settings),
    onEvent,
    world: { ...nodeWorld(), disk },
  })
  t.teardown(() => broker.stop())
  const [host = '', port = ''] = broker.bootstrap.split(':')
  const connect = async () => new RawClient(await net.connect({ host, port: Number(port), timeoutMs: 5000 }))
  const client = new Client({ bootstrap: broker.bootstrap })
  t.teardown(() => client.close())
  return { broker, connect, client }
}

/** The largest value of `of` until `isDone`. */
async function most(of: () => number, isDone: (largest: number) => boolean): Promise<number> {
  let largest = 0
  while (!isDone(largest)) {
    largest = Math.max(largest, of())
    await new Promise((resolve) => setImmediate(resolve))
  }
  return largest
}

t.test('memory is bounded while a hundred consumers read none of their responses', async (t) => {
  const slowCount = 100
  const batchBytes = 100_000
  const responseBytes = 8 * 1024 * 1024
  let stalled = 0
  const { broker, connect, client } = await started(t, {
    settings: {
      'lograft.responses.bytes.max': responseBytes,
      connectionOutboundBytesMax: 1024 * 1024,
      'lograft.connection.stalled.ms': 3000,
    },
    onEvent: ({ event, suppressed }) => {
      if (event === 'connection.stalled') stalled += 1 + Number(suppressed ?? 0)
    },
  })
  await using producer = client.producer()
  const value = Buffer.alloc(batchBytes, 'x')
  for (let i = 0; i < 40; i++) await producer.send({ topic: 'events', value })

  const slow = await Promise.all(Array.from({ length: slowCount }, connect))
  const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1024 * 1024 }]
  const fetch = {
    maxWaitMs: 0,
    minBytes: 1,
    maxBytes: 1024 * 1024,
    topics: [{ topic: 'events', partitions }],
  }
  for (const one of slow) {
    one.pause()
    for (let i = 0; i < 50; i++) one.ask(Fetch, 11, fetch, i)
  }
  // Another consumer reads meanwhile.
  let isDone = false
  const reading = (async () => {
    let records = 0
    for (let round = 0; round < 5; round++) {
      await producer.send({ topic: 'events', value: 'fresh' })
      const consumer = client.consumer({ topics: ['events'], from: 'beginning', stopAtEnd: true })
      for await (const _ of consumer) records++
    }
    return records
  })().finally(() => {
    isDone = true
  })
  const held = await most(
    () => broker.figures().outboundBytes,
    () => isDone,
  )
  t.equal(await reading, 5 * 40 + 1 + 2 + 3 + 4 + 5, 'it gets all that there is, five times')
  t.ok(held > 1024 * 1024, `some waits: ${held}`)
  // Above the bound every fetch returns one batch.
  const bound = responseBytes + (slowCount + 1) * (batchBytes + 1000)
  t.ok(held <= bound, `${held} bytes are held, of ${bound}`)
  t.ok(broker.figures().requestBytes < slowCount * 64 * 1024, 'what they ask for is not read any more')

  await most(
    () => 0,
    () => broker.figures().outboundBytes === 0,
  )
  t.ok(stalled > 0, 'who takes nothing for long is dropped, and a line says so')
  t.equal(broker.figures().outboundBytes, 0, 'and nothing of it is left')
})

t.test('memory is bounded while producers are faster than the disk', async (t) => {
  const producerCount = 10
  const each = 100
  const requestBytes = 2 * 1024 * 1024
  let open: () => void = () => {}
  let gate: Promise<void> | null = null
  const disk = new SimDisk({
    device: ({ kind }) => (kind === 'sync' && gate !== null ? gate : Promise.resolve()),
  })
  const { broker, connect, client } = await started(t, {
    disk: disk.mount(),
    settings: {
      uncommittedBytesMax: 1024 * 1024,
      'lograft.requests.bytes.max': requestBytes,
      'num.partitions': 1,
    },
  })
  await client.producer().send({ topic: 'events', value: 'first' })
  gate = new Promise((resolve) => {
    open = resolve
  })
  const batch = batchOf(['x'.repeat(16_000)])
  const producers = await Promise.all(Array.from({ length: producerCount }, connect))
  const data = [{ name: 'events', partitionData: [{ index: 0, records: [batch] }] }]
  for (const [at, one] of producers.entries()) {
    const acks = at % 2 === 0 ? 1 : -1
    for (let i = 0; i < each; i++) one.ask(Produce, 9, { acks, timeoutMs: 60_000, topicData: data }, i)
  }
  let turnsLeft = 2000
  const held = await most(
    () => broker.figures().requestBytes,
    // Without back pressure the broker would read from each socket in every turn.
    (largest) => largest > 500_000 && --turnsLeft === 0,
  )
  t.ok(held > 500_000, `it holds ${held} bytes`)
  t.ok(held <= requestBytes + producerCount * 256 * 1024 + 20_000, `${held} of 16 MB that were sent are held`)
  open()
  gate = null
  let written = 0
  for (const one of producers) {
    for (let i = 0; i < each; i++) {
      const answer = await one.answer(Produce, 9)
      t.equal(answer?.correlationId, i)
      const errorCode = answer?.response.responses[0]?.partitionResponses[0]?.errorCode
      if (errorCode === 0) written++
    }
  }
  t.equal(written, producerCount * each, 'none is refused')
  const asker = producers[0] as RawClient
  const partitions = [{ partitionIndex: 0, timestamp: -1 }]
  asker.ask(ListOffsets, 5, { replicaId: -1, isolationLevel: 0, topics: [{ name: 'events', partitions }] })
  const end = (await asker.answer(ListOffsets, 5))?.response.topics[0]?.partitions[0]?.offset
  t.equal(end, written + 1, 'what is acknowledged is there, and nothing else')
  t.equal(broker.figures().requestBytes, 0)
  for (const one of producers) one.end()
})
