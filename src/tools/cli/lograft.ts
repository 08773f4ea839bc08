#!/usr/bin/env node
/**
 * The executable of a checkout; bundle-entry.ts is the executable of the package. program.ts declares the commands and
 * loads the code of a command when it runs.
 */
import { enableCompileCache, flushCompileCache } from 'node:module'
import { join } from 'node:path'
import { buildDirectory } from '../../io/package-files.ts'
import { oldNodeFault } from '../../io/runtime.ts'

if (oldNodeFault !== null) {
  console.error(oldNodeFault)
  process.exit(1)
}
// The cache saves stripping the types at every start. Node checks each entry against the content of its source.
enableCompileCache(join(buildDirectory(), 'compile-cache'))
const { run } = await import('./program.ts')
process.exitCode = await run(process.argv.slice(2), { onStarted: flushCompileCache })
