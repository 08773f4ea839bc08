import { statSync } from 'node:fs'
import { dirname } from 'node:path'
import { readPropertiesText } from '../command-config/command-config.ts'
import { UsageError } from '../errors.ts'
import { ContextFile } from './context-file.ts'
import { holdsSecret } from './setting-names.ts'

/** Reads and checks the file of a context. As ssh does with a key, it refuses exposed secrets. @throws UsageError */
export function readContext(path: string): ContextFile {
  const file = new ContextFile(path, readPropertiesText('context', path))
  file.check()
  const isPublic = process.platform !== 'win32' && (statSync(path).mode & 0o006) !== 0
  if (isPublic && [...file.settings].some(([name, value]) => holdsSecret(name, value)))
    throw new UsageError(`${path} has secrets, and all users have access to it: restrict it with chmod 600`)
  file.resolvePaths(dirname(path))
  return file
}
