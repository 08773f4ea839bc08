/** A sweep removes an object only when it is certain that no index object lists it. */
import t from 'tap'
import { StoreFaulted } from '../../../src/io/object-store.ts'
import { type RemoteRange, restoredManifest } from '../../../src/log/state/manifest.ts'
import { objectKey } from '../../../src/log/state/object-key.ts'
import { buildIndexObject } from '../../../src/remote/object-format.ts'
import { ObjectSweep } from '../../../src/remote/upload/object-sweep.ts'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { SimObjectStore } from '../../../src/testkit/world/sim-object-store.ts'
import { VirtualClock } from '../../../src/testkit/world/virtual-clock.ts'

const prefix = 'cluster/topic/0/'

/** An index object for offsets 0 and 1, and two objects that it does not list: one within its range, one after it. */
function indexed() {
  const world = { clock: new VirtualClock(), random: new SeededRandom(1) }
  const store = new SimObjectStore(world)
  const put = (baseOffset: number, id: string): RemoteRange => {
    const key = objectKey(prefix, { kind: 'records', baseOffset, epoch: 1, id })
    store.objects.set(key, Buffer.alloc(2))
    const sizes = { bytes: 1, objectBytes: 2, lastAppendMs: 0, maxTimestamp: 0 }
    return { kind: 'records', key, baseOffset, endOffset: baseOffset + 1, ...sizes }
  }
  const { content, range } = buildIndexObject([put(0, 'listed'), put(1, 'listed')])
  const key = objectKey(prefix, { kind: 'index', baseOffset: 0, epoch: 1, id: 'index' })
  store.objects.set(key, Buffer.concat(content))
  const removed: string[] = []
  store.onWrite = (written) => removed.push(written)
  const sweep = async (): Promise<void> => {
    const totals = { uploadedBytes: 0, uploadedObjects: 0, removedObjects: 0 }
    const owner = {
      deletable: 'all',
      keptFrom: 0,
      keepsDropped: false,
      owns: () => true,
      async verify() {},
    } as const
    const objects = new ObjectSweep({ store, world, totals, intervalMs: 1000 }, prefix, owner)
    const manifest = restoredManifest({ start: 0, entries: [{ ...range, key, depth: 1 }], epochs: [] })
    await Promise.all([objects.step(manifest), world.clock.advance(1000)])
  }
  return { store, key, sweep, removed, within: put(1, 'stray').key, after: put(2, 'stray').key }
}

t.test('objects that an intact index does not list are removed', async (t) => {
  const { sweep, removed, within, after } = indexed()
  await sweep()
  t.strictSame(removed, [within, after])
})

for (const failure of ['missing', 'damaged']) {
  t.test(`all objects in the range of a ${failure} index are kept`, async (t) => {
    const { store, key, sweep, removed, after } = indexed()
    if (failure === 'missing') store.objects.delete(key)
    else store.objects.get(key)?.fill(7, 0, 8)
    await sweep()
    t.strictSame(removed, [after])
  })
}

t.test('nothing is removed while the store does not serve the index', async (t) => {
  const { store, sweep, removed } = indexed()
  store.get = () => Promise.reject(new StoreFaulted('unavailable', 'timed out'))
  await t.rejects(sweep(), { message: /timed out/ })
  t.strictSame(removed, [])
})
