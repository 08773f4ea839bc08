import t from 'tap'
import { errorCode } from '../../../src/base/error-codes.ts'
import { CreateAcls } from '../../../src/protocol/apis/create-acls.ts'
import { DeleteAcls } from '../../../src/protocol/apis/delete-acls.ts'
import { DescribeAcls } from '../../../src/protocol/apis/describe-acls.ts'
import { startHandlers } from '../fixture.ts'

t.test('requests for access rules learn that there is no authorizer', async (t) => {
  const { ask } = startHandlers()
  const disabled = { errorCode: errorCode('SECURITY_DISABLED'), errorMessage: /No Authorizer/ }
  const rule = { operation: 2, permissionType: 3 }
  const filter = {
    ...{ resourceTypeFilter: 1, resourceNameFilter: null, principalFilter: null, hostFilter: null },
    ...rule,
  }
  const creation = { resourceType: 2, resourceName: 'events', principal: 'User:ann', host: '*', ...rule }
  t.match(await ask(DescribeAcls, 3, filter), { ...disabled, resources: [] })
  t.match(await ask(CreateAcls, 3, { creations: [creation, creation] }), { results: [disabled, disabled] })
  t.match(await ask(DeleteAcls, 3, { filters: [filter] }), { filterResults: [disabled] })
})
