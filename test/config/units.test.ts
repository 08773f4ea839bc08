import t from 'tap'
import { withPlainUnits } from '../../src/config/units.ts'

const plain = (name: string, texts: string[]) => texts.map((text) => withPlainUnits({ [name]: text })[name])

t.test('durations and sizes become numbers', async (t) => {
  t.same(
    plain('retention.ms', ['7d', '1h30m', '1.5 min', '5ms', ' 2w']),
    [604_800_000, 5_400_000, 90_000, 5, 1_209_600_000],
  )
  t.same(plain('retention.bytes', ['10GiB', '1.5 MB', '2TB', '7B']), [10 * 2 ** 30, 1.5e6, 2e12, 7])
})

t.test('numbers, ambiguous units and other configs stay as they are', async (t) => {
  const texts = [
    '',
    '-1',
    '9223372036854775807',
    '1M',
    '1mo',
    '6m1d',
    '7D',
    '1h30',
    '-1d',
    '1,5h',
    '10G',
    '1Gb',
    '99999999999w',
  ]
  t.strictSame(plain('retention.ms', [...texts, '1GB']), [...texts, '1GB'])
  t.strictSame(plain('retention.bytes', [...texts, '1m']), [...texts, '1m'])
  t.strictSame(plain('lograft.snapshot.pin.groups', ['7d']), ['7d'])
})
