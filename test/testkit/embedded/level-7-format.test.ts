// @slow
/** The tables, snapshots, standby and backup that release 0.8 wrote open without loss. */
import t from 'tap'
import { testStoredTables } from './stored-tables.ts'

testStoredTables(t, 'e5a44734')
