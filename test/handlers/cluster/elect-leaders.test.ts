import t from 'tap'
import { errorName } from '../../../src/base/error-codes.ts'
import { Refused } from '../../../src/base/errors.ts'
import { ElectLeaders } from '../../../src/protocol/apis/elect-leaders.ts'
import { idOf, startCluster } from '../cluster-fixture.ts'

t.test('ElectLeaders', async (t) => {
  const cluster = startCluster({ a: '1,2 2,1 3,1 3,4', b: '1' })
  const { leaders, transfers, cases } = cluster
  leaders.update(idOf('a'), 1, { leaderId: 1, epoch: 6, isr: [1, 2] })
  leaders.update(idOf('a'), 3, { leaderId: 3, epoch: 6, isr: [3] })
  const elect = async (electionType: number, asked: [string, number[]][] | null, version = 2) => {
    const topicPartitions = asked?.map(([topic, partitions]) => ({ topic, partitions })) ?? null
    const request = { topicPartitions, timeoutMs: 90_000, ...(version >= 1 && { electionType }) }
    const answer = await cluster.ask(ElectLeaders, request, version)
    return [
      errorName(answer.errorCode),
      ...answer.replicaElectionResults.flatMap(({ topic, partitionResult }) =>
        partitionResult.map(({ partitionId, errorCode, errorMessage }) => {
          const isRight = errorCode === 0 ? errorMessage === null : /\w .*\w/.test(errorMessage ?? '')
          return `${topic}-${partitionId}: ${errorName(errorCode)}${isRight ? '' : ' with a strange sentence'}`
        }),
      ),
    ]
  }
  const all: [string, number[]][] = [
    ['a', [0, 1, 9]],
    ['nix', [0]],
  ]
  for (const version of [0, 1, 2]) {
    t.strictSame(await elect(0, all, version), [
      'NONE',
      'a-0: ELECTION_NOT_NEEDED',
      'a-1: NONE',
      'a-9: UNKNOWN_TOPIC_OR_PARTITION',
      'nix-0: UNKNOWN_TOPIC_OR_PARTITION',
    ])
    t.strictSame(transfers.splice(0), ['a-1 to 2 in 5000'])
  }
  cases.transferFails = new Refused('ELIGIBLE_LEADERS_NOT_AVAILABLE', 'replica 3 does not keep up')
  t.strictSame(await elect(0, [['a', [2]]]), ['NONE', 'a-2: PREFERRED_LEADER_NOT_AVAILABLE'])
  t.strictSame(
    await elect(0, null),
    [
      'NONE',
      'a-1: PREFERRED_LEADER_NOT_AVAILABLE',
      'a-2: PREFERRED_LEADER_NOT_AVAILABLE',
      'a-3: PREFERRED_LEADER_NOT_AVAILABLE',
    ],
    'of all, those where something would have happened',
  )
  cases.transferFails = new Refused('REQUEST_TIMED_OUT', 'it may yet happen')
  t.strictSame(await elect(0, [['a', [1]]]), ['NONE', 'a-1: REQUEST_TIMED_OUT'])
  t.strictSame(transfers, [])

  t.strictSame(await elect(1, [['a', [0, 3]]]), [
    'NONE',
    'a-0: ELECTION_NOT_NEEDED',
    // Kafka would elect a replica that lacks records.
    'a-3: ELIGIBLE_LEADERS_NOT_AVAILABLE',
  ])
  t.strictSame(await elect(7, [['a', [0]]]), ['INVALID_REQUEST', 'a-0: INVALID_REQUEST'])
  t.strictSame(await elect(7, null), ['INVALID_REQUEST'])
  t.strictSame(await elect(0, []), ['NONE'])
  cases.transferFails = null
  const noTime = { electionType: 0, topicPartitions: [{ topic: 'a', partitions: [0, 1] }], timeoutMs: 0 }
  const { replicaElectionResults: late } = await cluster.ask(ElectLeaders, noTime)
  t.strictSame(
    late[0]?.partitionResult.map(({ errorCode }) => errorName(errorCode)),
    ['ELECTION_NOT_NEEDED', 'REQUEST_TIMED_OUT'],
  )
  t.strictSame(transfers, [])
})
