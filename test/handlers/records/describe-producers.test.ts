import t from 'tap'
import { errorCode, errorName } from '../../../src/base/error-codes.ts'
import { DescribeProducers } from '../../../src/protocol/apis/describe-producers.ts'
import { whole } from '../../support/whole.ts'
import { startHandlers } from '../fixture.ts'

t.test('DescribeProducers', async (t) => {
  const { ask, replicas } = startHandlers()
  replicas[0].producers = [
    {
      producerId: 7,
      producerEpoch: 1,
      lastSequence: 9,
      lastTimestamp: 1234,
      coordinatorEpoch: -1,
      currentTransactionStart: -1,
    },
  ]
  const topics = [{ name: 'events', partitionIndexes: [0, 3] }]
  t.match(
    (await ask(DescribeProducers, 0, { topics }))?.topics[0]?.partitions,
    whole([
      {
        errorCode: 0,
        activeProducers: [
          {
            producerId: 7,
            producerEpoch: 1,
            lastSequence: 9,
            lastTimestamp: 1234,
            currentTxnStartOffset: -1,
          },
        ],
      },
      { errorCode: errorCode('UNKNOWN_TOPIC_OR_PARTITION'), activeProducers: [] },
    ]),
  )
})

t.test('a follower describes its producers too, but a closed or failed replica does not', async (t) => {
  const { ask, replicas, partitions } = startHandlers()
  const errors = async () => {
    const response = await ask(DescribeProducers, 0, {
      topics: [{ name: 'events', partitionIndexes: [0, 1] }],
    })
    return response?.topics[0]?.partitions.map((row) => errorName(row.errorCode))
  }
  for (const replica of replicas) replica.resign(2, 4)
  t.same(await errors(), ['NONE', 'NONE'])
  partitions[0].close()
  replicas[1].fail()
  t.same(await errors(), ['NOT_LEADER_OR_FOLLOWER', 'KAFKA_STORAGE_ERROR'])
})
