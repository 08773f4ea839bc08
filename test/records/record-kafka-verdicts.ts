/**
 * Sends the batches of unusual-batches.ts to a broker and prints its responses:
 *
 *     node test/records/record-kafka-verdicts.ts HOST:PORT > test/records/fixtures/kafka-verdicts.json
 */
import { Client } from '../../client/client.ts'
import { Reader } from '../../src/base/bytes.ts'
import { errorName } from '../../src/base/error-codes.ts'
import { Writer } from '../../src/base/writer.ts'
import { Produce } from '../../src/protocol/apis/produce.ts'
import { Wire } from '../wire/raw.ts'
import { topicConfigs, unusualBatches } from './unusual-batches.ts'

const bootstrap = process.argv[2] ?? '127.0.0.1:9092'
const client = new Client({ bootstrap })
const topics = Object.entries(topicConfigs).map(([name, configs]) => ({ name, partitions: 1, configs }))
await client.admin().createTopics(topics)
// Kafka names a leader before it serves the partition, and this request retries until it does.
await client.admin().listOffsets(topics.map(({ name }) => ({ topic: name, partition: 0, at: 'end' })))
await client.close()

const connection = await Wire.open(bootstrap)
const verdicts: Record<string, string> = {}
for (const { name, topic, version, bytes } of unusualBatches()) {
  const topicData = [{ name: topic, partitionData: [{ index: 0, records: [bytes] }] }]
  const request = new Writer()
  Produce.encodeRequest(request, { acks: -1, timeoutMs: 30_000, topicData }, version)
  const headerVersion = Produce.requestHeaderVersion(version) === 2 ? 2 : 1
  const { buffer, at } = await connection.ask(Produce.key, version, request.toBuffer(), headerVersion)
  const { responses } = Produce.decodeResponse(new Reader(buffer.subarray(at)), version)
  const { errorCode = -1, recordErrors = [] } = responses[0]?.partitionResponses[0] ?? {}
  verdicts[name] = [errorName(errorCode), ...recordErrors.map(({ batchIndex }) => batchIndex)].join(' ')
}
connection.close()
console.log(JSON.stringify(verdicts, null, 2))
