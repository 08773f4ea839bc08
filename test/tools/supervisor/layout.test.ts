import t from 'tap'
import {
  automaticCount,
  firstIdOf,
  idForSlot,
  portsOfSlots,
  slotOf,
  sortStored,
} from '../../../src/tools/supervisor/layout.ts'
import fc from '../../support/fast-check.ts'

t.test('an id names its host and slot, also after earlier ones were removed', async (t) => {
  t.equal(idForSlot(3, 1, new Set()), 1003)
  const nodeId = idForSlot(999, 63, new Set([63_999, 163_999]))
  t.strictSame([nodeId, firstIdOf(nodeId), slotOf(nodeId)], [263_999, 999, 63])
})

t.test('a slot keeps its newest broker', async (t) => {
  t.strictSame(sortStored([1001, 2001, 3001, 101_001], 3), { kept: [2001, 101_001], surplus: [1001, 3001] })
})

t.test('ports are consecutive unless two ranges would overlap', async (t) => {
  t.strictSame(portsOfSlots([9092, 19_092], 3, []).flat(), [9092, 19_092, 9093, 19_093, 9094, 19_094])
  t.strictSame(portsOfSlots([9092, 9093], 3, []).flat(), [9092, 9093, 9094, 9095, 9096, 9097])
  t.strictSame(portsOfSlots([8080, 0], 2, [8081]).flat(), [8080, 0, 8082, 0])
})

t.test('no port is used twice, and growing changes none', async () => {
  const ports = fc.uniqueArray(fc.integer({ min: 9090, max: 9110 }), { minLength: 2, maxLength: 5 })
  await fc.assert(
    fc.property(ports, fc.integer({ min: 1, max: 63 }), ([http = 0, ...first], count) => {
      const [smaller, larger] = [count, count + 1].map((size) => portsOfSlots(first, size, [http]).flat())
      const isDistinct = new Set([http, ...(larger ?? [])]).size === first.length * (count + 1) + 1
      return isDistinct && smaller?.every((port, at) => larger?.[at] === port)
    }),
  )
})

t.test('auto follows cores and memory, and never drops a broker that has data', async (t) => {
  const gibibyte = 2 ** 30
  t.equal(automaticCount({ cores: 16, memoryBytes: 64 * gibibyte }, []), 16)
  t.equal(automaticCount({ cores: 16, memoryBytes: 4.5 * gibibyte }, []), 4)
  t.equal(automaticCount({ cores: 2, memoryBytes: gibibyte / 2 }, []), 1)
  t.equal(automaticCount({ cores: 256, memoryBytes: 1024 * gibibyte }, []), 64)
  t.equal(automaticCount({ cores: 2, memoryBytes: 8 * gibibyte }, [1001, 103_001]), 4)
})
