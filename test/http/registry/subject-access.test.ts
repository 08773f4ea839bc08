// @slow
/** Subjects follow the ACLs of their topics. alice produces to `orders`, bob consumes it, and `payroll` is not theirs. */
import library from '@kafkajs/confluent-schema-registry'
import t from 'tap'
import { onCluster, onTopic } from '../../../src/protocol/acl.ts'
import { whole } from '../../support/whole.ts'
import { passwordOf, SecuredBrokers } from '../access/secured.ts'

const secured = await SecuredBrokers.start(t)
const [admin, alice, bob] = [secured.as('admin'), secured.as('alice'), secured.as('bob')]
const record = (name: string, field: string, type = 'int') =>
  JSON.stringify({ type: 'record', name, fields: [{ name: field, type }] })
const register = async (subject: string, schema: string, references: object[] = []) =>
  ((await admin('POST', `/subjects/${subject}/versions`, { schema, references })).body as { id: number }).id
const referenceTo = (name: string, subject: string) => [{ name, subject, version: 1 }]

const order = record('Order', 'total')
const orderId = await register('orders-value', order)
const salaryId = await register('payroll-value', record('Salary', 'hidden_field'))
await secured.allow('alice', [onTopic('Write', 'orders')])
await secured.allow('bob', [onTopic('Read', 'orders')])

t.test('Write on the topic registers and reads its schemas, and Read only reads them', async (t) => {
  t.equal((await alice('POST', '/subjects/orders-key/versions', { schema: '"long"' })).status, 200)
  t.match(await bob('POST', '/subjects/orders-key/versions', { schema: '"int"' }), {
    status: 403,
    body: { error_code: 40301, message: /User:bob .* Write on topic 'orders'/ },
  })
  for (const user of [alice, bob]) {
    t.match((await user('GET', '/subjects/orders-value/versions/latest')).body, { id: orderId })
    t.match((await user('POST', '/subjects/orders-value', { schema: order })).body, { id: orderId })
    t.equal((await user('GET', `/schemas/ids/${orderId}`)).status, 200)
    t.equal((await user('GET', `/schemas/ids/${salaryId}`)).status, 403)
    t.equal((await user('DELETE', '/subjects/orders-value')).status, 403)
    t.equal(
      (await user('POST', '/subjects/orders-value/versions?force=true', { schema: '"int"' })).status,
      403,
    )
    t.equal((await user('PUT', '/config/orders-value', { compatibility: 'NONE' })).status, 403)
  }
  t.equal((await admin('GET', '/schemas/ids/999')).status, 404)
})

t.test("a change is audited under the user's name, and a repeated registration is none", async (t) => {
  await alice('POST', '/subjects/orders-key/versions', { schema: '"long"' })
  const changes = secured.brokers
    .eventsOf(1, 'audit.change')
    .filter(({ principal }) => principal === 'User:alice')
  t.equal(changes.length, 1)
  t.match(
    changes[0],
    whole({
      action: 'POST /subjects/:subject/versions',
      records: [{ subject: 'orders-key', version: 1 }],
    }),
  )
})

t.test('lists are filtered before they are paged, also the subjects of a shared id', async (t) => {
  t.equal(await register('accounts-value', order), orderId)
  t.strictSame((await bob('GET', '/subjects?limit=1')).body, ['orders-key'])
  t.notMatch((await bob('GET', '/schemas')).text, /accounts|payroll/)
  t.strictSame((await bob('GET', `/schemas/ids/${orderId}/subjects`)).body, ['orders-value'])
  t.strictSame((await bob('GET', `/schemas/ids/${orderId}/versions`)).body, [
    { subject: 'orders-value', version: 1 },
  ])
})

