/** The bundle and the packages in `build`, for the tests and benchmarks that need what users get. */
import { execFileSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { buildStamp, root } from '../../scripts/packages.ts'

let isChecked = false

/** The status change time also reveals a file that was restored with its old modification time, and a deletion. */
function isStale(): boolean {
  if (!existsSync(buildStamp)) return true
  const builtMs = Number(readFileSync(buildStamp, 'utf8'))
  const below = (top: string) =>
    readdirSync(join(root, top), { recursive: true, encoding: 'utf8' }).map((name) => join(top, name))
  // The kafkajs package has copies of these pages. The runner changes their status, so only a modification counts.
  const pages = ['docs/kafkajs.md', 'docs/reference/kafkajs-differences.md']
  if (pages.some((page) => statSync(join(root, page)).mtimeMs > builtMs)) return true
  return ['package-lock.json', ...['src', 'client', 'scripts'].flatMap((top) => [top, ...below(top)])].some(
    (path) => statSync(join(root, path)).ctimeMs > builtMs,
  )
}

/**
 * Returns a path below `build`, after bundling if a source has changed. The runner bundles before it starts the slower
 * tiers, so only a file that runs alone bundles here. A fast test must not call this: parallel builds would collide.
 */
export function built(path: string): string {
  if (!isChecked && process.env.LOGRAFT_TEST_BUILT === undefined && isStale())
    execFileSync(process.execPath, [join(root, 'scripts/bundle.ts')], { stdio: ['ignore', 2, 2] })
  isChecked = true
  return join(root, 'build', path)
}

export const bundledExecutable = (): string => built('bundle/cli/lograft.js')
