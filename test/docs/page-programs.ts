/** Prepares the programs of a page for a test cluster instead of the default ports. */

import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { promisify } from 'node:util'
import type { Test } from 'tap'
import { manifestOf } from '../../scripts/packages.ts'
import type { Cluster } from '../../src/testkit/embedded/embedded.ts'
import { root } from '../runner/tiers.ts'
import { built } from '../support/build.ts'

/** Leads from each entry point to what `tsc -b` has declared. The declarations that package.json names exist only after packing. */
export const declarationPaths = Object.fromEntries(
  Object.entries(manifestOf(root).exports).flatMap(([path, entry]) =>
    typeof entry === 'string'
      ? []
      : [[posix.join('lograft', path), [join(root, entry.types.default.replace('commonjs/', ''))]]],
  ),
)

const compilerOptions = {
  strict: true,
  noEmit: true,
  module: 'nodenext',
  target: 'es2022',
  lib: ['esnext'],
  types: ['node'],
  skipLibCheck: true,
  paths: declarationPaths,
}

/** Asserts that the programs compile in strict TypeScript, and returns their paths. Node runs them as they are, as the pages say. */
export async function compilePrograms(
  t: Test,
  cluster: Cluster,
  programs: readonly string[],
): Promise<string[]> {
  const directory = mkdtempSync(built('programs-'))
  t.teardown(() => rmSync(directory, { recursive: true }))
  for (const [i, code] of programs.entries()) {
    const local = code
      .replace('127.0.0.1:9092', cluster.bootstrap.join())
      .replace('http://127.0.0.1:8081', cluster.brokers[0]?.http ?? '')
    writeFileSync(join(directory, `${i}.mts`), local)
  }
  writeFileSync(join(directory, 'tsconfig.json'), JSON.stringify({ compilerOptions }))
  const compiled = await promisify(execFile)(join(root, 'node_modules/.bin/tsc'), ['-p', directory]).catch(
    (failed: { stdout: string }) => failed,
  )
  t.equal(compiled.stdout, '')
  return programs.map((_, i) => join(directory, `${i}.mts`))
}
