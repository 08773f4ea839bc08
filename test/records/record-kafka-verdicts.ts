/**
 * Sends the batches of unusual-batches.ts to a broker and prints its responses:
 *
 *     node build/test/records/record-kafka-verdicts.js HOST:PORT > test/records/fixtures/kafka-verdicts.json
 */
import { setTimeout } from 'node:timers/promises'
import { LoadConnection } from '../../bench/load/connection.ts'
import { makeTopic } from '../../bench/load/topic.ts'
import { errorName } from '../../src/base/error-codes.ts'
import { Produce } from '../../src/protocol/apis/produce.ts'
import { topicConfigs, unusualBatches } from './unusual-batches.ts'

/** Kafka responds to CreateTopics before the partitions have a leader. */
const leadersMs = 5000

const connection = await LoadConnection.open(process.argv[2] ?? '127.0.0.1:9092')
for (const [name, configs] of Object.entries(topicConfigs)) await makeTopic(connection, name, 1, configs)
await setTimeout(leadersMs)
const verdicts: Record<string, string> = {}
for (const { name, topic, version, bytes } of unusualBatches()) {
  const topicData = [{ name: topic, partitionData: [{ index: 0, records: [bytes] }] }]
  const { responses } = await connection.ask(Produce, version, { acks: -1, timeoutMs: 30_000, topicData })
  const { errorCode = -1, recordErrors = [] } = responses[0]?.partitionResponses[0] ?? {}
  verdicts[name] = [errorName(errorCode), ...recordErrors.map(({ batchIndex }) => batchIndex)].join(' ')
}
connection.close()
console.log(JSON.stringify(verdicts, null, 2))
