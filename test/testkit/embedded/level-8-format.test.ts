// @slow
/** What release 0.9 wrote opens without loss, and its queue and snapshot topics keep and delete the same records. */
import t from 'tap'
import { storedSeries } from './stored-series.ts'
import { testStoredTables } from './stored-tables.ts'

testStoredTables(t, 'd99da572', storedSeries)
