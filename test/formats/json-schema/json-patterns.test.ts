import t from 'tap'
import { compileSchemaPattern } from '../../../src/formats/json-schema/json-patterns.ts'

const rows: [pattern: string, matching: string, other: string][] = [
  ['^.$', '🚲', 'ab'],
  ['(?i)^abc$', 'aBC', 'abd'],
  ['^(?is)a.b$', 'A\nB', 'ab'],
  ['(?m)^b$', 'a\nb', 'ab'],
  ['^\\p{L}+\\-$', 'Zürich-', 'p{L}-'],
  ['^[\\p{L}\\w-.\\_]+\\@\\pL$', 'é-._@ü', 'é/@ü'],
  ['^[a\\-z]\\:$', '-:', 'b:'],
  ['^[\\-[\\]{}]+]{$', '[]{-]{', 'a]{'],
  ['\\Aa{2}\\z', 'aa', 'Aaaz'],
  ['\\Aa\\Z', 'a\n', 'a\nb'],
  ['^\\Q1+(2)\\E\\h\\x{1F6B2}\\R$', '1+(2) 🚲\r\n', '112 🚲\n'],
  ['^\\p{Alnum}\\P{Digit}[\\p{Punct}\\p{Upper}]+$', '1a[/~Z', '1aa'],
  ['^\\p{IsGreek}\\p{IsAlphabetic}\\p{IsLu}$', 'λéA', 'léA'],
  ['^(?<a>x)\\k<a>\\-\\u0041\\x42$', 'xx-AB', 'xy-AB'],
]

t.test('patterns of ECMAScript and of Java match what they mean', async (t) => {
  for (const [pattern, matching, other] of rows)
    t.strictSame(
      [matching, other].map((text) => compileSchemaPattern(pattern).test(text)),
      [true, false],
      pattern,
    )
})

t.test('a construct without a translation is refused, and is not taken for text', async (t) => {
  for (const pattern of ['[a-z&&[^b]]', 'a++', '(?>a)', '\\p{InGreek}', '(?x)a b', '\\Ga', '[\\P{Digit}]'])
    t.throws(() => compileSchemaPattern(pattern), /the pattern '.*' is not supported/)
})
