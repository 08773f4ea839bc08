/** Connections to one broker, for requests that a client would route by itself. */
import type { Test } from 'tap'
import { nodeWorld } from '../../../src/io/node-world.ts'
import { Client } from '../../server/fixture.ts'
import { NodeClient } from '../../support/node.ts'
import type { RealTimeCluster } from '../../support/real-time-cluster.ts'

export async function connect(t: Test, port: number): Promise<Client> {
  const connection = await nodeWorld().net.connect({ host: '127.0.0.1', port, timeoutMs: 30_000 })
  t.teardown(() => connection.destroy())
  return new Client(connection)
}

export const portOf = (brokers: RealTimeCluster, id: number): number =>
  Number(brokers.running.get(id)?.bootstrap.split(':')[1])

export const connectTo = async (t: Test, brokers: RealTimeCluster, id: number): Promise<NodeClient> =>
  new NodeClient(await connect(t, portOf(brokers, id)))
