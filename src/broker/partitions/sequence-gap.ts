import { Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { Partition } from './partition.ts'
import { producerSequence } from './refused-sequences.ts'

/**
 * The error for a batch that a partition refused with `gap`, because batches before it are missing. A leader
 * that has not noticed its successor lacks what the successor has, so it must first confirm that it still
 * leads.
 */
export async function refusalOfGap(
  { replica, refusedSequences, name }: Partition,
  records: Buffer,
  gap: Refused,
  onEvent: (event: BrokerEvent) => void,
): Promise<Refused> {
  const sequence = producerSequence(records)
  try {
    await replica.confirmLeadership()
  } catch (error) {
    if (!(error instanceof Refused)) throw error
    refusedSequences.refused(sequence, error.code)
    return error
  }
  onEvent({
    level: 'info',
    event: 'produce.sequence.missing',
    message: `${name} is missing batches that a producer has sent or abandoned: ${gap.detail}`,
    partition: name,
  })
  return gap
}
