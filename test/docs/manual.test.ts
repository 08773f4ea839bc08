/** The rules of the manual for users: README.md, docker/README.md, and docs/ without docs/internals. */
import { existsSync, readFileSync } from 'node:fs'
import { posix } from 'node:path'
import t from 'tap'
import { pathsBelow } from '../support/checkout-files.ts'

const root = new URL('../../', import.meta.url)
const read = (path: string): string => readFileSync(new URL(path, root), 'utf8')
const pages = pathsBelow(new URL('docs', root))
  .filter((name) => name.endsWith('.md') && !name.startsWith('internals'))
  .map((name) => `docs/${name}`)
  .concat('docker/README.md')
const isGenerated = (page: string): boolean => read(page).includes('<!-- written by `npm run docs`')
const guides = pages.filter((page) => /^docs\/[^/]+$/.test(page))
const readme = read('README.md').replace(/^\| contribute .*/m, '')

t.test('no page for users links to docs/internals, which the package leaves out', async (t) => {
  const link = /\]\([^)]*internals\//
  t.strictSame(
    pages.filter((page) => link.test(read(page))),
    [],
  )
  t.notMatch(readme, link, 'the README does so only for contributors')
})

t.test('of the hand-written pages, only upgrades.md mentions feature levels', async (t) => {
  const mentions = ['README.md', ...pages].filter(
    (page) => !isGenerated(page) && /feature\s+level/i.test(read(page)),
  )
  t.strictSame(mentions.toSorted(), ['docs/upgrades.md'])
})

t.test('no guide but upgrades.md speaks of earlier releases', async (t) => {
  const earlier =
    /(earlier|previous|older) release|\b(release|version|lograft|since|before|of|to) 0\.\d+\b(?!\.\d| m?s\b)/i
  t.strictSame(
    guides.filter((page) => earlier.test(read(page))),
    ['docs/upgrades.md'],
  )
})

t.test('every page and section that the product prints exists', async (t) => {
  const source = ['src', 'client']
    .flatMap((top) => pathsBelow(new URL(top, root)).map((name) => `${top}/${name}`))
    .filter((path) => /\.tsx?$/.test(path))
    .map(read)
  const printed = [...source.join('\n').matchAll(/(?:"([^"\n]+)" in )?(docs\/[\w/-]+\.md)/g)]
  const missing = printed.filter(
    ([, heading, page = '']) =>
      !existsSync(new URL(page, root)) || (heading !== undefined && !read(page).includes(`# ${heading}\n`)),
  )
  t.ok(printed.length > 0)
  t.strictSame(
    missing.map(([address]) => address),
    [],
  )
})

t.test('the index lists every page', async (t) => {
  const index = read('docs/README.md')
  t.strictSame(
    pages.filter(
      (page) => page !== 'docs/README.md' && !index.includes(`](${posix.relative('docs', page)})`),
    ),
    [],
  )
})

t.test('only the table in upgrades.md names a release by its commit', async (t) => {
  const commits = read('docs/upgrades.md').match(/(?<=\| `)[0-9a-f]{7,}(?=` \|)/g) ?? []
  const manual = ['README.md', 'CHANGELOG.md', ...pages].map(read).join('\n')
  t.strictSame(manual.match(new RegExp(commits.join('|'), 'g')), commits)
})

t.test('the install commands name the tarball of this version', async (t) => {
  const { version } = JSON.parse(read('package.json')) as { version: string }
  t.strictSame(
    new Set(read('docs/tutorial.md').match(/lograft-\S+\.tgz/g)),
    new Set([`lograft-${version}.tgz`]),
  )
})
