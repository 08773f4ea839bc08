import t from 'tap'
import { visible, withSingulars } from '../../../src/tools/cli/format.ts'

t.test('a name cannot break a line or reverse the columns that follow it', async (t) => {
  t.equal(visible('a\n\u001b[2J'), 'a\\x0a\\x1b[2J')
  t.equal(visible('a\u202eb\u2067c\u2028'), 'a\\u202eb\\u2067c\\u2028')
  t.equal(visible('ü 名 שלום 👩\u200d💻'), 'ü 名 שלום 👩\u200d💻')
})

t.test('only a terminal gets singulars', async (t) => {
  const text = '1 batches, 21 bytes: 1 findings'
  t.equal(withSingulars(text, { isTTY: true }), '1 batch, 21 bytes: 1 finding')
  t.equal(withSingulars(text, {}), text)
})
