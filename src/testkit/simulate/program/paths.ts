import { statSync } from 'node:fs'
import { dirname } from 'node:path'

export const isTypeScript = (file: string): boolean => /\.([cm]?ts|tsx)$/.test(file)

export function isFile(path: string): boolean {
  try {
    return statSync(path, { throwIfNoEntry: false })?.isFile() === true
  } catch {
    // A part of the path is a file, or may not be read.
    return false
  }
}

/** The directories that contain a file, the nearest first. */
export function ancestorsOf(file: string): string[] {
  const parent = dirname(file)
  return parent === file ? [] : [parent, ...ancestorsOf(parent)]
}
