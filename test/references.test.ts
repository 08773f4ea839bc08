/** Documents and comments name files, rules (R-07, docs/reliability.md) and decisions (docs/decisions): all of them must exist. */
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import t from 'tap'

const root = resolve(dirname(fileURLToPath(import.meta.url)), '../..')
const exists = (path: string): boolean => statSync(join(root, path), { throwIfNoEntry: false }) !== undefined

const files = ['src', 'client', 'test', 'bench', 'docs', 'docker', 'README.md'].flatMap((top) =>
  statSync(join(root, top)).isFile()
    ? [top]
    : readdirSync(join(root, top), { recursive: true, encoding: 'utf8' }).map((name) => `${top}/${name}`),
)
const texts = files
  .filter((path) => /\.(ts|md)$/.test(path) && !path.startsWith('test/fixtures/'))
  .map((path) => ({ path, text: readFileSync(join(root, path), 'utf8') }))
/** Comments of a source file, or all of a document. */
const proseOf = ({ path, text }: { path: string; text: string }): string =>
  path.endsWith('.md') ? text : [...text.matchAll(/\/\*[\s\S]*?\*\/|(?:^|\s)\/\/.*$/gm)].join('\n')

t.test('files that are named exist', async (t) => {
  const wrong = texts.flatMap((file) =>
    [
      ...proseOf(file).matchAll(
        /(?<![\w./-])((?:src|client|test|bench|docs|docker)\/[\w./-]*\w)(?![\w./*-])/g,
      ),
    ]
      .map(([, named = '']) => named)
      // An imported specifier or a test may be named without its ending.
      .filter((named) => ![named, `${named}.ts`, `${named}.test.ts`].some(exists))
      .map((named) => `${file.path} names ${named}`),
  )
  t.strictSame(wrong, [])
})

t.test('links between documents lead somewhere', async (t) => {
  const wrong = texts
    .filter(({ path }) => path.endsWith('.md'))
    .flatMap(({ path, text }) =>
      [...text.matchAll(/\]\((?!https?:|#)([^)#\s]+)/g)]
        .map(([, link = '']) => join(dirname(path), link))
        .filter((target) => !exists(target))
        .map((target) => `${path} links to ${target}`),
    )
  t.strictSame(wrong, [])
})

t.test('links to sections name a heading', async (t) => {
  const pages = texts.filter(({ path }) => path.endsWith('.md'))
  const anchorOf = (heading: string): string =>
    heading
      .toLowerCase()
      .replace(/[^\w -]/g, '')
      .trim()
      .replaceAll(' ', '-')
  const sections = new Set(
    pages.flatMap(({ path, text }) =>
      (text.match(/^#+ .*/gm) ?? []).map((heading) => `${path}#${anchorOf(heading)}`),
    ),
  )
  const wrong = pages.flatMap(({ path, text }) =>
    [...text.matchAll(/\]\((?!https?:)([^)#\s]*)(#[^)\s]+)/g)]
      .map(([, file = '', anchor]) => `${file === '' ? path : join(dirname(path), file)}${anchor}`)
      .filter((target) => !sections.has(target))
      .map((target) => `${path} links to ${target}`),
  )
  t.strictSame(wrong, [])
})

t.test('rules and decisions that are cited exist', async (t) => {
  const rules = new Set(readFileSync(join(root, 'docs/reliability.md'), 'utf8').match(/R-\d\d/g))
  const decisions = new Set(
    readdirSync(join(root, 'docs/decisions')).map((name) => Number.parseInt(name, 10)),
  )
  const wrong = texts.flatMap((file) => {
    const prose = proseOf(file)
    const unknownRules = [...prose.matchAll(/\bR-\d\d\b/g)].filter(([rule]) => !rules.has(rule))
    const unknownDecisions = [...prose.matchAll(/\bdecisions? (\d+)\b/g)].filter(
      ([, n]) => !decisions.has(Number(n)),
    )
    return [...unknownRules, ...unknownDecisions].map(([cited]) => `${file.path} cites ${cited}`)
  })
  t.strictSame(wrong, [])
})
