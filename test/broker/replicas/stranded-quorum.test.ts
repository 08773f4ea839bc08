import t from 'tap'
import { type LogCopy, successorAmong } from '../../../src/broker/replicas/stranded-quorum.ts'

function copy(member: number, endPosition: number, voters = [1, 2, 3]): LogCopy {
  return {
    member,
    lastEpoch: 1,
    endPosition,
    mayCampaign: voters.includes(member),
    mayVote: true,
    voters,
    outgoing: [],
    revision: 0,
  }
}

void t.test('only a quorum whose intact members cannot elect a leader is forced', async (t) => {
  const successor = (members: number[], ...copies: LogCopy[]) => successorAmong(copies, members)?.member
  t.equal(
    successor([1, 2, 4], copy(1, 5), copy(2, 6), copy(3, 9), copy(4, 0)),
    undefined,
    'a majority is placed',
  )
  t.equal(successor([1, 4, 5], copy(1, 5), copy(4, 0)), undefined, 'a member is lost or has a leader')
  t.equal(successor([4], copy(4, 0)), 4, 'no snapshot has a copy')
  t.equal(successor([2, 4], copy(1, 5), copy(2, 5), copy(4, 0)), 2, 'a placed copy wins a tie')
  t.equal(successor([2, 4], copy(1, 6), copy(2, 5), copy(4, 0)), 1, 'a newer released copy wins')
})

void t.test('a member that is disowned as an older copy is not waited for', async (t) => {
  t.equal(successorAmong([copy(2, 5), copy(4, 0)], [1, 2, 4], [1])?.member, 2)
  t.equal(successorAmong([copy(2, 5), copy(3, 5)], [1, 2, 3], [1]), null, 'the others are a majority')
  const dropping = [copy(2, 5, [1, 2]), copy(3, 9, [1, 3, 4])]
  t.equal(successorAmong(dropping, [1, 2, 3], [1]), null, 'the other voter of two drops it')
  t.equal(successorAmong([copy(4, 3, [1])], [1, 4], [1]), null, 'only an unfinished copy is left')
})
