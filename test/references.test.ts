/** Documents and comments name files, sections and rules (R-07, docs/internals/consensus.md#rules): all of them must exist. */
import { readFileSync, statSync } from 'node:fs'
import { dirname, join, posix } from 'node:path'
import t from 'tap'
import { namesIn, pathsBelow } from './support/checkout-files.ts'

const root = dirname(import.meta.dirname)
const exists = (path: string): boolean => statSync(join(root, path), { throwIfNoEntry: false }) !== undefined

const rootPages = namesIn(root).filter((name) => name.endsWith('.md'))
const files = ['src', 'client', 'test', 'bench', 'docs', 'docker', 'examples', ...rootPages].flatMap((top) =>
  statSync(join(root, top)).isFile() ? [top] : pathsBelow(join(root, top)).map((name) => `${top}/${name}`),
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
        /(?<![\w./-])((?:src|client|test|bench|docs|docker|examples)\/[\w./-]*\w)(?![\w./*-])/g,
      ),
    ]
      .map(([, named = '']) => named)
      // An imported specifier or a test may be named without its ending.
      .filter((named) => ![named, `${named}.ts`, `${named}.test.ts`].some(exists))
      .map((named) => `${file.path} names ${named}`),
  )
  t.strictSame(wrong, [])
})

t.test('the tests that the scripts of a release run exist', async (t) => {
  const scripts = ['package.json', '.ci/run', '.ci/release'].map((path) =>
    readFileSync(join(root, path), 'utf8'),
  )
  const named = [...scripts.join('\n').matchAll(/ (test\/[\w./-]+)/g)].map(([, path = '']) => path)
  t.ok(named.length > 5)
  t.strictSame(
    named.filter((path) => !exists(path)),
    [],
  )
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
  const linksIn = (path: string, text: string): string[] =>
    path.endsWith('.md')
      ? [...text.matchAll(/\]\((?!https?:)([^)#\s]*)(#[^)\s]+)/g)].map(
          ([, file = '', anchor]) => `${file === '' ? path : posix.join(dirname(path), file)}${anchor}`,
        )
      : (proseOf({ path, text }).match(/docs\/[\w/-]+\.md#[\w-]+/g) ?? [])
  const wrong = texts.flatMap(({ path, text }) =>
    linksIn(path, text)
      .filter((target) => !sections.has(target))
      .map((target) => `${path} links to ${target}`),
  )
  t.strictSame(wrong, [])
})

t.test('rules that are cited exist, and design pages are cited by path', async (t) => {
  const rules = new Set(readFileSync(join(root, 'docs/internals/consensus.md'), 'utf8').match(/R-\d\d/g))
  const wrong = texts.flatMap((file) =>
    [...proseOf(file).matchAll(/\bR-\d\d\b|\b[Dd]ecisions? \d+\b/g)]
      .filter(([cited]) => !rules.has(cited))
      .map(([cited]) => `${file.path} cites ${cited}`),
  )
  t.strictSame(wrong, [])
})

t.test('the index of docs/internals lists every page', async (t) => {
  const index = readFileSync(join(root, 'docs/internals/README.md'), 'utf8')
  const pages = namesIn(join(root, 'docs/internals')).filter((name) => name !== 'README.md')
  t.strictSame(
    pages.filter((name) => !index.includes(`](${name})`)),
    [],
  )
})

t.test('the architecture page lists every directory of src', async (t) => {
  const page = readFileSync(join(root, 'docs/internals/architecture.md'), 'utf8')
  const below = (path: string): string[] => namesIn(join(root, path)).map((name) => `${path}/${name}`)
  const isListed = (path: string): boolean => page.includes(`| \`${path}\``)
  const unlisted = below('src').filter((path) => !isListed(path) && !below(path).every(isListed))
  t.strictSame(unlisted, [])
})
