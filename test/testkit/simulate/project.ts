import { mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import { type Files, writeFiles } from '../../package/installed.ts'

/** For the imports of a program. */
export const clientUrl = new URL('../../../client/client.ts', import.meta.url).href

/** Writes the files of a program to a new directory, and returns a function that gives their paths. */
export function project(t: Test, files: Files): (name: string) => string {
  const directory = realpathSync(mkdtempSync(join(tmpdir(), 'lograft-program-')))
  t.teardown(() => rmSync(directory, { recursive: true, force: true }))
  // Otherwise a package.json above the temporary directory would decide the type of the modules.
  writeFiles(directory, { 'package.json': '{}', ...files })
  return (name) => join(directory, name)
}
