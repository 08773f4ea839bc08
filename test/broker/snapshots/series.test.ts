import t from 'tap'
import {
  emptyCatalog,
  lapsedVersions,
  newSeries,
  type SeriesCatalog,
  type Use,
  withHold,
  withSeries,
} from '../../../src/broker/snapshots/series.ts'

const dayMs = 86_400_000
const rollbackMs = 7 * dayMs
const series = (version: number, name = 'sums') => newSeries({ name, version })
const used = (catalog: SeriesCatalog, version: number, day: number, use: Use = 'continued', name = 'sums') =>
  withHold(catalog, series(version, name), { use, nowMs: day * dayMs, isTimeCertain: true, rollbackMs })
const lapsed = (catalog: SeriesCatalog) =>
  lapsedVersions(catalog.series, series(2), rollbackMs).map(({ version }) => version)
const deployed = used(used(used(emptyCatalog, 9, 1, 'begun', 'other'), 1, 1, 'begun'), 2, 1, 'begun')

t.test('a version lapses only by the time for which another version of its name is in use', async (t) => {
  t.strictSame(lapsed(used(deployed, 2, 7.9)), [])
  t.strictSame(lapsed(used(deployed, 2, 8)), [1])
  t.strictSame(lapsed(used(deployed, 2, 100, 'begun')), [], 'the service was down')
  t.strictSame(lapsed(used(deployed, 9, 100, 'continued', 'other')), [])
  t.strictSame(lapsed(used(used(deployed, 2, 8), 1, 8)), [], 'it has renewed its hold in time')
  t.equal(used(deployed, 2, -Infinity), deployed, 'the clocks disagree')
  t.equal(used(deployed, 2, 1.01), deployed, 'most renewals write nothing')
})

t.test('hourly renewals count in full, and a jump of the clocks as one of them', async (t) => {
  const renewed = (catalog: SeriesCatalog, day: number) =>
    withHold(catalog, series(2), { use: 'continued', nowMs: day * dayMs, isTimeCertain: false, rollbackMs })
  const afterHours = (length: number) =>
    Array.from({ length }, (_, hour) => 100 + (hour * 1.001) / 24).reduce(renewed, deployed)
  t.strictSame([1, 167, 168].map(afterHours).map(lapsed), [[], [], [1]])
})

t.test('the only state of a name never lapses', async (t) => {
  const snapshots = [
    { uploadId: 'a', offset: 1, sizeBytes: 0, checksum: 0, firstChunk: 0, at: 0, savedAtMs: 0 },
  ]
  const catalog = withSeries(used(deployed, 2, 100), series(1), { snapshots })
  t.strictSame(lapsed(catalog), [])
  t.strictSame(lapsed(withSeries(catalog, series(2), { snapshots })), [1])
})

t.test('the number of series is bounded', async (t) => {
  const full = { ...emptyCatalog, series: Array.from({ length: 64 }, (_, version) => series(version)) }
  t.throws(() => used(full, 64, 1), /retire one/)
})