t.test('a reference needs the right to read its subject, and those that it leads to', async (t) => {
  await register(
    'shared.Wrapper',
    record('Wrapper', 'salary', 'Salary'),
    referenceTo('Salary', 'payroll-value'),
  )
  await secured.allow('alice', [onTopic('Read', 'shared.')], { patternType: 'Prefixed' })
  t.equal(
    (await alice('GET', '/subjects/shared.Wrapper/versions/1')).status,
    200,
    'any other subject is its own topic',
  )
  for (const references of [
    referenceTo('Salary', 'payroll-value'),
    referenceTo('Wrapper', 'shared.Wrapper'),
  ]) {
    const body = { schema: record('Order', 'total', references[0]?.name), references }
    for (const path of [
      '/subjects/orders-value/versions',
      '/subjects/orders-value',
      '/compatibility/subjects/orders-value/versions?verbose=true',
    ]) {
      const { status, text } = await alice('POST', path, body)
      t.equal(status, 403, path)
      t.notMatch(text, /payroll|hidden/)
    }
  }
})

t.test(
  'the owner of a subject learns no names of those who refer to it, and cannot choose ids',
  async (t) => {
    await secured.allow('carol', [onTopic('All', 'payroll')])
    const carol = secured.as('carol')
    t.strictSame((await carol('GET', '/subjects/payroll-value/versions/1/referencedby')).body, [])
    t.match((await carol('DELETE', '/subjects/payroll-value')).body, {
      error_code: 42206,
      message: /version 1\}$/,
    })
    t.equal((await carol('PUT', '/mode/payroll-value', { mode: 'READWRITE' })).status, 200)
    t.equal((await carol('PUT', '/mode/payroll-value', { mode: 'import' })).status, 403)
    t.equal((await carol('PUT', '/config', { compatibility: 'NONE' })).status, 403)
  },
)

t.test(
  'records are decoded only with schemas that the caller may read, whoever has decoded them before',
  async (t) => {
    await admin('POST', '/api/topics', { name: 'orders' })
    const values = [orderId, salaryId].map((id) => ({
      value: Buffer.from([0, 0, 0, 0, id, 14]).toString('base64'),
    }))
    await alice('POST', '/api/topics/orders/records?encoding=base64', values)
    const path = '/api/topics/orders/records?encoding=schema'
    t.match((await admin('GET', path)).body, whole([{ value: { total: 7 } }, { value: { hidden_field: 7 } }]))
    t.match((await bob('GET', path)).body, whole([{ value: { total: 7 } }, { value: String }]))
    t.equal((await bob('GET', '/api/topics/_schemas/records')).status, 403)
  },
)

t.test('contexts, aliases and GUIDs lead to no subject that the caller may not use', async (t) => {
  const salary = record('Salary', 'hidden_field')
  const secret = { schema: salary, metadata: { properties: { key: 'hidden_value' } } }
  const { guid } = (await admin('POST', '/subjects/:.hr:payroll-value/versions', secret)).body as {
    guid: string
  }
  t.notMatch(JSON.stringify(secured.brokers.eventsOf(1, 'audit.change')), /hidden_/)
  await admin('PUT', '/config/orders-value', { alias: 'payroll-value' })
  const requests: [string, string, unknown?][] = [
    ['GET', '/subjects/:.hr:payroll-value/versions/1'],
    ['GET', '/subjects/:.:payroll-value/versions/1'],
    ['GET', '/contexts/.hr/subjects/payroll-value/versions/1'],
    ['GET', '/contexts/.hr/schemas/ids/1'],
    ['GET', '/schemas/ids/1?subject=:.hr:orders-value'],
    ['GET', `/schemas/guids/${guid}`],
    ['GET', `/schemas/guids/${guid}/ids`],
    ['GET', '/subjects/orders-value/versions/1'],
    ['POST', '/subjects/orders-value/versions', { schema: salary }],
    ['POST', '/compatibility/subjects/orders-value/versions?verbose=true', { schema: order }],
    ['PUT', '/contexts/.hr/config', { compatibility: 'NONE' }],
    ['PUT', '/mode/:.__GLOBAL:', { mode: 'READONLY' }],
  ]
  for (const request of requests) {
    const { status, text } = await alice(...request)
    t.equal(status, 403, request[1])
    t.notMatch(text, /hidden/)
  }
  t.notMatch(
    (await alice('GET', '/schemas?aliases=true&subjectPrefix=:*:')).text,
    /hidden|"subject":"[^"]*payroll-value","version":1,"id"/,
  )
  await admin('DELETE', '/config/orders-value')
  t.equal(
    (await alice('POST', '/contexts/.lab/subjects/orders-value/versions', { schema: order })).status,
    200,
  )
  t.strictSame((await alice('GET', '/contexts')).body, ['.', '.lab'])
  t.equal((await alice('GET', '/subjects/shared.Wrapper/versions/1?format=resolved')).status, 403)
})

