import t from 'tap'
import type { Acl } from '../../../src/protocol/acl.ts'
import { type AclScope, planAcls } from '../../../src/tools/migrate/acl-plan.ts'
import { NameSelection } from '../../../src/tools/migrate/selection.ts'
import { whole } from '../../support/whole.ts'

const allow = (resourceName: string, others: Partial<Acl> = {}): Acl => ({
  resourceType: 'Topic',
  resourceName,
  patternType: 'Literal',
  principal: 'User:shop',
  host: '*',
  operation: 'Read',
  permissionType: 'Allow',
  ...others,
})
const deny = (name: string, others: Partial<Acl> = {}) => allow(name, { ...others, permissionType: 'Deny' })
const plan = (source: Acl[], target: Acl[] = [], scope: Partial<AclScope> = {}) =>
  planAcls(source, target, {
    selected: {},
    foreignTopics: [],
    comparesHostsAsText: true,
    isKept: () => false,
    isRemovable: () => false,
    ...scope,
  })

t.test('only missing ACLs are created', async (t) => {
  const { allows, denies } = plan([allow('a'), allow('b'), deny('c')], [allow('a')])
  t.strictSame([allows, denies], [[allow('b')], [deny('c')]])
})

t.test('an ACL that only the target has is removed, kept or a problem', async (t) => {
  const own = allow('seen', { principal: 'User:monitor' })
  const { revoked, surplus } = plan(
    [],
    [allow('seen'), deny('seen'), own, allow('a'), deny('b'), allow('tmp')],
    {
      selected: { Topic: { selection: new NameSelection([], ['tmp']), names: [] } },
      isKept: (principal) => principal === own.principal,
      isRemovable: ({ resourceName }) => resourceName === 'seen',
    },
  )
  t.strictSame(revoked, [allow('seen'), deny('seen')])
  t.match(
    surplus,
    whole([
      { type: 'note', name: /monitor/ },
      { type: 'problem', name: /^Allow .*'a'/ },
      { type: 'problem', name: /^Deny .*'b'/ },
    ]),
  )
})

t.test('a selection keeps the denying ACLs that restrict a selected allowing one', async (t) => {
  const source = [allow('*'), allow('other'), deny('secret'), deny('secret', { principal: 'User:eve' })]
  const { allows, denies } = plan(source, [], {
    selected: { Topic: { selection: new NameSelection(['orders']), names: ['orders'] } },
  })
  t.strictSame([allows, denies], [[allow('*')], [deny('secret')]])
})

t.test('a selection includes the ACLs of resources that do not exist yet', async (t) => {
  const selected = { Topic: { selection: new NameSelection([], ['tmp*']), names: [] } }
  t.strictSame(plan([allow('future'), allow('tmp.a')], [], { selected }).allows, [allow('future')])
})

t.test('an ACL is withheld if lograft cannot enforce its restriction', async (t) => {
  for (const restriction of [{ principal: 'Group:contractors' }, { host: '10.0.0.0/8' }]) {
    const { allows, remarks } = plan([
      allow('pay', { patternType: 'Prefixed' }),
      allow('orders'),
      deny('payroll', restriction),
    ])
    t.strictSame(allows, [allow('orders')])
    t.match(
      remarks,
      whole([{ type: 'problem', name: /prefix 'pay'/, message: /cannot enforce Deny/ }, { type: 'note' }]),
    )
  }
})

t.test("an ACL is withheld if it would open the target's own topics", async (t) => {
  const { allows, remarks } = plan([allow('*'), allow('orders')], [], { foreignTopics: ['payroll'] })
  t.strictSame(allows, [allow('orders')])
  t.match(remarks, whole([{ type: 'problem', message: /payroll/ }]))
})

t.test('a host that matches no client in Kafka does not begin to match', async (t) => {
  const acl = allow('orders', { host: '::1' })
  t.strictSame(plan([acl]).allows, [])
  t.strictSame(plan([acl], [], { comparesHostsAsText: false }).allows, [acl])
})
