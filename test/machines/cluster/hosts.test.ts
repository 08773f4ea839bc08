/** New partitions get at most one replica on each host. */
import t from 'tap'
import { sharingHost } from '../../../src/base/hosts.ts'
import { cluster } from '../../../src/machines/cluster/cluster.ts'
import type { ClusterState } from '../../../src/machines/cluster/state.ts'
import { ask, clusterOn, createTopic, registration } from './decisions.ts'

const placed = (state: ClusterState, name = 'orders') => state.topics.byName(name)?.placements ?? []

t.test('replicas lie on different hosts, and the brokers of a host share its load', async (t) => {
  for (const hosts of ['aabbcc', 'abcabc', 'aaaabc', 'aa..', 'aaabbbcccddd']) {
    const state = clusterOn(hosts)
    createTopic(state, 'orders', { partitions: 120, replicationFactor: 3 })
    const crowded = placed(state).filter((replicas) => sharingHost(state.brokers, replicas).length > 0)
    t.strictSame(crowded, [], hosts)
    const onA = [...hosts].flatMap((host, at) => (host === 'a' ? [at + 1] : []))
    const counts = onA.map((id) => placed(state).filter((replicas) => replicas.includes(id)).length)
    t.ok(Math.max(...counts) - Math.min(...counts) <= 1, `${hosts}: ${counts}`)
  }
})

t.test('racks come on top of hosts', async (t) => {
  const state = clusterOn('aabbccdd', 'xxxxxxyy')
  createTopic(state, 'orders', { partitions: 16, replicationFactor: 3 })
  for (const replicas of placed(state)) {
    t.strictSame(sharingHost(state.brokers, replicas), [])
    t.equal(new Set(replicas.map((id) => state.brokers.get(id)?.rack)).size, 2)
  }
})

t.test('an unreachable host gets a replica before a host gets two', async (t) => {
  const state = clusterOn('aabbcc')
  createTopic(state, 'orders', { partitions: 6, replicationFactor: 3, unreachable: [2, 5, 6] })
  for (const replicas of placed(state)) {
    t.strictSame(sharingHost(state.brokers, replicas), [])
    t.notOk(replicas.includes(2), 'a host with a reachable broker uses that one')
  }
})

t.test('a factor above the number of hosts is refused, and an assignment is honoured', async (t) => {
  const state = clusterOn('aaa')
  t.match(createTopic(state, 'orders', { replicationFactor: 2 }), {
    refused: 'INVALID_REPLICATION_FACTOR',
    detail: /more than the 1 host of this cluster: its 3 brokers share hosts \(lograft\.host\)/,
  })
  createTopic(state, 'orders', { assignment: [[1, 2]] })
  t.strictSame(placed(state), [[1, 2]])
})

t.test('a changed host is recorded, and below level 4 an unchanged one too', async (t) => {
  const now = { wallMs: 0, monotonicMs: 0 }
  const state = clusterOn('.')
  ask(state, registration(1, { hostName: 'a' }))
  t.equal(cluster.image.decode(cluster.image.encode(state)).brokers.get(1)?.hostName, 'a')
  t.equal(cluster.decide(state, registration(1, { hostName: 'a' }), now, 7).changes.length, 0)
  state.finalizedLevel = 3
  t.equal(cluster.decide(state, registration(1, { hostName: 'a' }), now, 7).changes.length, 1)
})
