/**
 * The files of this package that are read at run time. This file lies one directory below build/src or build/bundle.
 */
import { readdirSync, readFileSync } from 'node:fs'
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

/** The content of the console's few files, by name. */
export function readConsoleFiles(): Map<string, Buffer> {
  const directory = pathOf('../../bundle/console/')
  return new Map(readdirSync(directory).map((name) => [name, readFileSync(join(directory, name))]))
}

/** @param path of a thread's program, relative to src */
export function threadFile(path: string): URL {
  return pathToFileURL(pathOf(`../${path}`))
}
