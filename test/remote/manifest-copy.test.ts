/** A copy of a manifest comes from outside the cluster, so a correct checksum does not make it usable. */
import { strict as assert } from 'node:assert'
import t from 'tap'
import { copyKey, encodeCopy, parseCopy, readCopy } from '../../src/remote/manifest-copy.ts'
import { whole } from '../support/whole.ts'

const name = { clusterId: 'old', topicId: 'id', index: 0 }
const sizes = { bytes: 100, objectBytes: 200, lastAppendMs: 1, maxTimestamp: -1 }
const entries = [
  { kind: 'records', key: 'old/id/0/a.log', baseOffset: 2, endOffset: 5, ...sizes },
  { kind: 'index', depth: 1, key: 'old/id/0/b.index', baseOffset: 5, endOffset: 9, ...sizes },
] as const
const manifest = { start: 3, entries, epochs: [{ epoch: 1, offset: 2 }] }
const intact = encodeCopy({ ...name, topicName: 'orders', partitions: 1, configs: { a: 'b' }, manifest })

function read(text: string) {
  const content = Buffer.from(text)
  const key = copyKey(name, { epoch: 1, revision: 1, start: 3, sequence: 1 }, content)
  const stored = parseCopy({ key, size: content.length }) ?? assert.fail(key)
  return readCopy({ get: async (_, into) => content.copy(into) }, stored)
}

t.test('an edited copy is damaged unless it is well-formed', async (t) => {
  t.match(await read(intact.toString()), whole({ manifest }))
  const edits = [
    [/^.*/, 'null'],
    [/}$/m, 'no end'],
    ['"orders"', '7'],
    ['"partitions":1', '"partitions":4000000000'],
    ['"a":"b"', '"a":null'],
    ['"start":3', '"start":1'],
    ['"start":3', '"start":5'],
    ['"baseOffset":5', '"baseOffset":6'],
    ['"endOffset":9', '"endOffset":1e300'],
    ['"records"', '"other"'],
    ['"depth":1', '"depth":0'],
    ['"objectBytes":200', '"objectBytes":1e12'],
    ['old/id/0/a.log', '../a.log'],
    ['"epoch":1', '"epoch":2147483647'],
    ['"epochs"', '"other"'],
  ] as const
  for (const [from, to] of edits)
    await t.rejects(read(intact.toString().replace(from, to)), { message: /is damaged: it is not/ }, to)
})

t.test('a copy in a newer format asks for an upgrade', (t) =>
  t.rejects(read('{"format":3}'), { name: 'UpgradeRequired' }),
)
