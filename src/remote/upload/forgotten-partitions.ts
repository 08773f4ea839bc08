/**
 * Reports the histories that no leader will find, because the cluster's state has lost their topic, their partition or
 * that it was tiered, as after a return to old data directories. Nothing deletes their objects.
 */
import { Refused } from '../../base/errors.ts'
import { StoreFaulted } from '../../io/object-store.ts'
import { copiesPrefix, newestCopies } from '../manifest-copy.ts'
import type { UploadContext } from './tiered-partition.ts'

/** Returns false if the store or the controller is unavailable, and the check has to be repeated. */
export async function reportForgottenPartitions(
  context: Pick<UploadContext, 'store' | 'clusterId' | 'catchUp' | 'onEvent'>,
  expectsObjects: (topicId: string, index: number) => boolean,
): Promise<boolean> {
  const { store, clusterId, onEvent } = context
  try {
    const copies = await newestCopies(store, copiesPrefix(clusterId))
    const forgotten = () => copies.filter(({ topicId, index }) => !expectsObjects(topicId, index))
    if (forgotten().length > 0) await context.catchUp()
    for (const [topicId, { length }] of Map.groupBy(forgotten(), (copy) => copy.topicId)) {
      const message =
        `${store.url} has a history of ${length} of the partitions of the topic with id ${topicId}, but this cluster does not tier them, ` +
        'as after a recovery or a return to old data directories. The objects are kept, and `lograft topic restore` can bring them back'
      onEvent({ level: 'warn', event: 'remote.history.lost', message, topicId })
    }
    return true
  } catch (error) {
    if (error instanceof StoreFaulted || error instanceof Refused) return false
    throw error
  }
}
