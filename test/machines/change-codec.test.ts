import t from 'tap'
import { changeCodec } from '../../src/machines/change-codec.ts'
import { layout } from '../../src/protocol/notation.ts'

t.test('two types cannot share the number of a kind', async (t) => {
  const kind = {
    kind: 1,
    layout: layout({}, { versions: [0, 0], flexible: 0 }),
    toWire: () => ({}),
    fromWire: () => ({}),
  }
  t.throws(() => changeCodec<{ type: 'a' } | { type: 'b' }>({ a: kind, b: kind }), /its own number/)
})
