/** The builds of lograft that a benchmark starts, and the Node that runs them. */
import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { toolsDirectory } from '../test/install/cache.ts'
import type { Options } from './benchmark.ts'
import type { Contestant } from './turns.ts'

export interface Build extends Contestant {
  /** Its `lograft.js`. */
  readonly executable: string
}

export const otherBuild = 'other build'

const thisCheckout = fileURLToPath(new URL('..', import.meta.url))
/** By checkout. A copy serves all runs, so that it keeps its code cache. */
const copies = new Map<string, string>()

export const executableIn = (checkout: string) => resolve(checkout, 'build/bundle/cli/lograft.js')

export const versionOf = (node: string) => execFileSync(node, ['--version'], { encoding: 'utf8' }).trim()

/** This checkout, and that of `--build`. */
export function buildsOf({ build, node }: Options): Build[] {
  const buildIn = (name: string, checkout: string): Build => ({
    name,
    executable: executableIn(node === undefined ? checkout : copyFor(node, resolve(checkout))),
  })
  return [buildIn('lograft', thisCheckout), ...(build === undefined ? [] : [buildIn(otherBuild, build)])]
}

/**
 * The lz4 addon and the code cache each fit one version of Node. Without the addon, release 0.4 falls back to a
 * slower decoder. So a different Node runs a copy of the bundle, which finds its own addon before the checkout's.
 */
function copyFor(node: string, checkout: string): string {
  const existing = copies.get(checkout)
  if (existing !== undefined) return existing
  const copy = mkdtempSync(join(tmpdir(), 'build-'))
  for (const path of ['package.json', 'build/bundle'])
    cpSync(join(checkout, path), join(copy, path), { recursive: true })
  symlinkSync(join(checkout, 'node_modules'), join(copy, 'node_modules'))
  const manifest = join(checkout, 'node_modules/lz4/package.json')
  if (existsSync(manifest) && versionOf(node) !== process.version) {
    const { version } = JSON.parse(readFileSync(manifest, 'utf8')) as { version: string }
    mkdirSync(join(copy, 'build/node_modules'))
    symlinkSync(installLz4(node, version), join(copy, 'build/node_modules/lz4'))
  }
  copies.set(checkout, copy)
  return copy
}

/** Compiles the addon once for each Node, and returns its directory. @throws when it does not compile or load */
function installLz4(node: string, version: string): string {
  const prefix = join(toolsDirectory, `lz4-${version}-node-${versionOf(node)}`)
  const directory = join(prefix, 'node_modules/lz4')
  if (!existsSync(join(directory, 'build/Release/xxhash.node'))) {
    process.stderr.write(`building lz4 ${version} in ${prefix}\n`)
    const bin = dirname(resolve(node))
    execFileSync(
      'npm',
      ['install', '--prefix', prefix, '--ignore-scripts=false', '--no-audit', `lz4@${version}`],
      {
        env: {
          ...process.env,
          PATH: [bin, process.env.PATH].join(delimiter),
          npm_config_nodedir: dirname(bin),
        },
      },
    )
  }
  execFileSync(node, ['--require', directory, '--eval', '0'])
  return directory
}
