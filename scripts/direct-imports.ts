/**
 * An esbuild plugin that replaces imports from the client's two boundary modules with imports from the modules that
 * declare the names. esbuild assigns a module to a chunk by who can reach it, so a command that imported one error
 * class through the boundary would load the whole client.
 */
import { readFileSync } from 'node:fs'
import { posix } from 'node:path'
import type { Plugin } from 'esbuild'

const boundaryImport = /^import \{([^}]*)\} from '(.*\/client)\/(client|internal)\.ts'$/gm
const reExport = /^export \{([^}]*)\} from '(.*)'$/gm

/** Leaves out the names of types. */
const namesIn = (list: string): string[] =>
  list.split(',').flatMap((name) => name.trim().replace(/^type .*/, '') || [])

/** The module of each name that `boundary` re-exports, relative to the client's directory. */
function originsOf(boundary: string): Map<string, string> {
  const code = readFileSync(new URL(`../client/${boundary}.ts`, import.meta.url), 'utf8')
  return new Map(
    [...code.matchAll(reExport)].flatMap(([, list = '', path = '']) =>
      namesIn(list).map((name) => [name, path] as const),
    ),
  )
}

const origins = new Map([...originsOf('client'), ...originsOf('internal')])

/** The result has the same lines, so that the source map applies to the file. */
function withDirectImports(code: string): string {
  return code.replace(
    boundaryImport,
    (statement, list: string, directory: string, boundary: string) =>
      namesIn(list)
        .map((name) => {
          const origin = origins.get(name.replace(/ as .*/, '')) ?? `${boundary}.ts`
          return `import { ${name} } from '${posix.join(directory, origin)}';`
        })
        .join(' ') + statement.replace(/[^\n]/g, ''),
  )
}

export const directImports: Plugin = {
  name: 'direct-imports',
  setup: (bundler) =>
    bundler.onLoad({ filter: /[\\/]src[\\/].*\.ts$/ }, ({ path }) => ({
      contents: withDirectImports(readFileSync(path, 'utf8')),
      loader: 'ts',
    })),
}
