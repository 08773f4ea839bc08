/** Apache Kafka expires the marks of replayed dead letters like other committed offsets. lograft keeps them. */
import type { Admin } from '../../../../client/client.ts'
import { featureLevelOf, numericConfig } from '../../../../client/internal.ts'

/**
 * Returns the time before which a dead letter may have been replayed although it has no mark. A mark is younger than its
 * dead letter, so a later dead letter still has its mark. Returns Infinity if the brokers' retention cannot be read.
 */
export function marksExpiredBefore(admin: Admin): Promise<number> {
  return admin.withCluster(async (cluster) => {
    if ((await featureLevelOf(cluster)) > 0) return -Infinity
    const { brokers } = await cluster.metadata.fetch([], false)
    const retentions = await Promise.all(
      brokers.map(({ nodeId }) =>
        numericConfig(cluster, { type: 'broker', name: String(nodeId) }, 'offsets.retention.minutes'),
      ),
    )
    const minutes = Math.min(...retentions.map((one) => one ?? -Infinity))
    return cluster.clock.now() - minutes * 60_000
  }, 'the retention of marks')
}
