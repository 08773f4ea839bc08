import { Refused } from '../../base/errors.ts'
import { restorePartition } from '../../broker/topic-restore.ts'
import { onTopic } from '../../protocol/acl.ts'
import { RestorePartitions } from '../../protocol/apis/restore-partitions.ts'
import { findPartition } from '../find-partition.ts'
import { handler } from '../handler.ts'
import { catchRefused, mapBounded, noError } from '../request-parts.ts'
import { restorePartitionsAccess } from './access.ts'

export const restorePartitionsHandler = handler(
  RestorePartitions,
  restorePartitionsAccess,
  async ({ topic, source, partitions, histories }, { broker, permissions }) => {
    const mayRead = (name: string): boolean => permissions?.check(onTopic('Read', name)) ?? true
    const chosen = new Map(histories.map(({ partition, id }) => [partition, id]))
    const restore = async (index: number) => {
      const partition = findPartition(broker, topic, index)
      if (typeof partition === 'string') throw new Refused(partition)
      return {
        ...noError,
        ...(await restorePartition(broker, partition, source, chosen.get(index), mayRead)),
      }
    }
    const rows = await mapBounded(partitions, (index) =>
      catchRefused(
        () => restore(index),
        (error) => error,
      ),
    )
    return { ...noError, partitions: rows }
  },
)
