/** Which names count as keeping a log from shrinking. */
import t from 'tap'
import { decodeCatalog, encodeCatalog } from '../../../src/broker/snapshots/catalog-record.ts'
import { stalledHolds, withNotes } from '../../../src/broker/snapshots/hold-notes.ts'
import {
  emptyCatalog,
  newSeries,
  type Series,
  type SeriesCatalog,
  type Use,
  withoutSeries,
} from '../../../src/broker/snapshots/series.ts'

const day = 86_400_000
const nowMs = 100 * day

function series(label: string, usedDay: number, savedOffset?: number, more: Partial<Series> = {}): Series {
  const [name = '', version = '1'] = label.split('/')
  const usedAtMs = usedDay * day
  const saved = { uploadId: label, sizeBytes: 1, checksum: 0, firstChunk: 0, at: 1, savedAtMs: usedAtMs }
  const snapshots = savedOffset === undefined ? [] : [{ ...saved, offset: savedOffset }]
  return { ...newSeries({ name, version: Number(version) }), usedAtMs, snapshots, ...more }
}

const catalogOf = (...all: Series[]): SeriesCatalog => ({ ...emptyCatalog, series: all })
const noted = (catalog: SeriesCatalog, hold: Series, use: Use, atDay: number, laterVersion = 0) =>
  withNotes(
    catalog,
    { ...hold, laterVersion },
    { use, nowMs: atDay * day, isTimeCertain: false, rollbackMs: day },
  )
const stalled = (catalog: SeriesCatalog, atMs = nowMs) =>
  stalledHolds(catalog, atMs, 50).map(({ name, cause, stalledMs }) => `${name}: ${cause} ${stalledMs / day}`)

const live = series('live', 100, 40)

t.test('an unused name counts only if it holds records that the others have saved', async (t) => {
  t.same(stalled(catalogOf(series('gone', 90, 10), live)), ['gone: unused 10'])
  t.same(stalled(catalogOf(series('gone', 90, 45, { keepsHistory: true }), live)), ['gone: unused 10'])
  t.same(stalled(catalogOf(series('resting', 94, 10), live)), [], 'within a week')
  t.same(stalled(catalogOf(series('gone', 90, 40), live)), [], 'it has saved as much')
  t.same(
    stalled(catalogOf(series('gone', 90, 10), series('audit', 100), live)),
    [],
    'a name in use needs them',
  )
  t.same(stalled(catalogOf(series('live/0', 50, 10), live)), [], 'an old version lapses by itself')
  t.same(stalled(catalogOf(series('gone', 90, 10), live), -Infinity), [], 'the clocks disagree')
})

t.test('the only name counts if it has recorded a use, and has not saved all records', async (t) => {
  t.same(stalled(catalogOf(series('gone', 90, 10))), ['gone: all unused 10'])
  t.same(stalled(catalogOf(series('gone', 90, 50))), [])
  t.same(stalled(catalogOf(series('default', 90, 10, { usedAtMs: 0 }))), [])
})

t.test('a name without any use counts from its note', async (t) => {
  const bare = series('default', 0)
  t.same(stalled(catalogOf(bare, live)), [])
  const catalog = noted(catalogOf(bare, live), live, 'continued', 80)
  t.same(stalled(catalog), ['default: unused 20'])
  t.equal(noted(catalog, bare, 'none', 90), catalog, 'nothing is written again')
  t.same(decodeCatalog(encodeCatalog(catalog))?.notes, catalog.notes)
  t.same(withoutSeries(catalog, [bare]).notes, [])
})

t.test('a version is blocked while it runs, and says that a later one has written', async (t) => {
  const old = series('live/1', 100, 10)
  const catalog = noted(catalogOf(series('live/2', 97), old), old, 'continued', 100, 2)
  t.same(stalled(catalog), ['live: later version 3'])
  t.equal(noted(catalog, old, 'begun', 100), catalog, 'an instance that starts has not read the log')
  t.same(stalled(noted(catalog, old, 'continued', 100)), [])
  for (const change of [{ unusedMs: day }, { keepsHistory: true }])
    t.same(stalled({ ...catalog, series: [{ ...old, ...change }] }), [])
})
