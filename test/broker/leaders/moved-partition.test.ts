// @slow
/** A consumer does not wait for its fetch of idle partitions before it reads one that has moved to the same broker. */
import t from 'tap'
import { Fetch } from '../../../src/protocol/apis/fetch.ts'
import { OffsetForLeaderEpoch } from '../../../src/protocol/apis/offset-for-leader-epoch.ts'
import type { RequestInput } from '../../../src/protocol/notation.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'
import { connectTo, startWithTopic, topic } from './stopping-cluster.ts'

const waitMs = 5000

t.test('OffsetForLeaderEpoch ends the wait of the fetch ahead of it, and of the next one only', (t) =>
  SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
    const { topicId, led } = await startWithTopic(cluster, 3)
    const [client, other] = [await connectTo(cluster, 1), await connectTo(cluster, 1)]
    const partitions = led.map((partition) => ({ partition, fetchOffset: 0, partitionMaxBytes: 1000 }))
    const request = {
      maxWaitMs: waitMs,
      minBytes: 1,
      topics: [{ topicId, partitions }],
      forgottenTopicsData: [],
    }
    const waits = async (sender: typeof client): Promise<boolean> => {
      const startMs = cluster.clock.monotonic()
      await sender.ask(Fetch, request as RequestInput<typeof Fetch>, 16)
      return cluster.clock.monotonic() - startMs >= waitMs
    }
    const validate = () => client.ask(OffsetForLeaderEpoch, { topics: [] })
    const [ahead, ofOther] = [waits(client), waits(other)]
    await cluster.pass(100)
    await validate()
    t.strictSame([await ahead, await waits(client), await waits(client)], [false, false, true])
    t.equal(await ofOther, true, 'other connections are not affected')
    await validate()
    t.equal(await waits(client), true, 'nor is one that had no waiting fetch')
  }),
)

t.test("lograft's consumer reads from the new leader at once", (t) =>
  SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
    const { led } = await startWithTopic(cluster, 3)
    const [partition = -1] = led
    await cluster.withClient(async (client) => {
      const consumer = client.consumer({ topics: [topic], from: 'beginning', fetchWaitMs: waitMs })
      const records = consumer[Symbol.asyncIterator]()
      const deliver = async (value: string): Promise<number> => {
        await client.producer().send({ topic, partition, value })
        const startMs = cluster.clock.monotonic()
        t.equal(String((await records.next()).value?.value), value)
        return cluster.clock.monotonic() - startMs
      }
      await deliver('before')
      await cluster.pass(100)
      await cluster.stop(1)
      const ms = await deliver('after')
      t.ok(ms < 50, `${ms} ms`)
    })
  }),
)
