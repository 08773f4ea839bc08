import t from 'tap'
import { DescribeLogDirs } from '../../../src/protocol/apis/describe-log-dirs.ts'
import { whole } from '../../support/whole.ts'
import { batchOf, startHandlers } from '../fixture.ts'

t.test('DescribeLogDirs', async (t) => {
  const { ask, replicas } = startHandlers()
  const bytes = batchOf(['a'])
  replicas[1].propose(bytes)
  const all = await ask(DescribeLogDirs, 5, { topics: null })
  t.match(
    all?.results,
    whole([
      {
        errorCode: 0,
        logDir: '/data',
        topics: [
          {
            name: 'events',
            partitions: [
              { partitionIndex: 0, partitionSize: 0, offsetLag: 0, isFutureKey: false },
              { partitionIndex: 1, partitionSize: bytes.length },
            ],
          },
        ],
        totalBytes: 8_000_000,
        isCordoned: false,
        usableBytes: 5_000_000,
      },
    ]),
  )
  t.equal(all?.results[0]?.topics[0]?.partitions.length, 2, 'those that are here')
  const some = await ask(DescribeLogDirs, 1, {
    topics: [
      { topic: 'events', partitions: [1] },
      { topic: 'missing', partitions: [0] },
    ],
  })
  t.match(some?.results[0]?.topics, whole([{ partitions: [{ partitionIndex: 1 }] }]))
  t.equal(some?.results[0]?.topics.length, 1)
})
