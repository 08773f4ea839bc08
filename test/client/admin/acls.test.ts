// @slow
import t from 'tap'
import type { NewAcl } from '../../../client/client.ts'
import { startHttp } from '../../http/fixture.ts'
import { aclOf, standardAuthorizer } from '../../machines/security/acls.ts'

const { client, request } = await startHttp(t, {
  'authorizer.class.name': standardAuthorizer,
  'allow.everyone.if.no.acl.found': 'true',
  'lograft.http.allow.anonymous': 'true',
})
const admin = client.admin()
const acl: NewAcl = {
  principal: 'User:ann',
  operation: 'Read',
  resourceType: 'Topic',
  resourceName: 'orders',
}

t.test('ACLs are created with defaults, described and deleted', async (t) => {
  await t.rejects(admin.createAcls([acl, { ...acl, principal: 'bob' }]), {
    code: 'INVALID_REQUEST',
    message: /TYPE:NAME/,
  })
  t.strictSame(await admin.describeAcls(), [aclOf()], 'the valid one is created')
  t.strictSame(await admin.deleteAcls([{ principal: 'User:ann' }, { operation: 'Read' }]), [aclOf()])
  t.strictSame(await admin.describeAcls(), [])
})

t.test('a mistake never widens an ACL or a filter', async (t) => {
  const invalid = (message: RegExp) => ({ name: 'InvalidArgument', message })
  await t.rejects(
    admin.deleteAcls([{ principal: undefined as never }]),
    invalid(/principal must be a string/),
  )
  await t.rejects(admin.deleteAcls([{ principle: 'User:ann' } as never]), invalid(/did you mean 'principal'/))
  await t.rejects(admin.createAcls([{ ...acl, host: undefined as never }]), invalid(/host must be a string/))
  await t.rejects(admin.createAcls([{ ...acl, host: 'localhost' }]), invalid(/must be an IP address/))
  await t.rejects(admin.createAcls([{ ...acl, operation: 'READ' as never }]), invalid(/one of All, Read/))
})

t.test('metrics count ACLs and denials', async (t) => {
  await admin.createAcls([acl])
  await t.rejects(admin.describeConfigs({ type: 'topic', name: 'orders' }), {
    code: 'TOPIC_AUTHORIZATION_FAILED',
  })
  const { body } = await request('GET', '/metrics')
  t.match(body, /^lograft_acls 1$/m)
  t.match(
    body,
    /^lograft_authorization_denials_total\{resource_type="Topic",operation="DescribeConfigs"\} 1$/m,
  )
})

t.test('a user who may not describe the cluster learns why the quorums are missing', async (t) => {
  await admin.createTopics([{ name: 'public' }])
  await admin.createAcls([
    { ...acl, operation: 'Describe', resourceType: 'Cluster', resourceName: 'kafka-cluster' },
  ])
  await t.rejects(admin.describeQuorums([{ topic: 'public', partition: 0 }]), {
    code: 'CLUSTER_AUTHORIZATION_FAILED',
  })
})
