/** An application with a log of carts, whose snapshots are tested. */
import { text } from 'node:stream/consumers'
import type { Test } from 'tap'
import type { Client, ClientOptions, Consumer } from '../../../client/client.ts'
import { type ClusterOptions, startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { createClient } from '../create-client.ts'

export const carts = { topic: 'carts', partition: 0 }
/** The configs of a topic whose snapshots delete records at once. */
export const snapshot = { 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '0' }

/** A client of a broker with topic 'carts', in which each partition has `records` records. */
export async function withCarts(
  t: Test,
  {
    records = 10,
    partitions = 1,
    configs = {},
    clientOptions = {},
    ...cluster
  }: ClusterOptions & {
    records?: number
    partitions?: number
    configs?: Readonly<Record<string, string>>
    clientOptions?: Partial<ClientOptions>
  } = {},
): Promise<Client> {
  const { bootstrap, stop } = await startCluster(cluster)
  t.teardown(stop)
  const client = createClient(t, bootstrap.join(), clientOptions)
  await client.admin().createTopics([{ name: 'carts', partitions, configs: { ...snapshot, ...configs } }])
  await append(client, records, partitions)
  return client
}

export async function append(client: Client, records: number, partitions = 1): Promise<void> {
  const producer = client.producer()
  const sent = Array.from({ length: records * partitions }, (_, n) => ({
    topic: 'carts',
    partition: n % partitions,
    value: `${n}`,
  }))
  await producer.sendAll(sent)
}

export async function contentOf(client: Client, offset?: number): Promise<string | null> {
  const found = await client.snapshots.restore({ ...carts, ...(offset !== undefined && { offset }) })
  if (found === null) return null
  const chunks: Buffer[] = []
  for await (const chunk of found.content) chunks.push(chunk)
  return Buffer.concat(chunks).toString()
}

export async function logStart(client: Client, topic = 'carts'): Promise<number> {
  const [start] = await client.admin().listOffsets([{ topic, partition: 0, at: 'beginning' }])
  return start?.offset ?? -1
}

export const storage = { topic: '__snapshots.carts', partition: 0 }

/** Deletes topic 'carts' and creates it again, with `records` records. */
export async function recreate(client: Client, records = 10): Promise<void> {
  await client.admin().deleteTopics(['carts'])
  await client.admin().createTopics([{ name: 'carts', partitions: 1, configs: snapshot }])
  await append(client, records)
}

/** A consumer that restores the newest snapshot into `state`, and ends with the topic. */
export function startLoading(client: Client, state: string[] = []): Promise<Consumer> {
  return client.snapshots.consumer({
    topics: ['carts'],
    stopAtEnd: true,
    isolation: 'read_committed',
    restore: async ({ content }) => void state.splice(0, Infinity, await text(content)),
  })
}

export async function valuesOf(consumer: Consumer): Promise<string[]> {
  const values: string[] = []
  for await (const { value } of consumer) values.push(String(value))
  return values
}

/** The content of the newest snapshot, followed by the values of the committed records after it. */
export async function load(client: Client): Promise<string[]> {
  const state: string[] = []
  const tail = await valuesOf(await startLoading(client, state))
  return [...state, ...tail]
}

/** Uploads `bytes` bytes of a snapshot and fails before its description. */
export async function abandonUpload(client: Client, bytes: number): Promise<void> {
  const producer = client.producer()
  for (let left = bytes; left > 0; left -= 500_000) {
    const value = Buffer.alloc(Math.min(left, 500_000), 'abandoned')
    await producer.send({ ...storage, key: `abandoned ${bytes}`, value, timestamp: -1 })
  }
  await producer.close()
}
