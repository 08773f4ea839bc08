import { existsSync } from 'node:fs'
import t from 'tap'
import { brokerEntries, entriesAnywhere, replicaEntries } from '../../../src/broker/storage/layout.ts'
import * as names from '../../../src/log/files/names.ts'
import { isDeclared } from '../../support/declared-files.ts'

const root = new URL('../../../', import.meta.url)
const replica = '00000000-0000-0000-0000-00000000000a-0.7'

void t.test('only declared names are accepted, and only in their place', async (t) => {
  const declared = ['clock', 'identity.json.tmp', `damaged/${replica}.17.tail/vote`, 'brokers/1001/wal']
  const others = [
    'vote',
    'clocks',
    'wal/notes',
    `partitions/${replica}/clock`,
    'partitions/orders-0',
    'brokers/1001/x',
  ]
  t.strictSame([...declared, ...others].filter(isDeclared), declared)
})

void t.test('every name that the log knows is declared', async (t) => {
  const files = Object.entries(names).flatMap(([key, name]) =>
    key.endsWith('Name') && typeof name === 'string' ? [name] : [],
  )
  t.ok(files.length > 5)
  t.strictSame(
    [...files, names.swapName(1, 2)].filter((file) => !isDeclared(`partitions/${replica}/${file}`)),
    [],
  )
})

void t.test('every writer is a directory of src', async (t) => {
  const writers = [...brokerEntries, ...replicaEntries, ...entriesAnywhere].map(([, writer]) => writer)
  t.strictSame(
    writers.filter((writer) => !writer.includes(' ') && !existsSync(new URL(`src/${writer}`, root))),
    [],
  )
})
