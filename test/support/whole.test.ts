import t from 'tap'
import { whole } from './whole.ts'

t.test('a list in a whole pattern accepts no further items', async (t) => {
  const cases = [
    [[1], []],
    [[1, undefined], [1]],
    [{ findings: [1] }, { findings: [] }],
    [[{ replicas: [1, 2] }], [{ replicas: [1] }]],
  ]
  for (const [found, pattern] of cases) {
    t.notMatch(found, whole(pattern))
    t.notHas(found, whole(pattern))
    t.notHasStrict(found, whole(pattern))
    t.match(structuredClone(found), whole(found))
    t.hasStrict(structuredClone(found), whole(found))
  }
})

t.test('the items of a list remain patterns', async (t) => {
  t.match([{ name: 'orders', partitions: 3 }, 7], whole([{ name: /^ord/ }, Number]))
  t.notMatch([{ name: 'sales' }], whole([{ name: /^ord/ }]))
})

t.test('only a list matches a list', async (t) => {
  for (const found of [undefined, '', { length: 0 }]) t.notMatch(found, whole([]))
})
