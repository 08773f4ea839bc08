/** What the tests of a planned stop share. */

import { Client } from '../../server/fixture.ts'
import { hostOf, port } from '../../support/machine.ts'
import { NodeClient } from '../../support/node.ts'
import type { SimulatedCluster } from '../../support/simulated-cluster.ts'

export const topic = 'orders'

/** Starts the brokers and creates the topic. Resolves with its id and the partitions that broker 1 leads. */
export async function startWithTopic(cluster: SimulatedCluster, partitions: number) {
  await cluster.start()
  return await cluster.withClient(async (client) => {
    await client.admin().createTopics([{ name: topic, partitions, replicationFactor: 3 }])
    await cluster.untilInSync()
    const [described] = await client.admin().describeTopics([topic])
    const led = described?.partitions.filter(({ leader }) => leader === 1).map(({ index }) => index)
    return { topicId: described?.topicId ?? '', led: led ?? [] }
  })
}

export async function connectTo(cluster: SimulatedCluster, id: number): Promise<NodeClient> {
  const connection = await cluster.net.at('raw').connect({ host: hostOf(id), port, timeoutMs: 1000 })
  return new NodeClient(new Client(connection))
}

/** Sends a request to the broker every 100 ms, until it closes the connection. */
export async function keepBusy(cluster: SimulatedCluster, id: number): Promise<void> {
  const client = await connectTo(cluster, id)
  const ask = async (): Promise<void> => {
    for (; !client.frames.isClosed; await cluster.pass(100)) await client.metadata([])
  }
  void Promise.allSettled([ask()])
}

/** Stops these brokers, or all, and resolves with the time that it took. */
export async function stopMs(cluster: SimulatedCluster, ...ids: number[]): Promise<number> {
  const startMs = cluster.clock.monotonic()
  await cluster.stop(...ids)
  return cluster.clock.monotonic() - startMs
}
