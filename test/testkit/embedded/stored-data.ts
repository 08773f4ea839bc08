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
  const eventNames: string[] = []
  const onEvent = (event: BrokerEvent) => {
    eventNames.push(event.event)
    if (event.level === 'error') errors.push(event)
  }
  const cluster = await startCluster({ nodes, dataDir, settings, onEvent })
  const client = new Client({ bootstrap: cluster.bootstrap })
  return {
    cluster,
    client,
    errors,
    eventNames,
    [Symbol.asyncDispose]: () => client.close().then(() => cluster.stop()),
  }
}

export type Running = Awaited<ReturnType<typeof start>>

export const withStore = (url: string) => ({
  'remote.log.storage.system.enable': true,
  'lograft.remote.url': url,
})

export const numbers = (length: number): string[] => Array.from({ length }, (_, n) => `${n}`)

export const levelOf = async (client: Client): Promise<number | undefined> =>
  (await client.admin().describeFeatures()).find(({ name }) => name === 'lograft.version')?.level

export async function configOf(client: Client, topic: string, name: string) {
  return (await client.admin().describeConfigs({ type: 'topic', name: topic }, [name]))[0]?.value
}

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
