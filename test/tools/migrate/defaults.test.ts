import t from 'tap'
import { differingDefaults } from '../../../src/tools/migrate/defaults.ts'

type Values = Record<string, string | null>

function rows(source: Values, target: Values): string[] {
  const entries = (values: Values) =>
    Object.entries({ 'authorizer.class.name': '', ...values }).map(([name, value]) => ({ name, value }))
  return differingDefaults(entries(source), entries(target)).map(
    (row) => `${row.name} ${row.source} ${row.target}`,
  )
}

t.test("Kafka's retention in hours is compared in milliseconds", async (t) => {
  const withHours = (hours: string) =>
    rows(
      { 'log.retention.ms': null, 'log.retention.minutes': null, 'log.retention.hours': hours },
      { 'log.retention.ms': '604800000' },
    )
  t.strictSame(['168', '24', '-1'].map(withHours), [
    [],
    ['retention.ms 86400000 604800000'],
    ['retention.ms -1 604800000'],
  ])
})

t.test('settings that clients notice are compared, and those of the installation are not', async (t) => {
  const all = (value: string) => ({
    'num.partitions': value,
    'offsets.retention.minutes': value,
    'node.id': value,
  })
  t.strictSame(rows(all('1'), all('2')), ['num.partitions 1 2', 'offsets.retention.minutes 1 2'])
})

t.test('access is compared, also where Kafka hides a value', async (t) => {
  const open = 'allow.everyone.if.no.acl.found'
  const source = { 'authorizer.class.name': 'AclAuthorizer' }
  const target = { 'authorizer.class.name': 'StandardAuthorizer', [open]: 'false', 'super.users': '' }
  t.strictSame(rows(source, target), [])
  t.strictSame(rows({ ...source, [open]: null }, target), [`${open} (hidden) false`])
  t.strictSame(rows({}, target), ['authorizer.class.name (none) (set)'])
})
