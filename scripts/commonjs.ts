/**
 * The last step before packing: writes build/commonjs, which has the bundle as CommonJS and the type declarations.
 * Only loaders that cannot `require` an ES module use that copy of the code, above all jest.
 * An argument names a package to complete instead of the checkout.
 */
import { readFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { basename, dirname, join, relative } from 'node:path'
import { transform } from 'esbuild'
import { root as checkout, manifestOf, write } from './packages.ts'

/** `tsc -b` writes the declarations here. */
const declared = join(checkout, 'build/types')
const root = process.argv[2] ?? checkout
const bundle = join(root, 'build/bundle')
const output = join(root, 'build/commonjs')
const types = join(output, 'types')

/** Returns the files and all that they import by a relative path, directly or not. */
function withImports(files: readonly string[]): string[] {
  // The loop also visits what it adds.
  const found = new Set(files)
  for (const file of found) {
    const imports = readFileSync(file, 'utf8').matchAll(/\b(?:from|import)[ (]["'](\.\.?\/[^"']+)["']/g)
    for (const [, path = ''] of imports) found.add(join(dirname(file), path.replace(/\.ts$/, '.d.ts')))
  }
  return [...found]
}

/**
 * TypeScript compares a class with private or protected members by its declaration. Without them it compares the
 * structure, so a `Producer` of lograft is also one of lograft-client. The compiler indents members by four spaces.
 */
function withPublicMembers(declarations: string): string {
  return declarations.replace(
    /^(?: {4}\/\*\*(?:(?!\*\/)[\s\S])*\*\/\r?\n)? {4}(?:#private|(?:private|protected) (?!constructor)).*\r?\n(?: {4}[ }].*\r?\n)*/gm,
    '',
  )
}

/** Node's own `require`, which loads ES modules. jest replaces `require`, `node:module` and `process`. */
const nodeRequire =
  'require("node:vm").runInThisContext("process").getBuiltinModule("node:module").createRequire(__filename)'

async function convert(file: string): Promise<void> {
  const outfile = join(output, relative(bundle, file))
  const source = readFileSync(file, 'utf8')
  const original = JSON.stringify(relative(dirname(outfile), file).replaceAll('\\', '/'))
  // The URL of the original, so that worker threads and the console are found in the bundle.
  const url = `const importMetaUrl = new URL(${original}, require("node:url").pathToFileURL(__filename)).href;`
  const { code } = await transform(source, {
    sourcefile: file,
    format: 'cjs',
    minifyWhitespace: true,
    lineLimit: 200,
    platform: 'node',
    target: 'node26',
    // jest supports import() only with a flag.
    supported: { 'dynamic-import': false },
    define: { 'import.meta.url': 'importMetaUrl' },
    banner: `"use strict";${source.includes('import.meta.url') ? url : ''}`,
    logLevel: 'warning',
  })
  // jose is only an ES module. It is not inlined, because users must be able to update the code that checks tokens.
  write(outfile, code.replaceAll('require("jose")', `${nodeRequire}("jose")`))
}

const entryPoints = Object.values(manifestOf(root).exports).filter((entry) => typeof entry !== 'string')

await rm(output, { recursive: true, force: true })
write(join(output, 'package.json'), '{ "type": "commonjs" }\n')
const modules = withImports(entryPoints.map((entry) => join(root, entry.default)))
await Promise.all(modules.map(convert))

// Both module systems share the declarations.
const declarations = entryPoints.map((entry) =>
  join(declared, relative(types, join(root, entry.types.default))),
)
for (const file of withImports(declarations)) {
  write(join(types, relative(declared, file)), withPublicMembers(readFileSync(file, 'utf8')))
}
for (const entry of entryPoints) {
  const name = basename(entry.types.default, '.d.ts')
  write(join(root, entry.types.import), `export * from './${name}.js'\n`)
}
