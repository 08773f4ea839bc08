import { isIP } from 'node:net'
import t from 'tap'
import { canonicalAddress } from '../../src/base/ip-address.ts'
import fc from '../support/fast-check.ts'

t.test('every spelling of an address gives the one that Java prints', async (t) => {
  const spellings = {
    '10.0.0.1': ['10.0.0.1', '::ffff:10.0.0.1', '::FFFF:a00:1', '0:0:0:0:0:ffff:0a00:0001'],
    '0:0:0:0:0:0:0:1': ['::1', '[::1]', '0000::0001', '::0.0.0.1'],
    'fe80:0:0:0:0:0:0:0': ['fe80::', 'FE80::%eth0'],
    '2001:db8:0:0:1:0:0:a': ['2001:DB8::1:0:0:A', '2001:0db8:0:0:1::a'],
  }
  for (const [canonical, texts] of Object.entries(spellings)) {
    for (const text of texts) t.equal(canonicalAddress(text), canonical, text)
  }
  for (const text of [
    '',
    '*',
    'localhost',
    '10.0.0',
    '10.0.0.256',
    '010.0.0.1',
    '10.0.0.0/8',
    '1::2::3',
    ':1',
  ])
    t.equal(canonicalAddress(text), null, `'${text}' is no address`)
})

t.test('an address is what Node takes for one', async (t) => {
  const pieces = fc.array(fc.constantFrom(':', '::', '1', '1:', 'a:b:c:', 'ffff', '12345', '1.2.3.4', '.'))
  const property = fc.property(pieces, (parts) => {
    const text = parts.join('')
    return (canonicalAddress(text) !== null) === (isIP(text) !== 0)
  })
  await t.resolves(fc.assert(property, { numRuns: 3000 }))
})
