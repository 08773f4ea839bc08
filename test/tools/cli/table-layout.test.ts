import t from 'tap'
import { layOutTable } from '../../../src/tools/cli/table-layout.ts'

t.test('text wraps in its column, and numbers stay whole', async (t) => {
  const rows = [
    ['billing of all regions', '123456789012345'],
    ['注文注文注文注文', '-'],
  ]
  t.strictSame(layOutTable(['GROUP', 'LAG'], rows, 29), [
    'GROUP         LAG',
    'billing of    123456789012345',
    'all regions',
    '注文注文注文  -',
    '注文',
  ])
})

t.test('at every width, all text is there and no line is too long', async (t) => {
  const rows = [[`  ${'x'.repeat(249)}`, '7', 'y,'.repeat(40)]]
  const wrong = Array.from({ length: 340 }, (_, at) => 20 + at).filter((width) => {
    const lines = layOutTable(['  TOPIC', 'END', 'HOSTS'], rows, width)
    return lines.some((line) => line.length > width) || lines.join('').replace(/[^xy7]/g, '').length !== 290
  })
  t.strictSame(wrong, [])
})

t.test('in a pipe, each row is one line, and an emoji sequence takes two cells', async (t) => {
  const long = 'word '.repeat(100).trim()
  t.strictSame(
    layOutTable(
      ['A', 'B'],
      [
        ['👩‍💻', long],
        ['❤️', ''],
        ['🇩🇪', '1'],
      ],
      Infinity,
    ),
    ['A   B', `👩‍💻  ${long}`, '❤️', '🇩🇪  1'],
  )
})
