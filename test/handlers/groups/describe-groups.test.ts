import t from 'tap'
import { errorCode } from '../../../src/base/error-codes.ts'
import { DeleteGroups } from '../../../src/protocol/apis/delete-groups.ts'
import { DescribeGroups } from '../../../src/protocol/apis/describe-groups.ts'
import { LeaveGroup } from '../../../src/protocol/apis/leave-group.ts'
import { ListGroups } from '../../../src/protocol/apis/list-groups.ts'
import { whole } from '../../support/whole.ts'
import { stableMember, startGroups, versionsOf } from '../groups-fixture.ts'

t.test('DescribeGroups, ListGroups and DeleteGroups in every version', async (t) => {
  for (const version of versionsOf(DescribeGroups)) {
    const groups = startGroups()
    const memberId = await stableMember(groups, 9, { groupInstanceId: 'i' })
    const { groups: described } = await groups.ask(DescribeGroups, version, {
      groups: ['g', 'none'],
      ...(version >= 3 ? { includeAuthorizedOperations: true } : {}),
    })
    t.match(
      described,
      whole([
        {
          errorCode: 0,
          groupState: 'Stable',
          protocolType: 'consumer',
          protocolData: 'range',
          members: [
            {
              memberId,
              groupInstanceId: version >= 4 ? 'i' : null,
              clientHost: '/127.0.0.1',
              memberMetadata: Buffer.from('topics'),
              memberAssignment: Buffer.from('mine'),
            },
          ],
          authorizedOperations: version >= 3 ? 3400 : -2147483648,
        },
        {
          errorCode: version >= 6 ? errorCode('GROUP_ID_NOT_FOUND') : 0,
          errorMessage: version >= 6 ? 'Group none not found.' : null,
          groupId: 'none',
          groupState: 'Dead',
          members: [],
        },
      ]),
    )
  }
  for (const version of versionsOf(ListGroups)) {
    const groups = startGroups({}, { partitions: 3 })
    await stableMember(groups)
    const list = async (filters: object = {}) =>
      (await groups.ask(ListGroups, version, filters)).groups.map(({ groupId, groupState }) => [
        groupId,
        groupState,
      ])
    t.strictSame(await list(), [['g', version >= 4 ? 'Stable' : '']])
    if (version >= 4) t.strictSame(await list({ statesFilter: ['stable', 'Empty'] }), [['g', 'Stable']])
    if (version >= 4) t.strictSame(await list({ statesFilter: ['Empty'] }), [])
    if (version >= 5) t.strictSame(await list({ typesFilter: ['Classic'] }), [['g', 'Stable']])
    if (version >= 5) t.strictSame(await list({ typesFilter: ['consumer'] }), [])
  }
  for (const version of versionsOf(DeleteGroups)) {
    const groups = startGroups()
    const memberId = await stableMember(groups)
    const remove = async () =>
      (await groups.ask(DeleteGroups, version, { groupsNames: ['g', 'none'] })).results.map(
        ({ errorCode }) => errorCode,
      )
    t.strictSame(await remove(), [errorCode('NON_EMPTY_GROUP'), errorCode('GROUP_ID_NOT_FOUND')])
    await groups.ask(LeaveGroup, 0, { groupId: 'g', memberId })
    t.strictSame(await remove(), [0, errorCode('GROUP_ID_NOT_FOUND')])
  }
})
