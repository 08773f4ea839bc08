/** The CPU time of a broker, its threads included, with and without `lograft.validate.compressed`. */
import { codecs } from '../../src/records/codecs.ts'
import { produceThroughput } from '../load/produce.ts'
import { inTurns, medianOf, type Sample, sampleOf } from '../load/sample.ts'
import { type Compressed, textPayload } from '../load/text.ts'
import { dropTopic, flushes, makeTopic } from '../load/topic.ts'
import type { Row, Suite } from '../report.ts'
import { type WarmBroker, withWarmBroker } from '../warm-broker.ts'

const partitions = 6
/** On the wire. The first is validated on the event loop, the second on a worker thread if it is compressed. */
const batchSizes = [16_384, 262_144]

export const validation: Suite = async ({ isQuick }) =>
  await withWarmBroker({ isQuick }, async (warm) => {
    const rows: Row[] = []
    for (const codec of codecs) {
      for (const batchBytes of batchSizes) {
        const payload = textPayload(codec, batchBytes)
        const bytes = isQuick ? 40e6 : 150e6
        const { validated, trusted } = await inTurns(isQuick ? 1 : 3, {
          validated: () => produceOnce(warm, payload, bytes, true),
          trusted: () => produceOnce(warm, payload, bytes, false),
        })
        const ratio = payload.plainBytes / payload.batch.length
        const cpu = medianOf(validated, 'cpuPerGigabyte')
        rows.push({
          codec,
          'batch B': payload.batch.length,
          'times smaller': ratio.toFixed(1),
          'trusted cpu s/GB': medianOf(trusted, 'cpuPerGigabyte').toFixed(2),
          'validated cpu s/GB': cpu.toFixed(2),
          'per GB uncompressed': (cpu / ratio).toFixed(2),
          'trusted MB/s': Math.round(medianOf(trusted, 'megabytesPerSecond')),
          'validated MB/s': Math.round(medianOf(validated, 'megabytesPerSecond')),
        })
      }
    }
    return rows
  })

async function produceOnce(
  { broker, bootstrap, control }: WarmBroker,
  payload: Compressed,
  bytes: number,
  validates: boolean,
): Promise<Sample> {
  const topic = 'validation'
  const configs = { 'flush.messages': flushes.unsynced, 'lograft.validate.compressed': String(validates) }
  await makeTopic(control, topic, partitions, configs)
  const load = { bootstrap, topic, partitions, payload, connections: partitions, inFlight: 5, bytes }
  const sample = await sampleOf([broker.pid], () => produceThroughput({ ...load, acks: -1 }))
  await dropTopic(control, topic)
  return sample
}
