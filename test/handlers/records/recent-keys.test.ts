import t from 'tap'
import { type BatchSource, RecentKeys } from '../../../src/handlers/records/recent-keys.ts'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'

t.test('the window never misses a conflict, and knows at least its last 4,096 keys', async (t) => {
  const random = new SeededRandom(1)
  const below = (bound: number) => Math.floor(random.float() * bound)
  const recent = new RecentKeys()
  const log: { keys: number[]; source: BatchSource; isAdded: boolean }[] = []
  const wrong: number[] = []
  let passes = 0
  for (let end = 1; end <= 2000; end++) {
    const keys = Array.from({ length: below(200) }, () => below(20_000))
    const source = below(10) === 0 ? 'producer' : 'append'
    const isAdded = below(100) > 0
    log.push({ keys, source, isAdded })
    if (isAdded) recent.add(keys, source, { baseOffset: end - 1, endOffset: end })
    const [key, offset] = [below(20_000), Math.max(0, end - 1 - below(80))]
    const sources = { append: below(10) > 0, producer: below(2) > 0 }
    const passed = log.slice(offset)
    const isSafe = passed.every((one) => one.isAdded && sources[one.source] && !one.keys.includes(key))
    const fits = passed.reduce((sum, one) => sum + one.keys.length, 0) <= 4096
    const mayPass = recent.areUntouched(new Set([key]), sources, offset, end)
    if (mayPass !== (isSafe && fits)) wrong.push(end)
    if (mayPass) passes++
  }
  t.strictSame(wrong, [])
  t.ok(passes > 100)
})
