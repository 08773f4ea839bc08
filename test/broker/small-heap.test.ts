// @slow fills the heap of a real process

import t from 'tap'
import { nodeWorld } from '../../src/io/node-world.ts'
import { FindCoordinator } from '../../src/protocol/apis/find-coordinator.ts'
import { InitProducerId } from '../../src/protocol/apis/init-producer-id.ts'
import { Produce } from '../../src/protocol/apis/produce.ts'
import { batchOf } from '../handlers/fixture.ts'
import { Client } from '../server/fixture.ts'
import { NodeClient } from '../support/node.ts'
import { freePort } from '../support/ports.ts'
import { startBroker } from '../support/process-cluster.ts'
import { commit, floodSettings, floods, untilRefused, width } from './floods.ts'

t.setTimeout(600_000)

/** Each of `width` new producers writes five batches, each producer to its own partition. */
async function addProducers(client: NodeClient, round: number): Promise<void> {
  for (let baseSequence = 0; baseSequence < 5; baseSequence++) {
    const partitionData = Array.from({ length: width }, (_, index) => ({
      index,
      records: [batchOf(['x'], { producerId: round * width + index, producerEpoch: 0, baseSequence })],
    }))
    const topicData = [{ name: 'wide', partitionData }]
    await client.ask(Produce, { transactionalId: null, acks: 1, timeoutMs: 60_000, topicData }, 9)
  }
}

t.test('a broker with a heap of 96 MB survives every flood at once, and starts again', async (t) => {
  const address = { host: '127.0.0.1', port: await freePort() }
  const settings = {
    ...floodSettings,
    'group.consumer.session.timeout.ms': 60_000,
    'flush.messages': 100_000,
  }
  const node = await startBroker(t, settings, {
    ...address,
    env: { NODE_OPTIONS: '--max-old-space-size=96' },
  })
  const connect = async () =>
    new NodeClient(new Client(await nodeWorld().net.connect({ ...address, timeoutMs: 10_000 })))
  const client = await connect()
  await client.createTopic('wide', width)
  for (const keyType of [0, 1]) await client.ask(FindCoordinator, { keyType, coordinatorKeys: ['any'] })
  await commit(client, 'first')

  for (let round = 0; round < 500; round++) await addProducers(client, round)
  t.equal(node.counts.get('producers.limit'), 1)
  const initialize = async (prefix: number): Promise<void> => {
    const own = await connect()
    for (let n = 0; n < 200; n++)
      await own.ask(InitProducerId, {
        transactionalId: `${prefix}-${n}`.padEnd(100),
        transactionTimeoutMs: 1000,
      })
  }
  await Promise.all(Array.from({ length: 200 }, (_, prefix) => initialize(prefix)))
  t.equal(node.counts.get('transactional.ids.limit'), 1)
  for (const [kind, flood] of Object.entries(floods)) {
    const { accepted, error } = await untilRefused(client, flood, 20_000)
    t.equal(error, 'POLICY_VIOLATION', `${kind}: ${accepted} requests`)
  }

  await node.kill()
  await node.start(120_000)
  const again = await connect()
  t.equal(await commit(again, 'first'), 0)
  t.type(await again.produce('wide', ['x']), 'number')
  t.ok(node.isRunning)
})
