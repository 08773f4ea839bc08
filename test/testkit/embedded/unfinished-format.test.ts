// @slow
/** Moves and repairs that a release without incarnations has left unfinished are completed after the raise. */
import { existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Client } from '../../../client/client.ts'
import { unpack } from '../../support/release-data.ts'
import { until } from '../../support/until.ts'
import { numbers, start, values } from './stored-data.ts'

const describe = async (client: Client, topic: string) => (await client.admin().describeTopics([topic]))[0]!

async function untilInSync(client: Client, topic: string, brokers: readonly number[]): Promise<void> {
  await until(`${topic} is in sync on ${brokers}`, async () => {
    const { replicas, inSync } = (await describe(client, topic)).partitions[0]!
    return [replicas, inSync].every((ids) => ids.toSorted().join() === brokers.join())
  })
}

/** Returns the records of one replica, by removing the others. */
async function valuesOn(client: Client, topic: string, nodeId: number): Promise<string[]> {
  const partition = { topic, partition: 0 }
  await client.admin().alterPartitionReassignments([{ ...partition, replicas: [nodeId] }])
  await client.admin().awaitReassignments([partition])
  return await values(client, topic)
}

t.test('partial copies of 82d36b2c are completed, and a move that had not begun is made', async (t) => {
  const dataDir = unpack(t, '82d36b2c', 'unfinished')
  await using running = await start(dataDir, 5)
  const { client } = running
  for (const topic of ['moving', 'repairing', 'waiting'])
    t.strictSame(await values(client, topic), numbers(60), `${topic} is served during the copy`)
  await client
    .admin()
    .alterConfigs({ type: 'broker', name: '' }, { 'leader.replication.throttled.rate': null })
  await untilInSync(client, 'moving', [2, 3, 4])
  await untilInSync(client, 'repairing', [1, 2, 3])
  await untilInSync(client, 'waiting', [1, 2, 5])
  const source = join(dataDir, 'node-1/partitions', `${(await describe(client, 'moving')).topicId}-0`)
  await until('the source has removed its replica', () => !existsSync(source))
  t.strictSame(await valuesOn(client, 'moving', 4), numbers(60))
  t.strictSame(await valuesOn(client, 'repairing', 2), numbers(60))
  t.strictSame(await valuesOn(client, 'waiting', 5), numbers(60))
  t.strictSame(running.errors, [])
})

t.test('a repair that 68264e8 has noted in forgotten/ is completed', async (t) => {
  const dataDir = unpack(t, '68264e8', 'unfinished')
  await using running = await start(dataDir, 3)
  await until('the replica is repaired', () => running.eventNames.includes('partition.repaired'))
  t.strictSame(await valuesOn(running.client, 'repairing', 2), numbers(10))
  t.notOk(existsSync(join(dataDir, 'node-2/forgotten')))
})

t.test('without an inventory, a missed topic is no loss, but a replica that vanishes later is', async (t) => {
  const dataDir = unpack(t, '68264e8', 'behind')
  await using running = await start(dataDir, 3)
  const { client, cluster } = running
  await untilInSync(client, 'meanwhile', [1, 2, 3])
  t.strictSame(await valuesOn(client, 'meanwhile', 3), numbers(10))
  t.strictSame(running.errors, [])

  const { topicId } = await describe(client, 'repairing')
  await cluster.brokers[1]!.kill()
  rmSync(join(dataDir, 'node-2/partitions', `${topicId}-0`), { recursive: true })
  await cluster.brokers[1]!.restart()
  await until('the replica is repaired', () => running.eventNames.includes('partition.repaired'))
  t.strictSame(await valuesOn(client, 'repairing', 2), numbers(10))
})
