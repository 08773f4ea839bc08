/**
 * Reads a profile from the shared files of the AWS tools, ~/.aws/config and ~/.aws/credentials.
 * @source "Shared config and credentials files" in the AWS SDKs and Tools Reference Guide
 */
import { homedir } from 'node:os'
import { join } from 'node:path'
import { Faulted, Refused } from '../../../base/errors.ts'
import { decodeFile } from '../../../io/secret-file.ts'
import type { Disk } from '../../../io/world.ts'

/** Values by name in lower case. A nested one is named like 's3.endpoint_url'. */
type Section = ReadonlyMap<string, string>

export interface AwsProfile {
  readonly name: string
  /** With those of the `services` section that the profile names. */
  readonly values: Section
  /** The files that were searched, for messages. */
  readonly files: string
}

/** Returns a variable without the line break that a mounted secret often ends with. An empty one counts as unset. */
export function awsVariable(env: NodeJS.ProcessEnv, name: string): string | undefined {
  return env[name]?.trim() || undefined
}

/** @throws Refused INVALID_CONFIG when a file cannot be read, or lacks the profile that AWS_PROFILE names */
export function readAwsProfile(disk: Disk, env: NodeJS.ProcessEnv): AwsProfile {
  const home = awsVariable(env, 'HOME') ?? homeDirectory()
  const read = (variable: string, name: string) => {
    const given = awsVariable(env, variable)?.replace(/^~(?=[/\\])/, () => home)
    const path = given ?? join(home, '.aws', name)
    const isPresent = given === undefined ? isVisible(disk, path) : disk.stat(path) !== null
    return { path, sections: parseSections(isPresent ? decodeFile(disk, path, variable) : '') }
  }
  const config = read('AWS_CONFIG_FILE', 'config')
  const credentials = read('AWS_SHARED_CREDENTIALS_FILE', 'credentials')
  const name = awsVariable(env, 'AWS_PROFILE') ?? awsVariable(env, 'AWS_DEFAULT_PROFILE') ?? 'default'
  const files = `${credentials.path} and ${config.path}`
  // Only the config file should write `profile` before the name, but people confuse the two.
  const found = [config, credentials].flatMap(({ sections }) =>
    [name, `profile ${name}`].flatMap((title) => sections.get(title) ?? []),
  )
  if (found.length === 0 && name !== 'default')
    throw new Refused('INVALID_CONFIG', `AWS_PROFILE names the profile '${name}', which ${files} do not have`)
  const values = new Map(found.flatMap((section) => [...section]))
  const services = config.sections.get(`services ${values.get('services')}`) ?? []
  return { name, values: new Map([...values, ...services]), files }
}

/** In a container the user may be unknown to the system, and then has none. */
function homeDirectory(): string {
  try {
    return homedir()
  } catch {
    return '/nonexistent'
  }
}

/** A service user's home directory may be one that it cannot enter. */
function isVisible(disk: Disk, path: string): boolean {
  try {
    return disk.stat(path) !== null
  } catch (error) {
    if (error instanceof Faulted) return false
    throw error
  }
}

function parseSections(text: string): Map<string, Section> {
  const sections = new Map<string, Map<string, string>>()
  let section = new Map<string, string>()
  /** A name without a value, such as `s3 =`, owns the lines after it that are indented further. */
  let parent: { readonly name: string; readonly indent: number } | null = null
  for (const raw of text.split(/\r\n?|\n/)) {
    const line = raw.replace(/(^|\s)[#;].*/, '').trim()
    const title = /^\[([^\]]*)\]/.exec(line)?.[1]?.replace(/["']/g, '').trim().replace(/\s+/g, ' ')
    const separator = line.search(/[=:]/)
    if (title !== undefined) {
      section = sections.get(title) ?? new Map()
      sections.set(title, section)
      parent = null
    } else if (separator > 0) {
      const name = line.slice(0, separator).trim().toLowerCase()
      const value = line
        .slice(separator + 1)
        .trim()
        .replace(/^(["'])(.*)\1$/, '$2')
      const indent = raw.search(/\S/)
      if (parent !== null && indent <= parent.indent) parent = null
      if (value === '') parent ??= { name, indent }
      else section.set(parent === null ? name : `${parent.name}.${name}`, value)
    }
  }
  return sections
}
