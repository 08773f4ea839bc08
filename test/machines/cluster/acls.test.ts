// @slow
import t from 'tap'
import { aclsMax, createAcls, deleteAcls } from '../../../src/machines/cluster/acls.ts'
import { emptyClusterState } from '../../../src/machines/cluster/state.ts'
import { AclIndex } from '../../../src/machines/security/acl-index.ts'
import { aclOf } from '../security/acls.ts'

const aclsOf = (length: number, prefix = 'topic') =>
  Array.from({ length }, (_, at) => aclOf({ resourceName: `${prefix}${at}` }))
const stateOf = (acls: AclIndex) => ({ ...emptyClusterState(), finalizedLevel: 3, acls })

t.test('the number and the size of ACLs are bounded', async (t) => {
  const full = stateOf(Object.defineProperty(new AclIndex([aclOf()]), 'size', { value: aclsMax }))
  t.throws(() => createAcls(full, { type: 'createAcls', acls: aclsOf(1) }), { code: 'POLICY_VIOLATION' })
  t.strictSame(
    createAcls(full, { type: 'createAcls', acls: [aclOf()] }).changes,
    [],
    'one that exists is no error',
  )
  const long = aclsOf(600, 'x'.repeat(30_000))
  t.throws(() => createAcls(stateOf(new AclIndex()), { type: 'createAcls', acls: long }), {
    code: 'POLICY_VIOLATION',
  })
})

t.test('the work and the reply of a deletion are bounded', async (t) => {
  const acls = aclsOf(2000)
  const state = stateOf(new AclIndex(acls))
  const repeated = (length: number, filter: object) => ({
    type: 'deleteAcls' as const,
    filters: Array.from({ length }, () => filter),
  })
  t.throws(() => deleteAcls(state, repeated(6, {})), { message: /at most 10000 ACLs/ })
  t.throws(() => deleteAcls(state, repeated(501, { operation: 'Alter' })), { message: /too many filters/ })
  t.equal(
    deleteAcls(state, { type: 'deleteAcls', filters: acls }).reply.matches.length,
    2000,
    'exact filters use the index',
  )
})
