// @slow starts a cluster
import t from 'tap'
import { SchemaRegistry } from '../../../client/client.ts'
import { planLines } from '../../../src/tools/cli/plan-output.ts'
import { whole } from '../../support/whole.ts'
import { clientFor, clusterFor } from '../../testkit/embedded/fixture.ts'
import { applierFor, mistakesOf, topicsFile } from './fixture.ts'

const cluster = await clusterFor(t, { http: true })
const url = cluster.brokers[0]?.http ?? ''
const { plan, apply } = applierFor(t, clientFor(t, cluster), url)
const registry = new SchemaRegistry({ url })

const record = (name: string, type: string) =>
  `schema: { type: record, name: ${name}, fields: [{ name: f, type: ${type} }] }`
const schemasFile = (...schemas: string[]) => `schemas:\n${schemas.map((one) => `- { ${one} }\n`).join('')}`

t.test('schemas with references are registered once, and serialize the records of a new topic', async (t) => {
  const file =
    schemasFile(
      `subject: item, ${record('Item', 'int')}`,
      `subject: item, ${record('Item', 'long')}, compatibility: backward_transitive`,
      `subject: orders-value, ${record('Order', 'Item')}, references: [{ name: Item, subject: item }]`,
      `subject: first, ${record('First', 'Item')}, references: [{ name: Item, subject: item, version: 1 }]`,
    ) + topicsFile('{ name: orders, records: [value: { f: { f: 7 } }] }')
  t.strictSame(planLines(await plan(file)), [
    '+ schema item: version 1',
    '~ schema item: compatibility BACKWARD -> BACKWARD_TRANSITIVE',
    '+ schema item: version 2',
    '+ schema orders-value: version 1',
    '+ schema first: version 1',
    '+ topic orders: 1 partition, replication factor 1, 1 record',
  ])
  t.strictSame([await apply(file), await apply(file)], [6, 0])
  t.match(await registry.version('orders-value', 1), whole({ references: [{ subject: 'item', version: 2 }] }))
  t.match(await cluster.records('orders', { encoding: 'schema' }), whole([{ value: { f: { f: 7 } } }]))
})

t.test('an incompatible schema needs a level that allows it', async (t) => {
  await apply(schemasFile(`subject: s, ${record('S', 'int')}`))
  const changed = `subject: s, ${record('S', 'string')}`
  for (const level of ['', ', compatibility: FULL'])
    t.match(
      mistakesOf(await plan(schemasFile(changed + level))),
      whole([/^line 2: .*incompatible.*version 1/]),
    )
  t.equal(await apply(schemasFile(`${changed}, compatibility: NONE`)), 2)
  t.equal(await apply(schemasFile(`${changed}, compatibility: FULL`)), 1, 'only the level differs')
})

t.test('a reference names the version that a second spelling has got', async (t) => {
  const file = schemasFile(
    'subject: spelled, type: avro, schema: { type: fixed, name: F, size: 1 }',
    `subject: spelled, type: avro, schema: '{ "size": 1, "name": "F", "type": "fixed" }'`,
    `subject: holder, ${record('H', 'F')}, references: [{ name: F, subject: spelled }]`,
  )
  await apply(file)
  t.match(await registry.version('holder', 1), whole({ references: [{ subject: 'spelled', version: 1 }] }))
  t.equal(await apply(file), 0)
})

t.test('a declared level is set even if it is the default, which may change', async (t) => {
  const file = schemasFile(`subject: strict, ${record('S', 'int')}, compatibility: BACKWARD`)
  t.equal(planLines(await plan(file))[0], '~ schema strict: compatibility BACKWARD (default) -> BACKWARD')
  t.strictSame([await apply(file), await apply(file)], [2, 0])
  await registry.setCompatibility(null, 'NONE')
  t.equal(await registry.compatibility('strict'), 'BACKWARD')
  await registry.setCompatibility(null, 'BACKWARD')
})

t.test(
  'a schema is registered although a different context has it, but not if an alias has it',
  async (t) => {
    const fileFor = (subject: string, type: string) =>
      schemasFile(`subject: '${subject}', ${record('P', type)}`)
    for (const type of ['int', 'long']) {
      await apply(fileFor(':.staging:promoted', type))
      t.equal(await apply(fileFor('promoted', type)), 1)
    }
    t.strictSame(await registry.versions('promoted'), [1, 2])
    await registry.request('PUT', '/config/nickname', { alias: 'promoted' })
    t.equal(await apply(fileFor('nickname', 'long')), 0)
  },
)

t.test('a mistake in a later schema or in a record registers nothing', async (t) => {
  const valid = `subject: t-value, ${record('T', 'int')}`
  const cases: [file: string, expected: RegExp][] = [
    [schemasFile(valid, `subject: t-value, ${record('T', 'string')}`), /^line 3: .*incompatible/],
    [schemasFile(valid, `subject: u, ${record('U', 'Unknown')}`), /^line 3: .*Unknown/],
    [schemasFile(valid, `subject: t-value, ${record('T', 'Unknown')}`), /^line 3: .*Unknown/],
    [schemasFile(valid, `${valid}, compatibility: SOME`), /^line 3: .*compatibility level/],
    [schemasFile(valid, `${valid}, references: [{ name: X, subject: x, version: 1 }]`), /^line 3: .*'x'/],
    [
      schemasFile(valid) + topicsFile('{ name: t, records: [value: { f: text }] }'),
      /^line 4: .*does not match/,
    ],
  ]
  for (const [file, expected] of cases) t.match(mistakesOf(await plan(file)), whole([expected]))
  t.notOk((await registry.subjects()).includes('t-value'))
})
