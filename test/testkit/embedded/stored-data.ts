/** Opens and reads the data that releases have written to test/fixtures. */
import { Client } from '../../../client/client.ts'
import {
  type BrokerEvent,
  type ClusterOptions,
  startCluster,
} from '../../../src/testkit/embedded/embedded.ts'

export async function start(dataDir: string, nodes: number, more: ClusterOptions['settings'] = {}) {
  // Turn retention off, because the fixture's timestamps get older and nothing in it may expire.
  const settings = { 'offsets.retention.minutes': 2 ** 31 - 1, 'log.retention.ms': -1, ...more }
  const errors: BrokerEvent[] = []
  const onEvent = (event: BrokerEvent) => event.level === 'error' && errors.push(event)
  const cluster = await startCluster({ nodes, dataDir, settings, onEvent })
  const client = new Client({ bootstrap: cluster.bootstrap })
  return { cluster, client, errors, [Symbol.asyncDispose]: () => client.close().then(() => cluster.stop()) }
}

export type Running = Awaited<ReturnType<typeof start>>

export async function values(client: Client, topic: string, partition = 0): Promise<string[]> {
  const found: string[] = []
  const assignments = [{ topic, partition }]
  const consumer = client.consumer({
    assignments,
    from: 'beginning',
    isolation: 'read_committed',
    stopAtEnd: true,
  })
  for await (const { value } of consumer) found.push(`${value}`)
  return found
}
