import assert from 'node:assert/strict'
import t from 'tap'
import { AclIndex, aclKey, comparableHost, selectAcls } from '../../../src/machines/security/acl-index.ts'
import { authorize, authorizeByResourceType, superUsersOf } from '../../../src/machines/security/authorize.ts'
import { type Acl, type AclFilter, type AclOperation, onGroup, onTopic } from '../../../src/protocol/acl.ts'
import fc from '../../support/fast-check.ts'
import { fields, runs } from '../properties/hostile.ts'
import { aclOf } from './acls.ts'

const strict = { superUsers: new Set(['User:root']), allowsWithoutAcls: false }
const lenient = { ...strict, allowsWithoutAcls: true }
const ann = { principal: 'User:ann', address: '10.0.0.1' }

function decide(
  acls: Partial<Acl>[],
  permission = onTopic('Read', 'orders'),
  policy = strict,
  requester = ann,
) {
  const { isAllowed, reason } = authorize(new AclIndex(acls.map(aclOf)), policy, requester, permission)
  return `${isAllowed ? 'allowed' : 'denied'}: ${reason}`
}

t.test('literal, wildcard and prefixed patterns', async (t) => {
  t.equal(decide([{}]), 'allowed: acl')
  t.equal(decide([{ resourceName: '*' }]), 'allowed: acl')
  t.equal(decide([{ resourceName: 'ord', patternType: 'Prefixed' }]), 'allowed: acl')
  t.equal(decide([{ patternType: 'Prefixed' }]), 'allowed: acl', 'a name is its own prefix')
  t.equal(decide([{ resourceName: 'ord' }]), 'denied: no-acls')
  t.equal(decide([{ resourceName: '*', patternType: 'Prefixed' }]), 'denied: no-acls')
  t.equal(decide([{}], onGroup('Read', 'orders')), 'denied: no-acls')
})

t.test('the records of _schemas need an ACL that names the topic', async (t) => {
  for (const operation of ['Read', 'Write'] as const) {
    const permission = onTopic(operation, '_schemas')
    t.equal(decide([{ operation, resourceName: '_schemas' }], permission), 'allowed: acl')
    t.equal(decide([{ operation, resourceName: '*' }], permission), 'denied: not-named')
    t.equal(
      decide([{ operation, resourceName: '_', patternType: 'Prefixed' }], permission),
      'denied: not-named',
    )
    t.equal(decide([], permission, lenient), 'denied: not-named')
  }
  t.equal(decide([{ resourceName: '*' }], onTopic('Describe', '_schemas')), 'allowed: acl')
})

t.test('principals and hosts', async (t) => {
  t.equal(decide([{ principal: 'User:*' }]), 'allowed: acl')
  t.equal(decide([{ principal: 'User:Ann' }]), 'denied: no-match')
  t.equal(decide([{ host: '10.0.0.2' }]), 'denied: no-match')
  t.equal(decide([{ host: '::ffff:10.0.0.1' }]), 'allowed: acl')
  const fromV6 = { ...ann, address: comparableHost('::1') }
  const denial = { host: '0:0:0:0:0:0:0:1', permissionType: 'Deny' } as const
  t.equal(decide([{}, denial], undefined, strict, fromV6), 'denied: acl')
})

t.test('deny overrides allow, but not a super user', async (t) => {
  const denial = { principal: 'User:*', resourceName: '*', operation: 'All', permissionType: 'Deny' } as const
  t.equal(decide([{}, denial]), 'denied: acl')
  t.equal(decide([denial], undefined, strict, { ...ann, principal: 'User:root' }), 'allowed: super-user')
  t.strictSame([...superUsersOf(' User:a ;User:CN=b,O=c;')], ['User:a', 'User:CN=b,O=c'])
})

t.test('only allowing ACLs imply operations', async (t) => {
  const describe = onTopic('Describe', 'orders')
  for (const operation of ['Read', 'Write', 'Delete', 'Alter'] as const)
    t.equal(decide([{ operation }], describe), 'allowed: acl', operation)
  for (const operation of ['Create', 'AlterConfigs', 'DescribeConfigs'] as const)
    t.equal(decide([{ operation }], describe), 'denied: no-match', operation)
  t.equal(decide([{ operation: 'AlterConfigs' }], onTopic('DescribeConfigs', 'orders')), 'allowed: acl')
  t.equal(decide([{ operation: 'Write' }, { permissionType: 'Deny' }], describe), 'allowed: acl')
})

