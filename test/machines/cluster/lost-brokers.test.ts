/** New partitions while the brokers that a recovery has given up return. */
import t from 'tap'
import { cluster } from '../../../src/machines/cluster/cluster.ts'
import type { ClusterCommand } from '../../../src/machines/cluster/commands.ts'
import { newestLevel } from '../../../src/machines/cluster/features.ts'
import { checkAssignment, lostDiskId } from '../../../src/machines/cluster/placement.ts'

const uuid = (n: number) => `00000000-0000-4000-8000-${String(n).padStart(12, '0')}`

t.test('a lost broker counts for a majority when it has registered, not when it is admitted', async (t) => {
  let state = cluster.empty()
  const execute = (command: ClusterCommand): void => {
    for (const change of cluster.decide(state, command, { wallMs: 0, monotonicMs: 0 }, 7).changes) {
      const { key, value } = cluster.changes.encode(change)
      cluster.apply(state, cluster.changes.decode(key, value))
    }
    state = cluster.image.decode(cluster.image.encode(state))
  }
  const address = { host: 'host', port: 9092, rack: null, peerHost: 'host', peerPort: 9093 }
  const common = { ...address, maxLevel: newestLevel, freshClusterId: 'cluster' }
  const register = (id: number, diskId: string, diskEpoch = 0) =>
    execute({ type: 'registerBroker', id, diskId, diskEpoch, ...common })
  const admit = (freshDiskId: string) => execute({ type: 'replaceDisk', id: 2, freshDiskId })
  const assign = () => checkAssignment(state, [[1, 2]])
  const refusal = { code: 'INVALID_REPLICATION_FACTOR' }
  register(1, uuid(1))
  register(2, lostDiskId)
  t.throws(assign, refusal, 'before it returns')

  admit(uuid(2))
  t.throws(assign, refusal, 'the response may be lost, and the next admission would list the partition')
  admit(uuid(3))
  t.throws(assign, refusal, 'after a repeated admission')
  register(2, uuid(3), 4)
  t.doesNotThrow(assign, 'it has stored its new identity')
  admit(uuid(4))
  t.doesNotThrow(assign, 'a later loss of its disk has nothing to do with the recovery')
})
