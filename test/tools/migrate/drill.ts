/** The application and the checks of a failover drill, for real and for simulated clusters. */
import type { Client } from '../../../client/client.ts'
import { commitOffsets, outsideGroup } from '../../../client/internal.ts'

export const drillTopics = ['inputs', 'outputs', 'customers', 'retired']
const inputs = { topic: 'inputs', partition: 0 }
const acl = {
  resourceType: 'Topic',
  resourceName: 'customers',
  patternType: 'Literal',
  principal: 'User:intern',
  host: '*',
  operation: 'Read',
  permissionType: 'Allow',
} as const

export async function prepare(primary: Client): Promise<void> {
  const configs = { 'retention.ms': '86400000' }
  await primary
    .admin()
    .createTopics(drillTopics.map((name) => ({ name, partitions: 3, replicationFactor: 3, configs })))
  await primary.admin().createAcls([acl])
  await primary
    .producer()
    .sendAll(['customers', 'retired'].map((topic) => ({ topic, partition: 0, value: 'a' })))
}

const commit = (client: Client, offset: number) =>
  client
    .admin()
    .withCluster((cluster) =>
      cluster.retry('commit', () => commitOffsets(cluster, outsideGroup('job'), [{ ...inputs, offset }])),
    )

/**
 * Writes inputs and processes each at once: its offset is written as the output, and then committed. Like Kafka Streams,
 * the job deletes inputs that it has finished. It ends at the first error.
 */
export async function runJob(client: Client, pause: () => Promise<unknown>): Promise<void> {
  const producer = client.producer({ lingerMs: 0 })
  for (let round = 0; round < 100_000; round++) {
    const { offset } = await producer.send({ ...inputs, value: 'work' })
    await producer.send({ topic: 'outputs', partition: offset % 3, value: String(offset) })
    await commit(client, offset + 1)
    if (offset % 10 === 9) await client.admin().deleteRecords([{ ...inputs, before: offset }])
    await pause()
  }
}

export const jobOffset = async (client: Client): Promise<number> =>
  (await client.admin().committedOffsets('job'))[0]?.offset ?? 0

/** Returns the inputs that have no output, and that the job will not process when it continues. */
export async function skippedInputs(client: Client): Promise<number[]> {
  const [start] = await client.admin().listOffsets([{ ...inputs, at: 'beginning' }])
  const length = Math.max(await jobOffset(client), start?.offset ?? 0)
  const skipped = new Set(Array.from({ length }, (_, offset) => offset))
  await using outputs = client.consumer({ topics: ['outputs'], from: 'beginning', stopAtEnd: true })
  for await (const { value } of outputs) skipped.delete(Number(String(value)))
  return [...skipped]
}

/** Makes changes in the promoted cluster that a migration would revert. */
export async function goLive(standby: Client): Promise<void> {
  await standby.producer().send({ topic: 'customers', partition: 1, value: 'live' })
  await standby.admin().deleteTopics(['retired'])
  await standby.admin().deleteAcls([acl])
  await standby.admin().alterConfigs({ type: 'topic', name: 'inputs' }, { 'retention.ms': '-1' })
}

/** Makes changes in the former primary that a migration would copy. */
export async function clearOut(primary: Client): Promise<void> {
  await primary.producer().send({ topic: 'customers', partition: 2, value: 'stray' })
  await primary.admin().deleteRecords([{ topic: 'customers', partition: 0, before: 1 }])
  await primary.admin().createTopics([{ name: 'late', partitions: 1 }])
  await commit(primary, 0)
}

/** Returns all that a migration may change. */
export async function contentOf(client: Client) {
  const admin = client.admin()
  const topics = (await admin.listTopics()).map(({ name }) => name).sort()
  const partitions = topics
    .filter((topic) => drillTopics.includes(topic))
    .flatMap((topic) => [0, 1, 2].map((partition) => ({ topic, partition })))
  const offsetsAt = async (at: 'beginning' | 'end') =>
    (await admin.listOffsets(partitions.map((one) => ({ ...one, at })))).map(({ offset }) => offset)
  return {
    topics,
    starts: await offsetsAt('beginning'),
    ends: await offsetsAt('end'),
    retention: (await admin.describeConfigs({ type: 'topic', name: 'inputs' }, ['retention.ms']))[0]?.value,
    acls: await admin.describeAcls(),
    job: await jobOffset(client),
  }
}