t.test("allow.everyone.if.no.acl.found ends with the first ACL of a resource, whoever's it is", async (t) => {
  t.equal(decide([{ resourceName: 'other' }], undefined, lenient), 'allowed: no-acls')
  t.equal(decide([{ principal: 'User:bob', permissionType: 'Deny' }], undefined, lenient), 'denied: no-match')
})

t.test('snapshots have the ACLs of their topic and no others', async (t) => {
  const snapshots = onTopic('Read', '__snapshots.orders')
  t.equal(decide([{}], snapshots), 'allowed: acl')
  t.equal(decide([{ resourceName: '__', patternType: 'Prefixed' }], snapshots), 'denied: no-acls')
  t.equal(decide([{ resourceName: '*' }, { permissionType: 'Deny' }], snapshots), 'denied: acl')
  t.equal(decide([{ principal: 'User:bob' }], snapshots, lenient), 'denied: no-match')
})

const names = ['a', 'ab', 'abc', 'b', '*']
const operations: AclOperation[] = ['All', 'Read', 'Write', 'Describe']
const aclFields = {
  resourceType: fc.constantFrom('Topic', 'Topic', 'Group'),
  resourceName: fc.constantFrom(...names),
  patternType: fc.constantFrom('Literal', 'Prefixed'),
  principal: fc.constantFrom('User:ann', 'User:bob', 'User:*'),
  host: fc.constantFrom('*', '10.0.0.1', '10.0.0.2'),
  operation: fc.constantFrom(...operations),
  permissionType: fc.constantFrom('Allow', 'Allow', 'Deny'),
}
const applies = (acl: Acl, name: string) =>
  acl.patternType === 'Prefixed' ? name.startsWith(acl.resourceName) : [name, '*'].includes(acl.resourceName)

/** An index after additions and removals, and the plain list of what it should hold. */
const histories = fc
  .array(fc.tuple(fields<Acl>(aclFields), fc.boolean()), { maxLength: 25, size: 'max' })
  .map((steps) => {
    const index = new AclIndex(steps.map(([acl]) => acl))
    const removed = steps.flatMap(([acl, isRemoved]) => (isRemoved ? acl : []))
    for (const acl of removed) index.remove(acl)
    const kept = new Map(steps.map(([acl]) => [aclKey(acl), acl]))
    for (const acl of removed) kept.delete(aclKey(acl))
    return { index, list: [...kept.values()] }
  })

t.test('the index decides as a scan of all ACLs does', async (t) => {
  const property = fc.property(histories, fc.constantFrom(strict, lenient), ({ index, list }, policy) => {
    const scan = (operation: AclOperation, name: string) => {
      const ofTopic = list.filter((acl) => acl.resourceType === 'Topic' && applies(acl, name))
      const own = ofTopic.filter((acl) => acl.principal !== 'User:bob' && acl.host !== '10.0.0.2')
      const named = own.filter((acl) => acl.operation === operation || acl.operation === 'All')
      if (ofTopic.length === 0) return policy.allowsWithoutAcls
      if (named.some((acl) => acl.permissionType === 'Deny')) return false
      return (operation === 'Describe' ? own : named).some((acl) => acl.permissionType === 'Allow')
    }
    const probes = [...names, ...names.map((name) => `${name}z`), 'z']
    for (const name of probes) {
      for (const operation of ['Write', 'Describe'] as const)
        assert.equal(authorize(index, policy, ann, onTopic(operation, name)).isAllowed, scan(operation, name))
    }
    assert.equal(
      authorizeByResourceType(index, policy, ann, { operation: 'Write', resourceType: 'Topic' }),
      probes.some((name) => scan('Write', name)),
    )
  })
  await t.resolves(fc.assert(property, runs(400)))
})

t.test('a filter selects from the index what it selects from all ACLs', async (t) => {
  const patternType = fc.constantFrom('Literal', 'Prefixed', 'Match')
  const filters = fc.record({ ...aclFields, patternType }, { requiredKeys: [] }) as fc.Arbitrary<AclFilter>
  const property = fc.property(histories, filters, ({ index, list }, filter) => {
    const { patternType, resourceName, ...rest } = filter
    const exact = Object.entries(patternType === 'Match' ? rest : filter) as [keyof Acl, string][]
    const expected = list
      .filter((acl) => exact.every(([field, value]) => acl[field] === value))
      .filter((acl) => patternType !== 'Match' || resourceName === undefined || applies(acl, resourceName))
    assert.deepEqual(
      selectAcls(index.candidates(filter), filter).map(aclKey).sort(),
      expected.map(aclKey).sort(),
    )
  })
  await t.resolves(fc.assert(property, runs(500)))
})
