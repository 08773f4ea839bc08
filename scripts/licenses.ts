/** Collects the licenses of the packages that a bundle contains. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Metafile } from 'esbuild'

interface Manifest {
  readonly name: string
  readonly version: string
  readonly license: string
}

/** @param root the working directory of the build */
export function licensesOf({ inputs }: Metafile, root: string): string {
  const directories = Object.keys(inputs).flatMap(
    (path) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? [],
  )
  return [...new Set(directories)]
    .sort()
    .map((directory) => noticeOf(join(root, directory)))
    .join('\n---\n\n')
}

function noticeOf(directory: string): string {
  const read = (file: string): string => readFileSync(join(directory, file), 'utf8')
  const { name, version, license } = JSON.parse(read('package.json')) as Manifest
  const file = readdirSync(directory).find((one) => /^licen[cs]e/i.test(one))
  return `${name} ${version} (${license})\n\n${file === undefined ? '' : read(file)}`
}
