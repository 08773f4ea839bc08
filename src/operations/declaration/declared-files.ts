/** Reads a declaration file, and the files that it names. */
import { messageOf } from '../../base/errors.ts'
import { decodeText } from '../../io/text-encoding.ts'
import type { Disk } from '../../io/world.ts'
import { readWholeFile } from '../../log/files/whole-file.ts'
import { DeclarationError, type FileLine } from './declaration-error.ts'

/** The parser of YAML takes about a hundred times a file's size in memory. */
const yamlMiBMax = 8

/** @throws DeclarationError */
export function readDeclaredFile(disk: Disk, path: string, namedAt: FileLine, mibMax = yamlMiBMax): string {
  try {
    const stat = disk.stat(path)
    if (stat === null) throw new Error('the file does not exist')
    if (stat.isFolder) throw new Error('it is a directory')
    if (stat.size === 0) throw new Error('it is empty, or not a regular file')
    if (stat.size > mibMax * 2 ** 20) throw new Error(`the file is larger than ${mibMax} MiB`)
    return decodeText(readWholeFile({ disk, files: disk }, path)).replace(/\r\n?/g, '\n')
  } catch (cause) {
    throw new DeclarationError(namedAt, `${path === namedAt.path ? '' : `${path}: `}${messageOf(cause)}`, {
      cause,
    })
  }
}

export function besideFile(file: string, path: string): string {
  return /^([a-z]:)?[\\/]/i.test(path) ? path : file.replace(/[^\\/]*$/, '') + path
}
