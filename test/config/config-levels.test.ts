/** test/upgrade/config-levels.test.ts also compares the levels, and the values, with those of the previous release. */
import { readFileSync } from 'node:fs'
import t from 'tap'
import { levelOfValue } from '../../src/config/row.ts'
import { newestLevel } from '../../src/machines/cluster/features.ts'
import { storedRows } from './stored-rows.ts'

/** The configs of the base level, which need no mark. */
const oldest = readFileSync(new URL('../fixtures/configs-without-level.txt', import.meta.url), 'utf8').split(
  /\r?\n/,
)

t.test('every new config that the cluster stores has a feature level', async (t) => {
  const forgotten = storedRows
    .filter(({ row }) => row.since === undefined)
    .map(({ resource, name }) => `${resource} ${name}`)
    .filter((config) => !oldest.includes(config))
  t.strictSame(forgotten, [], 'give these rows `since`, with the feature level of the next release')
})

t.test('no config or value needs a level that this release cannot reach', async (t) => {
  const unreachable = storedRows.filter(
    ({ row }) => Math.max(row.since ?? 0, ...Object.values(row.valuesSince ?? {})) > newestLevel,
  )
  t.strictSame(
    unreachable.map(({ name }) => name),
    [],
  )
})

t.test('a value has the level of its config, unless it was added later', async (t) => {
  const levels = { since: 10, valuesSince: { zstd: 11 } }
  t.strictSame(
    ['gzip', 'zstd', 'constructor'].map((text) => levelOfValue(levels, text)),
    [10, 11, 10],
  )
})
