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

/**
 * Memoizes a function that takes a path, because a simulated program looks up the same files after every restart. The
 * cache needs no eviction, because a project has a limited number of files.
 */
export function byPath<T>(compute: (path: string) => T): (path: string) => T {
  const known = new Map<string, T>()
  return (path) => {
    if (!known.has(path)) known.set(path, compute(path))
    return known.get(path) as T
  }
}

/** The directories that contain a file, the nearest first. */
export const ancestorsOf = byPath((file): readonly string[] => {
  const parent = dirname(file)
  return parent === file ? [] : [parent, ...ancestorsOf(parent)]
})
