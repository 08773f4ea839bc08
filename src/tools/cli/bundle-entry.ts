#!/usr/bin/env node
/**
 * The executable of the package. `lograft start` runs a copy of the program in one script, which V8 can load from its
 * code cache (docs/internals/client-and-tools.md#packaging). Every other command loads the few modules that it needs.
 */
import { loadCachedScript } from '../../io/code-cache.ts'
import { oldNodeFault } from '../../io/runtime.ts'
import type * as Program from './program.ts'

if (oldNodeFault !== null) {
  console.error(oldNodeFault)
  process.exit(1)
}
const words = process.argv.slice(2)
const script =
  words[0] === 'start'
    ? loadCachedScript<typeof Program>(new URL('../chunks/start-script.js', import.meta.url))
    : null
const { run } = script?.exports ?? (await import('./program.ts'))
process.exitCode = await run(words, { onStarted: script?.saveCache })
