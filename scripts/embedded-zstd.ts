/**
 * An esbuild plugin that puts a copy of zstd's WebAssembly into src/records/zstd-library.ts. The copy is JavaScript, so
 * it follows the client into an application's bundle, which a separate file would not.
 */
import { readFileSync } from 'node:fs'
import { deflateRawSync } from 'node:zlib'
import type { Plugin } from 'esbuild'

const entry = import.meta.resolve('@bokuweb/zstd-wasm')
const read = (file: string): Buffer => readFileSync(new URL(file, entry))

const { name, version, license } = JSON.parse(String(read('../../package.json'))) as Record<string, string>
/** The package has no license file, and its README only names the licenses. */
const licenseTexts = readFileSync(new URL('../../scripts/zstd-licenses.txt', import.meta.url), 'utf8')
export const zstdNotice = `${name} ${version} (${license})\n\n${licenseTexts}`

const copy = `
  import { inflateRawSync } from 'node:zlib'
  function runGlue(exports) {
    ${String(read('zstd.js')).replace(/^\/\/# sourceMappingURL=.*/m, '')}
    return exports.Module
  }
  function loadCopy() {
    const deflated = '${deflateRawSync(read('zstd.wasm')).toString('base64')}'
    return { glue: runGlue({}), code: inflateRawSync(Buffer.from(deflated, 'base64')) }
  }`

const loaders = {
  always: 'export { loadCopy as loadZstdLibrary }',
  // A package that depends on the library prefers the installed version, which users can update.
  'as-fallback': `
    import { loadZstdLibrary as loadInstalled } from './zstd-library.js?original'
    export function loadZstdLibrary() {
      try {
        return loadInstalled()
      } catch {
        return loadCopy()
      }
    }`,
}

export function embeddedZstd(use: keyof typeof loaders): Plugin {
  return {
    name: 'embedded-zstd',
    setup: (bundler) =>
      bundler.onLoad({ filter: /records[/\\]zstd-library\.js$/ }, ({ suffix }) =>
        suffix === '' ? { contents: `${copy}\n${loaders[use]}` } : undefined,
      ),
  }
}
