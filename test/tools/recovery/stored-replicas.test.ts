import t from 'tap'
import { verifyReplicas } from '../../../src/tools/recovery/stored-replicas.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'
import { whole } from '../../support/whole.ts'

t.test('an identity with which the broker does not start is damage', (t) =>
  SimulatedCluster.run({ brokers: 1 }, async (cluster) => {
    await cluster.start()
    await cluster.stop()
    const { mount: disk, dataDir: path } = cluster.machine(1)
    const findings = async () => (await verifyReplicas({ disk, path, expandedBytesMax: 1 << 20 })).findings
    t.strictSame(await findings(), [])
    cluster.write(1, 'identity.json', '\0')
    t.match(
      await findings(),
      whole([{ kind: 'damage', path: `${path}/identity.json`, detail: /is damaged/ }]),
    )
    await cluster.remove(1, 'identity.json')
    t.match(await findings(), whole([{ kind: 'damage', detail: /is missing/ }]))
  }),
)
