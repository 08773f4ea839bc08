/** `If-Match`: records are appended only if their partition still ends where the client has read it to. */
import { KafkaError, type ProducerRecord, type RecordMetadata } from '../../../client/client.ts'
import type { ConditionalProducer } from '../../gateway/conditional-producer.ts'
import { HttpProblem } from '../problem.ts'

/** `ifMatch`: the expected end offset, quoted as an entity tag is. */
export async function appendIfMatching(
  producer: ConditionalProducer,
  records: readonly ProducerRecord[],
  ifMatch: string,
): Promise<RecordMetadata[]> {
  const expectedEnd = Number(/^"?(\d{1,15})"?$/.exec(ifMatch.trim())?.[1] ?? Number.NaN)
  const [{ topic, partition = 0 } = { topic: '' }] = records
  if (Number.isNaN(expectedEnd) || records.some((record) => (record.partition ?? 0) !== partition)) {
    throw new HttpProblem(
      400,
      'Invalid condition',
      'If-Match takes one offset, and then all records go to one partition',
    )
  }
  try {
    return await producer.append({ topic, partition, expectedEnd, records })
  } catch (error) {
    if (!(error instanceof KafkaError) || error.code !== 'OFFSET_OUT_OF_RANGE') throw error
    throw new HttpProblem(412, 'Another writer was first', error.message, error.code)
  }
}
