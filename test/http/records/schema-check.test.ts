import t from 'tap'
import { whole } from '../../support/whole.ts'
import { startHttp } from '../fixture.ts'
import { getPage } from './fixture.ts'

const framed = (id: number, json: string): Buffer =>
  Buffer.concat([Buffer.of(0, 0, 0, 0, id), Buffer.from(json)])

t.test("values that match no version of the topic's subject are marked", async (t) => {
  const http = await startHttp(t)
  const register = (subject: string, schema: object) =>
    http.request('POST', `/subjects/${subject}/versions`, {
      schemaType: 'JSON',
      schema: JSON.stringify(schema),
    })
  const mismatches = async () =>
    (await getPage(http.url, 'checkSchema=true&maxValueBytes=2')).records.map(
      ({ details }) => details?.key?.mismatch ?? details?.value?.mismatch ?? 'none',
    )
  const values = [
    framed(1, '"a"'),
    null,
    '"a"',
    framed(1, '5'),
    framed(1, '{'),
    framed(2, '5'),
    framed(9, '5'),
    framed(1, `"${'a'.repeat(60)}!"`),
  ]
  await http.client.producer().sendAll(values.map((value) => ({ topic: 'orders', key: 'k', value })))
  t.strictSame(
    await mismatches(),
    values.map(() => 'none'),
    'without a subject',
  )
  await register('orders-value', { type: 'string', pattern: '^(a+)+$' })
  await register('other-value', { type: 'number' })
  t.equal((await register('orders-value', { type: 'string' })).status, 200)
  t.match(
    await mismatches(),
    whole([
      'none',
      'none',
      "not serialized with a schema of 'orders-value'",
      'must be string',
      'JSON',
      'schema 2 is not a version',
      'schema 9 is not a version',
      'did not finish',
    ]),
  )
})
