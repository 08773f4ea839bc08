import t from 'tap'
import { parseAuthorization } from '../../../src/http/access/credentials.ts'

t.test('Basic and Bearer are UTF-8', async (t) => {
  const parsed = (encoding: BufferEncoding) => [
    parseAuthorization(`basic ${Buffer.from('zoë:a:b é', encoding).toString('base64')}`),
    parseAuthorization(`BEARER  ${Buffer.from('open sésame', encoding).toString('latin1')}`),
  ]
  t.strictSame(parsed('utf8'), [
    { kind: 'password', user: 'zoë', password: 'a:b é' },
    { kind: 'token', token: 'open sésame' },
  ])
  t.strictSame(parsed('latin1'), [{ kind: 'malformed' }, { kind: 'malformed' }])
})

t.test('any other header is malformed, and not the same as none', async (t) => {
  t.equal(parseAuthorization(undefined), null)
  for (const header of ['Bearer', 'Basic alice:secret', 'Basic YWxpY2U=', 'Digest YTpi', 'YTpi'])
    t.strictSame(parseAuthorization(header), { kind: 'malformed' }, header)
})
