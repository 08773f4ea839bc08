import t from 'tap'
import { applyClusterChange } from '../../../src/machines/cluster/apply.ts'
import { clusterImage } from '../../../src/machines/cluster/image.ts'
import { emptyClusterState } from '../../../src/machines/cluster/state.ts'
import { forgetTieredTopic } from '../../../src/machines/cluster/topics.ts'
import { TopicDeletions } from '../../../src/remote/upload/topic-deletions.ts'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { SimObjectStore } from '../../../src/testkit/world/sim-object-store.ts'
import { VirtualClock } from '../../../src/testkit/world/virtual-clock.ts'

const id = '11111111-1111-4111-8111-111111111111'

t.test(
  'the cluster remembers a deleted topic that was ever tiered, until it is told to forget it',
  async (t) => {
    const state = emptyClusterState()
    const forget = () => forgetTieredTopic(state, { type: 'forgetTieredTopic', id }).changes
    const configs = new Map([['remote.storage.enable', 'true']])
    applyClusterChange(state, { type: 'levelFinalized', level: 4 })
    applyClusterChange(state, { type: 'topicCreated', name: 'orders', id, placements: [[1]], configs })
    applyClusterChange(state, { type: 'topicConfigsChanged', id, configs: new Map() })
    t.strictSame(forget(), [], 'not while it exists')
    applyClusterChange(state, { type: 'topicDeleted', id })
    t.strictSame([...clusterImage.decode(clusterImage.encode(state)).formerlyTiered], [id])
    for (const change of forget()) applyClusterChange(state, change)
    t.equal(state.formerlyTiered.size, 0)
  },
)

t.test('a topic is forgotten when its prefix has stayed empty for ten minutes', async (t) => {
  const world = { clock: new VirtualClock(), random: new SeededRandom(1) }
  const store = new SimObjectStore(world)
  const totals = { uploadedBytes: 0, uploadedObjects: 0, removedObjects: 0 }
  const pending = new Set([id])
  const deletions = new TopicDeletions(
    {
      store,
      world,
      totals,
      clusterId: 'ours',
      noticeMs: 1000,
      deleteDelayMs: () => 0,
      onEvent() {},
    },
    { pending: () => [...pending], forget: async (topicId) => void pending.delete(topicId) },
  )
  const pass = async (minutes: number): Promise<void> => {
    for (let left = minutes; left > 0; left--)
      await Promise.all([deletions.run(), world.clock.advance(60_000)])
  }
  const others = [`theirs/${id}/0/a`, 'ours/another/0/a']
  const own = Array.from({ length: 2500 }, (_, n) => `ours/${id}/${n % 3}/${n}`)
  for (const key of [...others, ...own, `ours/manifests/${id}/0/1-1-0-1-00000000.json`])
    store.objects.set(key, Buffer.alloc(1))
  await pass(8)
  store.objects.set(`ours/${id}/0/late`, Buffer.alloc(1))
  await pass(8)
  t.strictSame([[...store.objects.keys()], totals.removedObjects, pending.size], [others, 2501, 1])
  await pass(4)
  t.equal(pending.size, 0)
})

function delayedDeletion() {
  const world = { clock: new VirtualClock(), random: new SeededRandom(1) }
  const store = new SimObjectStore(world)
  const totals = { uploadedBytes: 0, uploadedObjects: 0, removedObjects: 0 }
  const pending = new Set([id])
  const object = `ours/${id}/0/a`
  const addCopy = () => store.objects.set(`ours/manifests/${id}/0/1-1-0-1-00000000.json`, Buffer.alloc(1))
  store.objects.set(object, Buffer.alloc(1))
  addCopy()
  /** Each call is a new controller, and the delay is 320 minutes. */
  const control = async (minutes: number): Promise<void> => {
    const deletions = new TopicDeletions(
      {
        store,
        world,
        totals,
        clusterId: 'ours',
        noticeMs: 1000,
        deleteDelayMs: () => 19_200_000,
        onEvent() {},
      },
      { pending: () => [...pending], forget: async (topicId) => void pending.delete(topicId) },
    )
    for (let left = minutes; left > 0; left--)
      await Promise.all([deletions.run(), world.clock.advance(60_000)])
  }
  return { store, totals, pending, addCopy, control, isKept: () => store.objects.has(object) }
}

t.test('the objects wait for the delay, which each controller continues', async (t) => {
  const { store, totals, pending, control, isKept } = delayedDeletion()
  for (let controllers = 0; controllers < 4; controllers++) await control(80)
  t.ok(isKept())
  t.ok(store.calls.put <= 40 && store.calls.list < 120, 'waiting costs a few requests in each step')
  await control(5)
  t.strictSame([store.objects.size, totals.removedObjects], [0, 1])
  await control(12)
  t.equal(pending.size, 0, 'an empty prefix does not wait again')
})

t.test('the delay begins again if the topic has had a leader since it was recorded', async (t) => {
  const { addCopy, control, isKept } = delayedDeletion()
  await control(300)
  addCopy()
  await control(320)
  t.ok(isKept())
  await control(5)
  t.notOk(isKept())
})
