import { deepStrictEqual } from 'node:assert'
import t from 'tap'
import { Deque } from '../../src/base/deque.ts'
import fc from '../support/fast-check.ts'

t.test('a deque behaves like an array', async (t) => {
  const operations = fc.array(fc.constantFrom('push', 'push', 'unshift', 'shift', 'pop', 'clear'), {
    size: 'medium',
  })
  const property = fc.property(operations, (all) => {
    const deque = new Deque<number>()
    const array: number[] = []
    for (const [item, operation] of all.entries()) {
      if (operation === 'push' || operation === 'unshift')
        for (const queue of [deque, array]) queue[operation](item)
      else if (operation === 'clear') {
        deque.clear()
        array.length = 0
      } else deepStrictEqual(deque[operation](), array[operation]())
      deepStrictEqual(
        [deque.size, deque.first, deque.last, [...deque]],
        [array.length, array[0], array.at(-1), array],
      )
    }
  })
  await t.resolves(fc.assert(property))
})
