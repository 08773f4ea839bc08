/** After an early deletion, the last file has only deleted batches. Damage to it must not cost the later ones. */
import t from 'tap'
import { type Bench, readAll } from '../fixture.ts'
import { Store } from './fixture.ts'

const damages: Record<string, (bench: Bench, path: string) => void> = {
  'a missing file': ({ mount }, path) => mount.remove(path),
  'a short file': ({ disk }, path) => disk.damage(path, (bytes) => bytes.subarray(0, 80)),
  'a wrong byte': ({ disk }, path) => disk.damage(path, (bytes) => bytes.fill(1, 70, 71)),
}

for (const [name, damage] of Object.entries(damages)) {
  t.test(`the batches after the log start are replayed despite ${name}`, async (t) => {
    const store = new Store({ partitions: 1 })
    const { first, bench } = store
    const path = `${first.directory}/${'0'.repeat(20)}.log`
    await store.prepare()
    await store.rounds(3)
    await first.advanceLogStart(4)
    bench.kill()
    // A power loss keeps only the synced batch.
    bench.disk.damage(path, (bytes) => bytes.subarray(0, first.log.sizeBytes / 4))
    damage(bench, path)
    await store.start()
    t.same(await readAll(first.log), first.model.records(4, 8))
  })
}
