import t from 'tap'
import { perSegment, TieredCluster } from './fixture.ts'

t.test('a segment that is damaged on the leader is patched before it is uploaded', (t) =>
  TieredCluster.run({ configs: { 'remote.storage.enable': 'false' } }, async (tier, cluster) => {
    await tier.produce(2 * perSegment + 1)
    await cluster.pass(5000)
    const damaged = tier.leaderId
    const { disk, dataDir } = cluster.machine(tier.leaderId)
    const path = `${dataDir}/${tier.directory}/${'0'.repeat(20)}.log`
    disk.damage(path, (bytes) => bytes.fill(0xff, 100, 101))
    await tier.alter({ 'remote.storage.enable': 'true' })
    await cluster.until(() => cluster.eventsOf(damaged, 'partition.repaired').length > 0)
    await tier.settle()
    t.not(tier.keys.length, 0)
    t.strictSame(await tier.recordsOn(), tier.sent)
  }),
)
