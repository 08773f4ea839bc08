import t from 'tap'
import { proxyFor } from '../../../src/remote/stores/s3/proxy-rules.ts'

const chosen = (target: string, env: NodeJS.ProcessEnv) => proxyFor(new URL(target), env)?.url.origin

t.test('the scheme of the target chooses the variable, and lower case comes first', async (t) => {
  t.equal(chosen('https://s3.test', { HTTP_PROXY: 'a.test:1' }), undefined)
  t.equal(chosen('http://s3.test', { HTTP_PROXY: 'a.test:1' }), 'http://a.test:1')
  t.equal(
    chosen('https://s3.test', { HTTPS_PROXY: 'a.test', https_proxy: 'https://me:100%@b.test/' }),
    'https://b.test',
  )
  t.throws(() => chosen('https://s3.test', { HTTPS_PROXY: 'socks5://me:pw@a.test' }), {
    message: /^(?!.*pw).*HTTPS_PROXY must be/,
  })
})

t.test('NO_PROXY exempts domains, addresses, subnets and ports', async (t) => {
  const cases = [
    [
      'a.s3.test',
      ['*', 'S3.test', '.s3.test', '*.s3.test', 'x, a.s3.test:443'],
      ['3.test', 's3.test:80', ','],
    ],
    [
      '10.1.2.3:9000',
      ['10.1.2.3', '10.1.2.3:9000', '10.0.0.0/8'],
      ['2.3', '10.0.0.0/16', '10.0.0.0/99', '::1'],
    ],
    ['[fd00::1]', ['fd00::1', '[fd00::1]:443', 'fd00::/8'], ['::1', '10.0.0.0/8']],
  ] as const
  for (const [host, exempting, others] of cases) {
    const isDirect = (NO_PROXY: string) =>
      chosen(`https://${host}`, { HTTPS_PROXY: 'p.test', NO_PROXY }) === undefined
    t.strictSame([...exempting, ...others].filter(isDirect), exempting, host)
  }
})
