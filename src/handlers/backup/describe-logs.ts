import { Faulted, Refused } from '../../base/errors.ts'
import type { Broker } from '../../broker/broker.ts'
import type { Partition } from '../../broker/partitions/partition.ts'
import { remoteBytesOf } from '../../broker/retention/tiers.ts'
import { DescribeLogs } from '../../protocol/apis/describe-logs.ts'
import type { RequestOf } from '../../protocol/notation.ts'
import { handler } from '../handler.ts'
import { untilCommitted } from '../records/until-committed.ts'
import { catchRefused, checkRepeats, noError } from '../request-parts.ts'
import { describeLogsAccess } from './access.ts'
import { readyLeader } from './ready-leader.ts'

type Requested = RequestOf<typeof DescribeLogs>['partitions'][number]

const commitWaitMs = 5000

export const describeLogsHandler = handler(DescribeLogs, describeLogsAccess, async (request, { broker }) => {
  checkRepeats(request.partitions.map(({ topicId, index }) => `${index} ${topicId}`))
  return {
    ...noError,
    partitions: await Promise.all(
      request.partitions.map((requested) =>
        catchRefused(
          () => describe(broker, requested, request.refersToRemote),
          (error) => error,
        ),
      ),
    ),
  }
})

/** Describes a log. Its end offset covers every record that was acknowledged before the request. @throws Refused */
async function describe(broker: Broker, { topicId, index, fromOffset }: Requested, refersToRemote: boolean) {
  const partition = readyLeader(broker, broker.image.topics.byId(topicId), index)
  const { replica, settings } = partition
  try {
    await untilCommitted(partition, broker.world.clock, commitWaitMs)
    await replica.confirmLeadership()
    const remote = refersToRemote ? referenceTo(broker, partition) : null
    const startOffset = remote?.entries.at(-1)?.endOffset ?? partition.start
    return {
      ...noError,
      leaderEpoch: replica.epoch,
      startOffset,
      endOffset: partition.highWatermark,
      cleanOffset: replica.log.cleanOffset,
      deleteRetentionMs: Math.min(settings.deleteRetentionMs, Number.MAX_SAFE_INTEGER),
      sizeBytes: replica.log.sizeBytes + (refersToRemote ? 0 : remoteBytesOf(partition)),
      remainingBytes: partition.bytesFrom(Math.max(fromOffset, startOffset), 'read_uncommitted'),
      remote,
    }
  } catch (error) {
    throw error instanceof Faulted ? new Refused('KAFKA_STORAGE_ERROR', error.message) : error
  }
}

/**
 * Returns the manifest, or null if nothing is uploaded. Uploads lie below the last stable offset, so every transaction
 * in them has its marker below the end offset that is described with them.
 */
function referenceTo({ settings, remoteTier }: Broker, { replica }: Partition) {
  const { start, entries, epochs } = replica.log.manifest
  if (entries.length === 0) return null
  const ranges = entries.map((range) => ({
    ...range,
    depth: range.kind === 'records' ? 0 : (range.depth ?? 1),
  }))
  return {
    url: settings.get('lograft.remote.url'),
    endpoint: remoteTier?.store.endpoint ?? '',
    deleteDelayMs: Math.min(settings.get('lograft.remote.delete.delay.ms'), Number.MAX_SAFE_INTEGER),
    start,
    entries: ranges,
    epochs,
  }
}
