import t from 'tap'
import { errorCode } from '../../../src/base/error-codes.ts'
import { DescribeProducers } from '../../../src/protocol/apis/describe-producers.ts'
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
  t.match((await ask(DescribeProducers, 0, { topics }))?.topics[0]?.partitions, [
    {
      errorCode: 0,
      activeProducers: [
        { producerId: 7, producerEpoch: 1, lastSequence: 9, lastTimestamp: 1234, currentTxnStartOffset: -1 },
      ],
    },
    { errorCode: errorCode('UNKNOWN_TOPIC_OR_PARTITION'), activeProducers: [] },
  ])
})
