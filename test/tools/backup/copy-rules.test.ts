import t from 'tap'
import { emptyCopy, isEquallyCompacted } from '../../../src/tools/backup/create/copy-rules.ts'
import type { LogDescription } from '../../../src/tools/backup/create/source.ts'

const logOf = (leaderEpoch: number, isTiered: boolean): LogDescription => ({
  ...{ errorCode: 0, errorMessage: null, leaderEpoch, isTiered, isRestored: false, remote: null },
  ...{ startOffset: 0, uploadedEnd: 0, endOffset: 9, cleanOffset: 0 },
  ...{ deleteRetentionMs: 1000, sizeBytes: 900, remainingBytes: 900 },
})

t.test('a copy continues across a gap under a new leader only if the topic was and is tiered', async (t) => {
  for (const was of [false, true]) {
    const copy = emptyCopy({ topic: 'orders', topicId: 'id', index: 0 }, logOf(1, was))
    for (const is of [false, true]) t.equal(isEquallyCompacted(copy, logOf(2, is)), was && is)
  }
})

t.test('a copy of a tiered topic does not continue if the log shows a compaction since', async (t) => {
  const copy = emptyCopy({ topic: 'orders', topicId: 'id', index: 0 }, logOf(1, true))
  t.ok(
    isEquallyCompacted(copy, { ...logOf(1, true), cleanOffset: 3, uploadedEnd: 6 }),
    'its local start has moved',
  )
  t.notOk(isEquallyCompacted(copy, { ...logOf(1, true), cleanOffset: 6, uploadedEnd: 3 }))
})
