/** The data that the releases have stored. test/fixtures/releases/README.md lists it. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { extractSync } from 'tar'
import { newDirectory } from './directory.ts'
import type { Owner } from './process-cluster.ts'

const archives = fileURLToPath(new URL('../fixtures/releases/', import.meta.url))

/** Unpacks one directory of a release's archive, and returns its path. The copy is removed with the test. */
export function unpack(owner: Owner, commit: string, name: string): string {
  const cwd = newDirectory(owner)
  const file = join(archives, `${commit}.tar.gz`)
  // The files get the present time, so that a test does not depend on the age of the archive.
  extractSync({ file, cwd, strict: true, noMtime: true }, [name])
  const directory = join(cwd, name)
  if (!existsSync(directory)) throw new Error(`${file} has no directory '${name}'`)
  return directory
}