t.test('a denied subject is no hint for an id, and no target for an alias', async (t) => {
  for (const subject of ['payroll-value', 'lottery-value', ':.::.hr:payroll-value'])
    t.equal((await bob('GET', `/schemas/ids/${orderId}?subject=${subject}`)).status, 403, subject)
  await secured.allow('bob', [onTopic('AlterConfigs', 'notes')])
  t.equal((await bob('PUT', '/config/notes-value', { alias: 'payroll-value' })).status, 403)
  t.equal((await bob('PUT', '/config/notes-value', { alias: 'orders-value' })).status, 200)
})

t.test('an incompatibility does not quote a denied schema that an earlier version refers to', async (t) => {
  await register('slips-value', record('Slip', 'pay', 'Salary'), referenceTo('Salary', 'payroll-value'))
  await admin('PUT', '/config/slips-value', { compatibility: 'FULL' })
  await secured.allow('alice', [onTopic('Write', 'slips')])
  const body = { schema: record('Slip', 'pay', JSON.parse(record('Salary', 'guess'))) }
  for (const path of [
    '/subjects/slips-value/versions',
    '/compatibility/subjects/slips-value/versions?verbose=true',
  ]) {
    t.match((await admin('POST', path, body)).text, 'hidden_field')
    const { text } = await alice('POST', path, body)
    t.match(text, 'you may not read')
    t.notMatch(text, 'hidden')
  }
})

t.test("removing a context's modes needs the right to change each subject's", async (t) => {
  await admin('PUT', '/mode/:.hr:payroll-value', { mode: 'READONLY' })
  await secured.allow('carol', [onCluster('AlterConfigs')])
  await secured.allow('bob', [onCluster('AlterConfigs')])
  const { status, text } = await bob('DELETE', '/mode/:.hr:?recursive=true')
  t.equal(status, 403)
  t.notMatch(text, 'payroll')
  t.equal((await secured.as('carol')('DELETE', '/mode/:.hr:?recursive=true')).status, 200)
})

t.test(
  'a writer cannot get around a read-only subject through a new namesake in another context',
  async (t) => {
    await secured.allow('alice', [onTopic('Write', 'frozen')])
    const registerIn = async (context: string, user = alice, schema = '"long"') =>
      (await user('POST', `/contexts/${context}/subjects/frozen-value/versions`, { schema })).status
    t.equal(await registerIn('earlier', alice, '"int"'), 200)
    await admin('PUT', '/mode/frozen-value', { mode: 'READONLY' })
    t.equal(await registerIn('own'), 403)
    // This is how a serializer without auto-registration finds its id.
    t.equal((await alice('POST', '/subjects/frozen-value', { schema: '"long"' })).status, 404)
    t.equal(await registerIn('earlier'), 200, 'a namesake that exists has its own mode')
    t.equal(await registerIn('own', admin), 200)
  },
)

t.test('@kafkajs/confluent-schema-registry with Basic authentication', async (t) => {
  const registryOf = (username: string, password = passwordOf(username)) =>
    new library.SchemaRegistry({ host: secured.url(), auth: { username, password }, retry: { retries: 0 } })
  // This client reads and sets the compatibility level when it registers a schema.
  await secured.allow('alice', [onTopic('Write', 'events'), onTopic('AlterConfigs', 'events')])
  await secured.allow('bob', [onTopic('Read', 'events')])
  const schema = {
    type: library.SchemaType.AVRO as const,
    schema: JSON.stringify({ ...JSON.parse(record('Event', 'id')), namespace: 'shop' }),
  }
  const producer = registryOf('alice')
  const { id } = await producer.register(schema, { subject: 'events-value' })
  const bytes = await producer.encode(id, { id: 7 })
  t.match(await registryOf('bob').decode(bytes), { id: 7 })
  await t.rejects(registryOf('mallory').decode(bytes), { status: 403, message: /not authorized/ })
  await t.rejects(registryOf('bob', 'wrong').decode(bytes), { status: 401, message: /password/ })
})
