import t from 'tap'
import { errorCode } from '../../../src/base/error-codes.ts'
import { Produce } from '../../../src/protocol/apis/produce.ts'
import { BatchBuilder } from '../../../src/records/records.ts'
import { startHandlers } from '../../handlers/fixture.ts'
import { whole } from '../../support/whole.ts'

function batchOf(keys: readonly (string | null)[], codec: 'none' | 'zstd'): Buffer {
  const builder = new BatchBuilder({ codec })
  const timestamp = 1_700_000_000_000
  for (const key of keys)
    builder.append({ timestamp, key: key === null ? null : Buffer.from(key), value: null })
  return builder.build()
}

t.test('a compacted topic refuses records without a key and names them', async (t) => {
  const produce = async (policy: string, batch: Buffer) => {
    const { ask, replicas } = startHandlers({ configs: { 'cleanup.policy': policy } })
    const partitionData = [{ index: 0, records: [batch] }]
    const answer = await ask(Produce, 9, {
      ...{ transactionalId: null, acks: 1, timeoutMs: 1000 },
      topicData: [{ name: 'events', partitionData }],
    })
    return { ...answer?.responses[0]?.partitionResponses[0], end: replicas[0].end }
  }
  for (const codec of ['none', 'zstd'] as const) {
    for (const policy of ['compact', 'compact,delete']) {
      t.match(
        await produce(policy, batchOf(['a', null, '', null], codec)),
        whole({
          errorCode: errorCode('INVALID_RECORD'),
          errorMessage: 'record 1 of the batch has no key, and events-0 is compacted',
          recordErrors: [
            { batchIndex: 1, batchIndexErrorMessage: /needs a key/ },
            { batchIndex: 3, batchIndexErrorMessage: /needs a key/ },
          ],
          end: 0,
        }),
      )
      t.match(
        await produce(policy, batchOf(['a', ''], codec)),
        { errorCode: 0, end: 2 },
        'an empty key is a key',
      )
    }
    t.match(await produce('delete', batchOf([null], codec)), { errorCode: 0, end: 1 })
  }
})
