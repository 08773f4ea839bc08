import t from 'tap'
import { errorCode } from '../../../src/base/error-codes.ts'
import { Heartbeat } from '../../../src/protocol/apis/heartbeat.ts'
import { LeaveGroup } from '../../../src/protocol/apis/leave-group.ts'
import { whole } from '../../support/whole.ts'
import { stableMember, startGroups, versionsOf } from '../groups-fixture.ts'

t.test('Heartbeat and LeaveGroup in every version', async (t) => {
  for (const version of versionsOf(Heartbeat)) {
    const groups = startGroups()
    const memberId = await stableMember(groups)
    const beat = (generationId: number, groupId = 'g') =>
      groups.ask(Heartbeat, version, {
        groupId,
        generationId,
        memberId,
        ...(version >= 3 ? { groupInstanceId: null } : {}),
      } as never)
    t.equal((await beat(1)).errorCode, 0)
    t.equal((await beat(7)).errorCode, errorCode('ILLEGAL_GENERATION'))
    t.equal((await beat(1, '')).errorCode, errorCode('INVALID_GROUP_ID'))
  }
  for (const version of versionsOf(LeaveGroup)) {
    const groups = startGroups()
    const memberId = await stableMember(groups)
    const leave = (id: string) =>
      groups.ask(
        LeaveGroup,
        version,
        (version < 3
          ? { groupId: 'g', memberId: id }
          : { groupId: 'g', members: [{ memberId: id, groupInstanceId: null }] }) as never,
      )
    const unknown = await leave('nobody')
    const left = await leave(memberId)
    if (version < 3) {
      t.equal(unknown.errorCode, errorCode('UNKNOWN_MEMBER_ID'))
      t.equal(left.errorCode, 0)
    } else {
      t.match(
        unknown,
        whole({
          errorCode: 0,
          members: [{ memberId: 'nobody', errorCode: errorCode('UNKNOWN_MEMBER_ID') }],
        }),
      )
      t.match(left, whole({ errorCode: 0, members: [{ memberId, groupInstanceId: null, errorCode: 0 }] }))
    }
    t.equal(groups.stages[0]?.phase(), 'Empty')
    t.match(groups.events.at(-1), { event: 'group.leave', memberId })
  }
})
