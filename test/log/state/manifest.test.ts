import t from 'tap'
import { Reader } from '../../../src/base/bytes.ts'
import { decodeEntry, encodeEntry, needsLevel4 } from '../../../src/log/state/control-log-format.ts'
import {
  applyControlEntry,
  emptyManifest,
  epochsMax,
  type ManifestChange,
  type ManifestState,
  type RemoteRange,
} from '../../../src/log/state/manifest.ts'
import { decodeManifestState, encodeManifestState } from '../../../src/log/state/manifest-format.ts'
import { whole } from '../../support/whole.ts'

type ControlEntry = Parameters<typeof applyControlEntry>[1]

function range(baseOffset: number, endOffset: number): RemoteRange {
  const key = `${baseOffset}-${endOffset}`
  return {
    kind: 'records',
    key,
    baseOffset,
    endOffset,
    bytes: 100,
    objectBytes: 150,
    lastAppendMs: 5,
    maxTimestamp: -1,
  }
}

const uploaded = (from: number, to: number, epoch = 1): ManifestChange => ({
  type: 'uploaded',
  range: range(from, to),
  epochs: [{ epoch, offset: from }],
})
const index: RemoteRange = { ...range(10, 30), kind: 'index', depth: 1 }

/**
 * Builds one Raft log entry for each step. A number sets the log start offset. Any other step changes the manifest,
 * which lists the partition's data in remote storage.
 */
function controlEntriesOf(steps: readonly (ManifestChange | number)[]): ControlEntry[] {
  let revision = 0
  return steps.map((step) =>
    typeof step === 'number'
      ? { kind: 'logStart', offset: step }
      : { kind: 'manifest', revision: ++revision, change: step },
  )
}

const after = (...steps: (ManifestChange | number)[]): ManifestState =>
  controlEntriesOf(steps).reduce(applyControlEntry, emptyManifest)
const keysOf = ({ entries }: ManifestState): string[] => entries.map(({ key }) => key)

const history = controlEntriesOf([
  3,
  uploaded(0, 10),
  uploaded(10, 20, 2),
  uploaded(20, 30, 2),
  { type: 'indexed', ranges: [index] },
  { type: 'localStart', offset: 20 },
  12,
  { type: 'indexed', ranges: [range(10, 20), range(20, 30)] },
  { type: 'replaced', manifest: { start: 0, localStart: 0, entries: [], epochs: [], ownedEpoch: 7 } },
  uploaded(20, 25, 2),
])

t.test(
  'an upload counts only if it continues the manifest, or holds the start of an empty one',
  async (t) => {
    t.strictSame(keysOf(after(uploaded(0, 10), uploaded(5, 20), uploaded(11, 20), uploaded(10, 20))), [
      '0-10',
      '10-20',
    ])
    t.strictSame(keysOf(after(12, uploaded(0, 12), uploaded(13, 20), uploaded(10, 20))), ['10-20'])
  },
)

t.test('a change that was decided on an older revision has no effect', async (t) => {
  const manifest = after(uploaded(0, 10))
  t.equal(applyControlEntry(manifest, { kind: 'manifest', revision: 1, change: uploaded(10, 20) }), manifest)
})

t.test('the local start never passes what is uploaded, and the start never lies in a gap', async (t) => {
  t.equal(after(uploaded(0, 10), { type: 'localStart', offset: 11 }).localStart, 0)
  const evicted = [uploaded(0, 10), { type: 'localStart', offset: 10 }] as const
  t.match(after(...evicted), { start: 0, localStart: 10 })
  t.match(after(...evicted, { type: 'replaced', manifest: emptyManifest }), { start: 10, localStart: 10 })
})

t.test('the log start drops the entries and epochs below it, and the epochs are bounded', async (t) => {
  const manifest = after(uploaded(0, 10, 1), uploaded(10, 20, 2), uploaded(20, 30, 4), 15)
  t.strictSame(
    [keysOf(manifest), manifest.epochs.map(({ epoch }) => epoch)],
    [
      ['10-20', '20-30'],
      [2, 4],
    ],
  )
  const { epochs } = after(...Array.from({ length: epochsMax + 5 }, (_, at) => uploaded(at, at + 1, at)))
  t.strictSame([epochs.length, epochs[0]?.epoch], [epochsMax, 5])
})

t.test(
  'replaying control entries that a manifest includes already changes nothing at any step',
  async (t) => {
    for (let applied = 0; applied <= history.length; applied++) {
      const stored = history.slice(0, applied).reduce(applyControlEntry, emptyManifest)
      t.ok(
        history.slice(0, applied).every((controlEntry) => applyControlEntry(stored, controlEntry) === stored),
      )
    }
    t.match(
      history.reduce(applyControlEntry, emptyManifest),
      whole({
        start: 20,
        entries: [{ key: '20-25' }],
        ownedEpoch: 7,
      }),
    )
  },
)

t.test(
  'control entries and manifests are decoded as they were encoded, and need feature level 4',
  async (t) => {
    let manifest = emptyManifest
    for (const controlEntry of history) {
      manifest = applyControlEntry(manifest, controlEntry)
      const entry = {
        kind: 'controlEntry',
        placed: { controlEntry, offset: 40, position: 50, epoch: 2 },
      } as const
      t.strictSame(decodeEntry(encodeEntry(entry), 0)?.entry, entry)
      t.strictSame(decodeManifestState(new Reader(encodeManifestState(manifest))), manifest)
      t.equal(needsLevel4(controlEntry), controlEntry.kind === 'manifest')
    }
  },
)
