/**
 * The reading guide links to code as [text][label], where the text is a path, a symbol in backticks, or the quoted name
 * of a test or planted bug. references.test.ts checks its links to other pages.
 */
import { existsSync, readFileSync } from 'node:fs'
import t from 'tap'

const root = new URL('../../', import.meta.url)
const page = new URL('docs/internals/reading-guide.md', root)
const guide = readFileSync(page, 'utf8')

const targets = new Map(
  [...guide.matchAll(/^\[([\w-]+)\]: (\S+)$/gm)].map(([, label = '', path = '']) => [
    label,
    new URL(path, page),
  ]),
)
const linkPattern = /\[([^\]]+)\]\[([\w-]+)\]/g
const links = [...guide.matchAll(linkPattern)].map(([, text = '', label = '']) => ({ text, label }))

function contentOf(label: string): string {
  const target = targets.get(label)
  return target !== undefined && existsSync(target) ? readFileSync(target, 'utf8') : ''
}

/** Whether `name` is declared at the top level of `source`, or as a method or accessor of a class. A call does not count. */
function isDeclared(name: string, source: string): boolean {
  const topLevel = `(?:export )?(?:async )?(?:function|class|interface|type|const) ${name}\\b`
  const member = `  (?:async |get |static )?${name}(?:<.*>)?\\((?:.*\\): .* \\{|\\n(?:    .*\\n)+  \\): .* \\{)$`
  return new RegExp(`^(?:${topLevel}|${member})`, 'm').test(source)
}

t.test('a declaration is told from a call and from a longer name', async (t) => {
  const source =
    'function run(): void {\n  stop()\n}\nclass A {\n  #flushAll(\n    n: number,\n  ): void {\n  }\n}'
  const names = ['run', 'stop', 'A', '#flush', '#flushAll']
  t.strictSame(
    names.filter((name) => isDeclared(name, source)),
    ['run', 'A', '#flushAll'],
  )
})

t.test('every link leads to a file, and every label is used', async (t) => {
  t.strictSame(
    links.filter(({ label }) => contentOf(label) === ''),
    [],
  )
  t.strictSame(
    [...targets.keys()].filter((label) => !links.some((link) => link.label === label)),
    [],
  )
})

t.test('every symbol, path, test and planted bug is in the file that it links to', async (t) => {
  const wrong = links.filter(({ text, label }) => {
    const name = text.slice(1, -1)
    if (text.startsWith('"')) return !contentOf(label).includes(`'${name}'`)
    if (name.includes('/')) return targets.get(label)?.href !== new URL(name, root).href
    return !isDeclared(name, contentOf(label))
  })
  t.ok(links.length > 80, `${links.length} links`)
  t.strictSame(wrong, [])
})

t.test('no symbol is named without a link somewhere in the guide', async (t) => {
  const linked = new Set(links.map(({ text }) => text))
  const symbols = guide.replace(linkPattern, '').match(/`(?:#\w+|[a-z]+[A-Z]\w*|[A-Z][a-z]\w*)`/g) ?? []
  t.strictSame(
    symbols.filter((symbol) => !linked.has(symbol)),
    [],
  )
})

t.test('the conversation and the commands are quoted from their sources', async (t) => {
  const conversation = /^```text\n(> .*?)^```/ms.exec(guide)?.[1]
  t.ok(conversation !== undefined && contentOf('pipeline-golden').includes(conversation))
  const bugs = [...guide.matchAll(/--(?:bug|scenario) ('.*')/g)].map(([, name]) => `name: ${name}`)
  t.ok(bugs.length > 0 && bugs.every((name) => contentOf('single-bugs').includes(name)))
})
