/** What the builds of lograft, lograft-client and lograft-kafkajs share. */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { BuildOptions } from 'esbuild'

export interface EntryPoint {
  readonly types: { readonly import: string; readonly default: string }
  readonly default: string
}

interface Manifest {
  readonly version: string
  readonly license: string
  readonly engines: object
  readonly exports: Readonly<Record<string, EntryPoint | string>>
  readonly dependencies: Readonly<Record<string, string>>
  readonly peerDependencies: Readonly<Record<string, string>>
}

export const root = dirname(import.meta.dirname)

/** Holds the time at which the last complete build began, by which tests recognize a stale bundle. */
export const buildStamp = join(root, 'build/bundled-at')

export const forNode = {
  absWorkingDir: root,
  bundle: true,
  packages: 'external',
  platform: 'node',
  target: 'node26',
  sourcemap: true,
  // Stack traces need only the positions.
  sourcesContent: false,
  logLevel: 'warning',
} satisfies BuildOptions

export function manifestOf(directory: string): Manifest {
  return JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8')) as Manifest
}

export function write(file: string, content: string | Uint8Array): void {
  mkdirSync(dirname(file), { recursive: true })
  writeFileSync(file, content)
}

/**
 * Replaces `directory` with a package that has everything but its code.
 * @param copies the path in the package for each file of the checkout
 */
export function createPackage(directory: string, manifest: object, copies: Record<string, string>): void {
  const { license, engines } = manifestOf(root)
  rmSync(directory, { recursive: true, force: true })
  write(join(directory, 'package.json'), `${JSON.stringify({ ...manifest, license, engines }, null, 2)}\n`)
  for (const [source, target] of Object.entries({ LICENSE: 'LICENSE', ...copies }))
    write(join(directory, target), readFileSync(join(root, source)))
}
