/** The files of this package that are read at run time. This module lies one directory below src or build/bundle. */
import { readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { runtimeRequire } from '../base/native.ts'

const runsFromSource = (): boolean => import.meta.url.endsWith('.ts')

/** Not `new URL(path, import.meta.url)`, for which webpack copies every file that could match into an application. */
const pathOf = (relative: string): string => join(dirname(fileURLToPath(import.meta.url)), relative)

const pathInPackage = (path: string): string => pathOf(`${runsFromSource() ? '../..' : '../../..'}/${path}`)

export function readVersion(): string {
  return (JSON.parse(readFileSync(pathInPackage('package.json'), 'utf8')) as { version: string }).version
}

/** Ends with a separator. */
export function buildDirectory(): string {
  return pathInPackage('build/')
}

/** The content of the console's few files, by name. A checkout bundles the files on demand, so they are never stale. */
export function readConsoleFiles(): Map<string, Buffer> {
  if (runsFromSource()) {
    const script = runtimeRequire()(pathInPackage('scripts/console.ts')) as {
      bundleConsole(): { files: Map<string, Buffer> }
    }
    return script.bundleConsole().files
  }
  const directory = pathInPackage('build/bundle/console')
  return new Map(readdirSync(directory).map((name) => [name, readFileSync(join(directory, name))]))
}

/** @param path of a thread's source, relative to src */
export function threadFile(path: string): URL {
  return pathToFileURL(pathOf(`../${runsFromSource() ? path : path.replace(/\.ts$/, '.js')}`))
}
