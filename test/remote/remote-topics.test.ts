/** Listing the topics of a cluster that still replaces its manifests, or whose manifests are damaged. */
import t from 'tap'
import { type StoreFailure, StoreFaulted } from '../../src/io/object-store.ts'
import { copyKey, encodeCopy } from '../../src/remote/manifest-copy.ts'
import { RemoteTopics } from '../../src/remote/remote-topics.ts'
import { whole } from '../support/whole.ts'

const partition = { clusterId: 'old', topicId: '0b5c7f4e-8d1a-4f57-9a53-3f1f6f2f9c01', index: 0 }

class Store {
  readonly objects = new Map<string, Buffer>()
  downloads = 0
  beforeGet = (): void => {}

  /** Stores a manifest of partition 0 under a key of partition `index`. */
  add(start: number, index = 0, epoch = 1): void {
    const manifest = { start, entries: [], epochs: [] }
    const content = encodeCopy({ ...partition, topicName: 'orders', partitions: 1, configs: {}, manifest })
    const version = { epoch, revision: 1, start, sequence: 1 }
    this.objects.set(copyKey({ ...partition, index }, version, content), content)
  }

  async get(key: string, into: Buffer): Promise<number> {
    this.downloads++
    this.beforeGet()
    const content = this.objects.get(key)
    if (content === undefined) throw new StoreFaulted('missing', key)
    return content.copy(into)
  }

  async remove(keys: readonly string[]): Promise<void> {
    for (const key of keys) this.objects.delete(key)
  }

  async list(prefix: string, after = '') {
    const objects = [...this.objects]
      .filter(([key]) => key.startsWith(prefix) && key > after)
      .map(([key, { length }]) => ({ key, size: length }))
    return { objects, isTruncated: false }
  }
}

async function topicsIn(store: Store, name: string | null = null) {
  return (
    await new RemoteTopics(store).list(
      { clusterId: 'own', stateOf: () => 'present', currentHistory: async () => null },
      name,
      null,
    )
  ).topics
}

t.test('a history is listed once, as its newest copy describes it', async (t) => {
  const store = new Store()
  store.add(1)
  store.add(2)
  t.match(
    await topicsIn(store),
    whole([{ name: 'orders', partitions: [{ startOffset: 2, histories: { length: 1 } }] }]),
  )
})

t.test('a copy that is replaced before its download is looked up again', async (t) => {
  const store = new Store()
  store.add(0)
  store.beforeGet = () => {
    if (store.downloads > 2) return
    store.objects.clear()
    store.add(store.downloads)
  }
  t.match(await topicsIn(store), whole([{ partitions: [{ startOffset: 2, damage: null }] }]))
})

t.test('only a missing copy is retried, and not forever', async (t) => {
  const cases: [StoreFailure, number][] = [
    ['missing', 3],
    ['unavailable', 1],
    ['refused', 1],
  ]
  for (const [failure, downloads] of cases) {
    const store = new Store()
    store.add(0)
    store.beforeGet = () => {
      throw new StoreFaulted(failure, 'get')
    }
    await t.rejects(topicsIn(store), { name: 'StoreFaulted', failure })
    t.equal(store.downloads, downloads, failure)
  }
})

t.test('a copy under the key of a different partition damages only that partition', async (t) => {
  const store = new Store()
  store.add(5)
  store.add(5, 1)
  t.match(
    await topicsIn(store, 'orders'),
    whole([{ partitions: [{ startOffset: 5, damage: null }, { damage: /a different partition/ }] }]),
  )
})

t.test('a topic whose only copy is truncated is listed without a name', async (t) => {
  const store = new Store()
  store.add(0)
  for (const [key, content] of store.objects) store.objects.set(key, content.subarray(0, -1))
  t.match(await topicsIn(store), whole([{ name: null, partitions: [{ damage: /checksum/ }] }]))
  t.strictSame(await topicsIn(store, 'orders'), [])
})

t.test('a later, shorter history does not hide the longer one', async (t) => {
  const store = new Store()
  store.add(29)
  store.add(5, 0, 2)
  const histories = [
    { id: 1, endOffset: 29 },
    { id: 2, endOffset: 5 },
  ]
  t.match(await topicsIn(store), whole([{ partitions: [{ endOffset: 29, histories }] }]))
})

t.test('a cluster is offered only those of its own histories that it does not delete', async (t) => {
  const store = new Store()
  const offered = async (state: 'present' | 'beingDeleted' | 'absent') => {
    const { topics } = await new RemoteTopics(store).list(
      { clusterId: 'old', stateOf: () => state, currentHistory: async () => null },
      null,
      null,
    )
    return topics.map(({ partitions }) => partitions[0]?.histories.map(({ id }) => id))
  }
  store.add(28)
  t.strictSame([await offered('present'), store.downloads], [[], 0])
  store.add(29)
  t.strictSame(await offered('present'), [], 'a superseded copy is not a history')
  store.add(5, 0, 2)
  t.strictSame(await offered('present'), [[1]])
  t.strictSame(await offered('absent'), [[1, 2]])
  t.strictSame(await offered('beingDeleted'), [])
})
