/** Reads the files of @bokuweb/zstd-wasm. */
import { readFileSync } from 'node:fs'
import { runtimeRequire } from '../base/native.ts'

export interface ZstdLibrary {
  /** A new Emscripten module, not yet initialized. */
  readonly glue: object
  /** The WebAssembly binary. */
  readonly code: Uint8Array
}

export function loadZstdLibrary(): ZstdLibrary {
  // Create a new `require` each time, because one keeps every module that it has loaded.
  const load = runtimeRequire()
  const entry = load.resolve('@bokuweb/zstd-wasm')
  const script = entry.replace(/index\.node\.js$/, 'zstd.js')
  // This reads code, as `require` does. It is the only file that this directory opens.
  const code = readFileSync(entry.replace(/index\.node\.js$/, 'zstd.wasm'))
  delete load.cache[script]
  const glue = (load(script) as { Module: object }).Module
  delete load.cache[script]
  return { glue, code }
}
