import t from 'tap'
import {
  applyControlEntry,
  emptyManifest,
  type ManifestChange,
  type RemoteRange,
} from '../../../src/log/state/manifest.ts'
import { encodeManifestState } from '../../../src/log/state/manifest-format.ts'
import { objectKey, partitionPrefix } from '../../../src/log/state/object-key.ts'
import { depthOf, runToIndex } from '../../../src/remote/upload/decisions.ts'

const prefix = partitionPrefix('c'.repeat(22), '0'.repeat(36), 0)

function range(baseOffset: number, endOffset: number, depth: number): RemoteRange {
  const kind = depth === 0 ? 'records' : 'index'
  const key = objectKey(prefix, { kind, baseOffset, epoch: 1, id: '0'.repeat(16) })
  return {
    kind,
    depth,
    key,
    baseOffset,
    endOffset,
    bytes: 1,
    objectBytes: 1,
    lastAppendMs: 0,
    maxTimestamp: 0,
  }
}

t.test('the manifest stays small from 1,000 to 100,000 objects', async (t) => {
  let manifest = emptyManifest
  const apply = (change: ManifestChange): void => {
    manifest = applyControlEntry(manifest, { kind: 'manifest', revision: manifest.revision + 1, change })
  }
  let largest = manifest
  const mostEntries: number[] = []
  for (let objects = 1; objects <= 100_000; objects++) {
    apply({ type: 'uploaded', range: range(objects - 1, objects, 0), epochs: [] })
    if (manifest.entries.length > largest.entries.length) largest = manifest
    for (
      let run = runToIndex(manifest.entries, 64);
      run?.[0] !== undefined;
      run = runToIndex(manifest.entries, 64)
    )
      apply({ type: 'indexed', ranges: [range(run[0].baseOffset, objects, depthOf(run[0]) + 1)] })
    if (objects === 1000 || objects === 100_000) mostEntries.push(largest.entries.length)
  }
  t.strictSame(mostEntries, [79, 151])
  t.ok(encodeManifestState(largest).length < 25_000)
  t.strictSame([manifest.entries[0]?.kind, manifest.entries.at(-1)?.endOffset], ['records', 100_000])
})
