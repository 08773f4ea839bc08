import t from 'tap'
import { errorCode } from '../../../src/base/error-codes.ts'
import { DeleteGroups } from '../../../src/protocol/apis/delete-groups.ts'
import { whole } from '../../support/whole.ts'
import { stableMember, startGroups } from '../groups-fixture.ts'

t.test('from version 3 on, DeleteGroups says why a group stays', async (t) => {
  const groups = startGroups()
  await stableMember(groups)
  const { results } = await groups.ask(DeleteGroups, 3, { groupsNames: ['g', 'missing'] })
  t.match(
    results,
    whole([
      { errorCode: errorCode('NON_EMPTY_GROUP'), errorMessage: /'g'/ },
      { errorCode: errorCode('GROUP_ID_NOT_FOUND'), errorMessage: /no group 'missing'/ },
    ]),
  )
})
