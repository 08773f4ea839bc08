/** The released commits, which test/install/install.sh builds from the git history. */
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { notInstalled, toolsDirectory } from '../install/cache.ts'
import { root } from '../runner/tiers.ts'

export interface Release {
  readonly commit: string
  /** The newest feature level that the release supports. */
  readonly level: number
  /** A built checkout. */
  readonly directory: string
  readonly skip: string | false
}

/** All releases, oldest first. Each line of the list has a commit and its feature level. */
export const releases: readonly Release[] = readFileSync(join(root, 'test/install/releases.txt'), 'utf8')
  .trim()
  .split('\n')
  .map((line) => {
    const [commit = '', level] = line.split(' ')
    const directory = join(toolsDirectory, 'releases', commit)
    const skip = !existsSync(directory) && notInstalled('the earlier releases')
    return { commit, level: Number(level), directory, skip }
  })

export function release(commit: string): Release {
  const found = releases.find((one) => one.commit === commit)
  if (found === undefined) throw new Error(`${commit} is not in test/install/releases.txt`)
  return found
}

export const previousRelease = releases.at(-1)!
export const releaseBeforePrevious = releases.at(-2)!
