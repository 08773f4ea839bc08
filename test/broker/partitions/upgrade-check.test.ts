// @slow
/** A replica is restored when a release without coordinated compaction has cleaned what it still lacks. */
import t from 'tap'
import { whole } from '../../support/whole.ts'
import { CompactedCluster } from './compacted-cluster.ts'

/** Leaves on broker 1 what such a release does, which names its checkpoint differently. */
async function compactAsOlderRelease(cluster: CompactedCluster, ids: readonly number[]): Promise<void> {
  const { brokers } = cluster
  await cluster.churn(ids, 1)
  const directory = `/data/partitions/${brokers.partitionsOn(1)[0]}`
  brokers.diskOf(1).mount().rename(`${directory}/compacted-offset`, `${directory}/cleaner-offset-checkpoint`)
}

t.test('a replica that was behind is set aside and copied again', async (t) => {
  const cluster = await CompactedCluster.start(t)
  const { brokers } = cluster
  await cluster.send('kept', '1')
  await cluster.untilStored(3, 'kept=1')
  await brokers.stop(3)
  await compactAsOlderRelease(cluster, [1, 2])
  await brokers.start(3)
  await brokers.until(() => brokers.eventsOf(3, 'partition.repaired').length > 0)
  t.match(
    brokers.eventsOf(3, 'partition.quarantined'),
    whole([{ message: /an older release on broker 1 has compacted/ }]),
  )
  t.strictSame(await cluster.stateOn(3), { kept: '1' })
})

t.test('a replica that falls behind only after the upgrade keeps its log', async (t) => {
  const cluster = await CompactedCluster.start(t)
  const { brokers } = cluster
  await cluster.send('kept', '1')
  await compactAsOlderRelease(cluster, [1, 2, 3])
  await brokers.stop(3)
  await cluster.churn([1, 2], 2)
  await brokers.start(3)
  await brokers.clock.skip(2000)
  t.strictSame(await cluster.stateOn(3), { kept: '1' })
  t.strictSame(brokers.eventsOf(3, 'partition.quarantined'), [])
})
