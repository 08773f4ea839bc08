import t from 'tap'
import { emptyClusterState, type FactorSource } from '../../../src/machines/cluster/state.ts'
import { restoredCluster } from '../../../src/tools/backup/restore/restored-state.ts'

function restoredSource(replicas: number[], factorSource?: FactorSource): FactorSource | undefined {
  const old = emptyClusterState()
  const empty = { configs: new Map(), reassignments: new Map(), histories: new Map() }
  old.topics.add({
    name: 'a',
    id: 'a',
    placements: [replicas],
    ...empty,
    ...(factorSource && { factorSource }),
  })
  const target = { clusterId: 'new', nodeId: 1, skippedProducerIds: 0, untieredTopics: [] }
  return restoredCluster(old, target).topics.byName('a')?.factorSource
}

t.test('a restored topic grows if it had three replicas, or was meant to', async (t) => {
  t.equal(restoredSource([1, 2, 3], 'chosen'), 'default')
  t.equal(restoredSource([1, 2, 3]), 'default')
  t.equal(restoredSource([1], 'default'), 'default')
  t.equal(restoredSource([1], 'chosen'), 'chosen')
  t.equal(restoredSource([1]), undefined)
})

t.test('a restored topic that had two replicas does not count as having chosen one', async (t) => {
  t.equal(restoredSource([1, 2], 'chosen'), undefined)
  t.equal(restoredSource([1, 2], 'default'), 'default')
})
