/** Creates the topic of a workload. */
import { setTimeout as sleep } from 'node:timers/promises'
import { Produce } from '../../src/protocol/apis/produce.ts'
import { LoadConnection } from '../load/connection.ts'
import { leadersOf } from '../load/leaders.ts'
import { makeTopic, payload } from '../load/topic.ts'
import type { Workload } from './workloads.ts'

const timeoutMs = 120_000

/** Returns when every partition has accepted a record, so that no turn pays for electing leaders or creating files. */
export async function createTopic(
  control: LoadConnection,
  topic: string,
  { partitions, brokers }: Workload,
  configs: Readonly<Record<string, string>>,
): Promise<void> {
  await makeTopic(control, topic, partitions, configs, brokers)
  // Kafka responds to CreateTopics before its brokers know the topic or have created its logs.
  for (const deadline = performance.now() + timeoutMs; ; await sleep(250)) {
    try {
      for (const { bootstrap, indexes } of await leadersOf(control, topic))
        await produceToAll(bootstrap, topic, indexes)
      return
    } catch (cause) {
      if (performance.now() > deadline)
        throw new Error(`${topic} is not ready after ${timeoutMs} ms`, { cause })
    }
  }
}

/** One request on one connection: a connection for each of 1,000 partitions would overflow Kafka's listen backlog. */
async function produceToAll(bootstrap: string, topic: string, indexes: readonly number[]): Promise<void> {
  const records = [payload(100, 100).batch]
  const topicData = [{ name: topic, partitionData: indexes.map((index) => ({ index, records })) }]
  const connection = await LoadConnection.open(bootstrap)
  const { responses } = await connection.ask(Produce, 7, { acks: -1, timeoutMs: 30_000, topicData })
  connection.close()
  const failed = responses[0]?.partitionResponses.find(({ errorCode }) => errorCode !== 0)
  if (failed !== undefined) throw new Error(`partition ${failed.index} has error ${failed.errorCode}`)
}
