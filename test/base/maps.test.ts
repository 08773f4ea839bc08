import t from 'tap'
import { BoundedMap } from '../../src/base/maps.ts'

t.test('a BoundedMap evicts the entry that was set least recently', async (t) => {
  const map = new BoundedMap<string, number>(2)
  map.set('a', 1).set('b', 2).set('a', 3)
  t.equal(map.size, 2, 'replacing a value evicts nothing')
  map.get('b')
  map.set('c', 4)
  t.strictSame([...map.keys()], ['a', 'c'])
  t.equal(map.get('a'), 3)
})
