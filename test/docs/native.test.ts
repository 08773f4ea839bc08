/** docs/internals/architecture.md#native-code lists every use of FFI and of Node's internals. */
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { root } from '../runner/tiers.ts'
import { pathsBelow } from '../support/checkout-files.ts'

const page = readFileSync(join(root, 'docs/internals/architecture.md'), 'utf8')

t.test('every file that the page names exists', async (t) => {
  const paths = page.match(/\b(src|test)\/[\w/.-]+\.ts/g) ?? []
  t.strictSame(
    paths.filter((path) => !existsSync(join(root, path))),
    [],
  )
})

t.test(
  'the page names every file that calls koffi, or reaches for a handle or a private symbol',
  async (t) => {
    const signs =
      /\bloadKoffi\(|\b_handle\b|getOwnPropertySymbols(?!\([^)]*\)\.length)|process\.binding|Reflect\.[gs]et\([\w.]+, '_/
    const users = ['src', 'client']
      .flatMap((top) => pathsBelow(join(root, top)).map((file) => `${top}/${file}`))
      .filter((path) => path.endsWith('.ts') && signs.test(readFileSync(join(root, path), 'utf8')))
    t.ok(users.includes('src/io/page-cache-calls.ts'))
    // This file looks at the symbols of an application's values, and not at those of Node's objects.
    const exempt = 'client/base/hidden-content.ts'
    t.strictSame(
      users.filter((path) => path !== exempt && !page.includes(path)),
      [],
    )
  },
)
