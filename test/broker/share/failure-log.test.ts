import t from 'tap'
import { FailureLog, failingGroupsMax, failuresMax } from '../../../src/broker/share/failure-log.ts'

const failure = (timeMs: number, isDiscarded = false) => ({
  ...{ topicId: 'id', index: 0, firstOffset: 0, lastOffset: 0, deliveryCount: 1, cause: 'release' },
  timeMs,
  isDiscarded,
  reason: null,
})

t.test('retries displace only older retries', async (t) => {
  const log = new FailureLog()
  for (let n = 0; n <= 2 * failuresMax; n++) log.add('g', failure(n, n === 0))
  t.match(
    log.of('g').map(({ timeMs }) => timeMs),
    { length: failuresMax + 1, 0: failuresMax + 1, [failuresMax]: 0 },
  )
})

t.test('the group whose last failure is the oldest is forgotten first', async (t) => {
  const log = new FailureLog()
  for (const n of [...Array(failingGroupsMax).keys(), 0, failingGroupsMax]) log.add(`g${n}`, failure(n))
  t.strictSame(
    ['g0', 'g1', 'g2'].map((id) => log.of(id).length),
    [2, 0, 1],
  )
})
