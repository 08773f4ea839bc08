/** Finds out whether the target has the last copy of an application's state, because the source has lost its snapshots. */
import type { TopicPartition } from '../../../../client/client.ts'
import { describeSeries, findSnapshottedTopic } from '../../../../client/internal.ts'
import { seriesLabel } from '../../../protocol/snapshot-series.ts'
import type { CopyContext } from './copy-context.ts'
import type { LogClient } from './log-client.ts'

/** Whether the target has a snapshot or a hold of a name that the source lacks, although it has not retired it. */
export async function hasSourceLostState(
  { source, target }: CopyContext,
  { topic, partition }: TopicPartition,
): Promise<boolean> {
  if (!(await target.cleanup(topic)).keepsSnapshots) return false
  const describe = async ({ cluster }: LogClient) =>
    describeSeries(cluster, await findSnapshottedTopic(cluster, { topic, partition }), partition)
  const [inSource, inTarget] = await Promise.all([describe(source), describe(target)])
  return inTarget.series.some((copy) => {
    const versions = inSource.series.filter(({ name }) => name === copy.name)
    if (versions.length === 0) return !inSource.retired.includes(seriesLabel(copy))
    return copy.snapshots.length > 0 && versions.every(({ snapshots }) => snapshots.length === 0)
  })
}
