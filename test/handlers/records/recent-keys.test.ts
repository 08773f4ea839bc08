import t from 'tap'
import { RecentKeys } from '../../../src/handlers/records/recent-keys.ts'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'

t.test('the window never misses a conflict, and knows its last 64 appends or 4,096 keys', async (t) => {
  const random = new SeededRandom(1)
  const below = (bound: number) => Math.floor(random.float() * bound)
  const recent = new RecentKeys()
  const log: Set<number>[] = []
  const wrong: number[] = []
  let passes = 0
  for (let end = 1; end <= 2000; end++) {
    const keys = new Set(Array.from({ length: below(130) }, () => below(20_000)))
    log.push(keys)
    recent.add(keys, end - 1, end)
    const [key, offset] = [below(20_000), Math.max(0, end - 1 - below(80))]
    const passed = log.slice(offset)
    const isSafe = passed.every((one) => one.size > 0 && !one.has(key))
    const fits = passed.length <= 64 && passed.reduce((sum, one) => sum + one.size, 0) <= 4096
    const mayPass = recent.areUntouched(new Set([key]), offset, end)
    if (mayPass !== (isSafe && fits)) wrong.push(end)
    if (mayPass) passes++
  }
  t.strictSame(wrong, [])
  t.ok(passes > 100)
})
