import t from 'tap'
import { Refused } from '../../src/base/errors.ts'
import { LinearPattern } from '../../src/base/linear-pattern.ts'
import { SeededRandom } from '../../src/sim/seeded-random.ts'

const random = new SeededRandom(7)
const pick = <T>(items: readonly T[]): T => items[random.below(items.length)] as T

function patternOf(depth: number): string {
  const atom = (): string => {
    if (depth > 0 && random.below(3) === 0) return `${pick(['(', '(?:'])}${patternOf(depth - 1)})`
    return pick(['a', 'b', 'c', '.', '[ab]', '[^a]', '[a-c-]', '\\w', '\\D', '\\.', '-', '[\\d-]', '^', '$'])
  }
  const piece = (): string => {
    const one = atom()
    const suffix = pick(['', '', '', '*', '+', '?', '{2}', '{1,2}', '{0,}', '+?'])
    return one === '^' || one === '$' ? one : one + suffix
  }
  const sequence = () => Array.from({ length: random.below(4) }, piece).join('')
  return Array.from({ length: 1 + random.below(2) }, sequence).join('|')
}

t.test("matches what JavaScript's expressions match", async (t) => {
  const wrong: string[] = []
  for (let n = 0; n < 3000; n++) {
    const pattern = patternOf(2)
    const expected = new RegExp(`^(?:${pattern})$`, 'su')
    const linear = new LinearPattern(pattern)
    for (let texts = 0; texts < 10; texts++) {
      const text = Array.from({ length: random.below(6) }, () =>
        pick(['a', 'b', 'c', '-', '.', '1', 'é', '😀']),
      ).join('')
      if (linear.matches(text) !== expected.test(text)) wrong.push(`${pattern} with '${text}'`)
    }
  }
  t.same(wrong, [])
})

t.test('takes time in proportion to the text', async (t) => {
  t.notOk(new LinearPattern('(a+)+b').matches('a'.repeat(10_000)))
  t.ok(new LinearPattern('(a|a)*(a|a)*').matches('a'.repeat(10_000)))
})

t.test('refuses what it does not know', async (t) => {
  const wrong = [
    '(',
    ')',
    '(?=a)',
    '(?i)a',
    '*a',
    '[b-a]',
    '[a',
    '\\',
    '\\1',
    '\\b',
    'a{2,1}',
    '(a{999}){999}',
    '((a{90}){90}){90}',
    `${'('.repeat(30_000)}a${')'.repeat(30_000)}`,
  ]
  for (const pattern of wrong) {
    t.throws(() => new LinearPattern(pattern), { code: 'INVALID_REGULAR_EXPRESSION' }, pattern)
    t.throws(() => new LinearPattern(pattern), Refused)
  }
})
