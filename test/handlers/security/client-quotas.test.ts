import t from 'tap'
import { errorName } from '../../../src/base/error-codes.ts'
import { AlterClientQuotas } from '../../../src/protocol/apis/alter-client-quotas.ts'
import { DescribeClientQuotas } from '../../../src/protocol/apis/describe-client-quotas.ts'
import { Node } from '../../support/node.ts'
import { alterations, descriptions, entitiesOf, entryOf } from './quota-cases.ts'

async function alter(
  node: Node,
  entity: string,
  quotas: Record<string, number | null>,
  validateOnly = false,
) {
  const { entries } = await node.ask(AlterClientQuotas, { entries: [entryOf(entity, quotas)], validateOnly })
  return { error: errorName(entries[0]?.errorCode ?? -1), message: entries[0]?.errorMessage }
}

const describeAll = (node: Node) => node.ask(DescribeClientQuotas, { components: [], strict: false })

for (const version of [0, 1]) {
  t.test(`version ${version} alters and describes quotas as Apache Kafka does`, async (t) => {
    const node = await Node.start(t)
    for (const [title, entries, error] of alterations) {
      const response = await node.ask(AlterClientQuotas, { entries, validateOnly: false }, version)
      const results = response.entries.map(({ errorCode, entity }) => [errorName(errorCode), entity])
      const sorted = entries[0]?.entity.toSorted((a, b) => (a.entityType < b.entityType ? -1 : 1))
      t.strictSame(results, [[error, sorted]], title)
    }
    for (const [title, filter, expected] of descriptions) {
      const response = await node.ask(DescribeClientQuotas, filter, version)
      t.strictSame(
        response.errorCode === 0 ? entitiesOf(response) : errorName(response.errorCode),
        expected,
        title,
      )
    }
  })
}

t.test('a change keeps the other quotas of its entity, and survives a power failure', async (t) => {
  const node = await Node.start(t)
  await alter(node, 'user=a', { producer_byte_rate: 1, consumer_byte_rate: 2, request_percentage: 3 })
  await alter(node, 'user=a', { producer_byte_rate: null, consumer_byte_rate: 20 })
  t.match(await alter(node, 'user=a', { request_percentage: 30 }, true), { error: 'NONE' })
  await alter(node, 'user=b', { producer_byte_rate: 1 })
  await alter(node, 'user=b', { producer_byte_rate: null })
  node.losePower()
  await node.start()
  t.strictSame((await describeAll(node)).entries, [
    {
      entity: [{ entityType: 'user', entityName: 'a' }],
      values: [
        { key: 'consumer_byte_rate', value: 20 },
        { key: 'request_percentage', value: 3 },
      ],
    },
  ])
})

t.test('every spelling of an address is one entity', async (t) => {
  const node = await Node.start(t)
  for (const ip of ['2001:DB8:0:0:0:0:0:1', '[2001:db8::1]', '::ffff:192.0.2.1', '192.0.2.1'])
    await alter(node, `ip=${ip}`, { connection_creation_rate: 5 })
  t.strictSame(entitiesOf(await describeAll(node)), ['ip=192.0.2.1', 'ip=2001:db8:0:0:0:0:0:1'])
  const components = [{ entityType: 'ip', matchType: 0, match: '2001:db8:0::0001' }]
  t.strictSame(entitiesOf(await node.ask(DescribeClientQuotas, { components, strict: true })), [
    'ip=2001:db8:0:0:0:0:0:1',
  ])
})

t.test('what could not be enforced is rejected with its reason', async (t) => {
  const node = await Node.start(t)
  for (const [entity, quotas, message] of [
    ['ip=localhost', { connection_creation_rate: 1 }, /host names are not resolved/],
    ['user=a', { request_percentage: Number.NaN }, /finite number greater than 0/],
    ['user=a', { controller_mutation_rate: Infinity }, /finite number greater than 0/],
    ['user=a user=b', { producer_byte_rate: 1 }, /more than one user/],
    ['user=a', { ['x'.repeat(32_767)]: 1 }, /x\.\.\.' is not a quota/],
  ] as const)
    t.match(await alter(node, entity, quotas), { error: 'INVALID_REQUEST', message })
})

t.test("entities and values are listed in Kafka's order, whatever the order of the request", async (t) => {
  const node = await Node.start(t)
  const entity = ['user', 'client-id'].map((entityType) => ({ entityType, entityName: 'a' }))
  const keys = ['producer_byte_rate', 'consumer_byte_rate', 'request_percentage']
  const ops = keys.map((key) => ({ key, value: 10, remove: false }))
  const altered = await node.ask(AlterClientQuotas, { entries: [{ entity, ops }], validateOnly: false })
  const [described] = (await describeAll(node)).entries ?? []
  t.same(altered.entries[0]?.entity, entity.toReversed())
  t.same(described?.entity, entity.toReversed())
  t.same(
    described?.values.map(({ key }) => key),
    ['consumer_byte_rate', 'request_percentage', 'producer_byte_rate'],
  )
})
