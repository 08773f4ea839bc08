import t from 'tap'
import { errorCode } from '../../../src/base/error-codes.ts'
import { encodeAclFilter } from '../../../src/protocol/acl-codes.ts'
import { CreateAcls } from '../../../src/protocol/apis/create-acls.ts'
import { DeleteAcls } from '../../../src/protocol/apis/delete-acls.ts'
import { DescribeAcls } from '../../../src/protocol/apis/describe-acls.ts'
import { whole } from '../../support/whole.ts'
import { startHandlers } from '../fixture.ts'
import { assertAclRequests, creationOf } from './acl-requests.ts'
import { errorsOf, startSecured } from './secured.ts'

t.test('requests for access rules learn that there is no authorizer', async (t) => {
  const { ask } = startHandlers()
  const disabled = { errorCode: errorCode('SECURITY_DISABLED'), errorMessage: /No Authorizer/ }
  const rule = { operation: 2, permissionType: 3 }
  const filter = {
    ...{ resourceTypeFilter: 1, resourceNameFilter: null, principalFilter: null, hostFilter: null },
    ...rule,
  }
  const creation = { resourceType: 2, resourceName: 'events', principal: 'User:ann', host: '*', ...rule }
  t.match(await ask(DescribeAcls, 3, filter), whole({ ...disabled, resources: [] }))
  t.match(
    await ask(CreateAcls, 3, { creations: [creation, creation] }),
    whole({ results: [disabled, disabled] }),
  )
  t.match(await ask(DeleteAcls, 3, { filters: [filter] }), whole({ filterResults: [disabled] }))
})

t.test('ACLs are validated, filtered and deleted as in Kafka', async (t) => {
  await assertAclRequests(t, (await startSecured(t)).admin)
})

t.test('an invalid code or a request that is too large gets an error that names the cause', async (t) => {
  const { admin } = await startSecured(t)
  const messagesOf = (rows: readonly { errorMessage: string | null }[]) =>
    rows.map(({ errorMessage }) => errorMessage)
  const valid = creationOf({})
  const creations = [
    { ...valid, operation: 1 },
    valid,
    { ...valid, resourcePatternType: 2 },
    creationOf({ resourceName: '__snapshots.a' }),
  ]
  t.match(
    messagesOf((await admin.ask(CreateAcls, { creations })).results),
    whole([
      /1 is not a valid operation/,
      null,
      /2 is not a valid pattern type/,
      /snapshots follow the ACLs of their topic/,
    ]),
  )
  const unknown = { ...encodeAclFilter({}), resourceTypeFilter: 0 }
  t.strictSame(errorsOf(await admin.ask(DescribeAcls, unknown)), ['INVALID_REQUEST'])
  t.strictSame(errorsOf(await admin.ask(DeleteAcls, { filters: [unknown] })), ['INVALID_REQUEST'])
  const tooMany = Array.from({ length: 10_001 }, () => creationOf({ resourceName: 'other' }))
  t.strictSame(errorsOf(await admin.ask(CreateAcls, { creations: tooMany })), ['POLICY_VIOLATION'])
  t.equal((await admin.ask(DescribeAcls, encodeAclFilter({}))).resources.length, 1)
})
