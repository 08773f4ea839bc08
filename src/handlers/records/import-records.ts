/** ImportRecords: appends batches from another cluster at their original offsets. `lograft migrate` sends it. */
import { Refused } from '../../base/errors.ts'
import { sumOf } from '../../base/sum.ts'
import type { Broker } from '../../broker/broker.ts'
import { isInternalTopic } from '../../broker/partitions/internal-topics.ts'
import type { Partition } from '../../broker/partitions/partition.ts'
import { withTimeout } from '../../io/waiting.ts'
import { ImportRecords, importedMarkersMax, importedOffsetsMax } from '../../protocol/apis/import-records.ts'
import type { RequestOf } from '../../protocol/notation.ts'
import { schemasTopicName } from '../../protocol/schemas-topic.ts'
import { fillGaps } from '../../records/gaps.ts'
import { findPartitionOf } from '../find-partition.ts'
import { handler } from '../handler.ts'
import { catchRefused, mapBounded, noError } from '../request-parts.ts'
import { importRecordsAccess } from './access.ts'

type Import = RequestOf<typeof ImportRecords>['topics'][number]['partitions'][number]

const noBatches = Buffer.alloc(0)

export const importRecordsHandler = handler(
  ImportRecords,
  importRecordsAccess,
  async ({ topics, timeoutMs }, { broker }) => {
    const deadlineMs = broker.world.clock.monotonic() + timeoutMs
    const parts = topics.flatMap(({ topicId, partitions }) => partitions.map((part) => ({ topicId, part })))
    const errors = await mapBounded(parts, ({ topicId, part }) =>
      catchRefused(
        async () => {
          await importInto(broker, findImportable(broker, topicId, part.index), part, deadlineMs)
          return noError
        },
        (error) => error,
      ),
    )
    let at = 0
    return {
      topics: topics.map(({ topicId, partitions }) => ({
        topicId,
        partitions: partitions.map(({ index }) => ({ index, ...(errors[at++] ?? noError) })),
      })),
    }
  },
  // Requests can be pipelined, because each states the log end offset that it expects.
  { ordering: 'pipelined', releasesFrame: true },
)

/** @throws Refused if the topic is unknown or internal, or if this broker cannot serve the partition */
function findImportable(broker: Broker, topicId: string, index: number): Partition {
  const topic = broker.image.topics.byId(topicId)
  if (topic === undefined) throw new Refused('UNKNOWN_TOPIC_ID')
  if (isInternalTopic(topic.name) || topic.name === schemasTopicName)
    throw new Refused('INVALID_TOPIC_EXCEPTION', `topic '${topic.name}' is internal`)
  const partition = findPartitionOf(broker, topic, index)
  if (typeof partition === 'string') throw new Refused(partition)
  return partition
}

/** @throws Refused if the offsets or batches are invalid, or if the batches are not committed in time */
async function importInto(broker: Broker, partition: Partition, part: Import, deadlineMs: number) {
  const { expectedEnd, endOffset, logStartOffset } = part
  if (endOffset < Math.max(expectedEnd, logStartOffset) || endOffset - expectedEnd > importedOffsetsMax) {
    const range = `from offset ${expectedEnd} to ${endOffset}, with the log start at ${logStartOffset}`
    throw new Refused('INVALID_REQUEST', `records cannot be imported ${range}`)
  }
  if (sumOf(part.hidden, ({ from, end }) => Math.abs(end - from)) > importedMarkersMax)
    throw new Refused('INVALID_REQUEST', `an import may have at most ${importedMarkersMax} hidden offsets`)
  const verdict = await broker.validator.validateImport(partition, part.records[0] ?? noBatches)
  if ('code' in verdict) throw new Refused(verdict.code, verdict.detail)
  const batches = fillGaps(verdict.records, expectedEnd, endOffset, part.hidden)
  const complete = async (): Promise<void> => {
    await partition.appendImported(batches, expectedEnd)
    if (logStartOffset > partition.start) await partition.deleteRecords(logStartOffset)
  }
  const { clock } = broker.world
  await withTimeout(clock, complete(), partition.commitTimeoutMs(deadlineMs - clock.monotonic()), () => {
    throw new Refused('REQUEST_TIMED_OUT', 'not committed within the timeout, but it may still be')
  })
}
