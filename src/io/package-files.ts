/**
 * The files of this package that are read at run time. This file lies one directory below build/src or build/bundle.
 */
import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'

/** Not `new URL(path, import.meta.url)`, for which webpack copies every file that could match into an application. */
const pathOf = (relative: string): string => join(dirname(fileURLToPath(import.meta.url)), relative)

export function readVersion(): string {
  return (JSON.parse(readFileSync(pathOf('../../../package.json'), 'utf8')) as { version: string }).version
}

/** Ends with a separator. */
export function buildDirectory(): string {
  return pathOf('../../')
}

export function consoleDirectory(): string {
  return pathOf('../../bundle/console/')
}

/** @param path of a thread's program, relative to src */
export function threadFile(path: string): URL {
  return pathToFileURL(pathOf(`../${path}`))
}
