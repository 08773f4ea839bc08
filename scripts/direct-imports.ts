/**
 * An esbuild plugin that replaces imports from the client's two boundary modules with imports from the modules that
 * declare the names. esbuild assigns a module to a chunk by who can reach it, so a command that imported one error
 * class through the boundary would load the whole client.
 */
import { readFileSync } from 'node:fs'
import { posix } from 'node:path'
import type { Plugin } from 'esbuild'

/** The compiler writes each import and each export on one line. */
const boundaryImport = /^import \{(.*)\} from ["'](.*\/client)\/(client|internal)\.js["'];$/gm
const reExport = /^export \{(.*)\} from ["'](.*)["'];$/gm

const namesIn = (list: string): string[] => list.split(',').flatMap((name) => name.trim() || [])

/** The module of each name that `boundary` re-exports, relative to the client's directory. */
function originsOf(boundary: string): Map<string, string> {
  const code = readFileSync(new URL(`../client/${boundary}.js`, import.meta.url), 'utf8')
  return new Map(
    [...code.matchAll(reExport)].flatMap(([, list = '', path = '']) =>
      namesIn(list).map((name) => [name, path] as const),
    ),
  )
}

const origins = new Map([...originsOf('client'), ...originsOf('internal')])

/** The result has the same lines, so that the compiler's source map still applies. */
function withDirectImports(code: string): string {
  return code.replace(boundaryImport, (_, list: string, directory: string, boundary: string) =>
    namesIn(list)
      .map((name) => {
        const origin = origins.get(name.replace(/ as .*/, '')) ?? `${boundary}.js`
        return `import { ${name} } from '${posix.join(directory, origin)}';`
      })
      .join(' '),
  )
}

export const directImports: Plugin = {
  name: 'direct-imports',
  setup: (bundler) =>
    bundler.onLoad({ filter: /[\\/]build[\\/]src[\\/].*\.js$/ }, ({ path }) => ({
      contents: withDirectImports(readFileSync(path, 'utf8')),
    })),
}
