import t from 'tap'
import { errorCode } from '../../../src/base/error-codes.ts'
import { Refused } from '../../../src/base/errors.ts'
import { Heartbeat } from '../../../src/protocol/apis/heartbeat.ts'
import { startGroups } from '../groups-fixture.ts'

t.test('consumers get errors of the log as errors of a coordinator', async (t) => {
  const groups = startGroups()
  await groups.ensure()
  const beatAfter = async (refused: Refused) => {
    for (const executor of groups.executors) executor.refused = refused
    const request = { groupId: 'g', generationId: 1, memberId: 'm', groupInstanceId: null }
    return (await groups.ask(Heartbeat, 4, request)).errorCode
  }
  t.equal(await beatAfter(new Refused('REQUEST_TIMED_OUT')), errorCode('COORDINATOR_NOT_AVAILABLE'))
  t.equal(await beatAfter(new Refused('NOT_LEADER_OR_FOLLOWER')), errorCode('NOT_COORDINATOR'))
})
