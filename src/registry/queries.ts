/** Finds versions and lists subjects. @throws RegistryError */
import { RegistryError, subjectNotFound, versionNotFound } from './errors.ts'
import type { RegistryState } from './state.ts'
import type { StoredSchema } from './stored-schema.ts'
import { anyContext, contextOf, defaultContext, splitSubject } from './subject-names.ts'

/** Returns -1 for the latest version. */
function parseVersion(version: string): number {
  if (version.toLowerCase() === 'latest' || version === '-1') return -1
  if (/^[1-9]\d{0,9}$/.test(version) && Number(version) < 2 ** 31) return Number(version)
  throw new RegistryError(
    42202,
    `The specified version '${version}' is not a valid version id. Allowed values are between [1, 2^31-1] and the string "latest"`,
  )
}

function findVersion(state: RegistryState, subject: string, version: number, withDeleted: boolean) {
  const found =
    version === -1 && withDeleted ? state.versions(subject, true).at(-1) : state.version(subject, version)
  return found?.deleted === true && !withDeleted ? undefined : found
}

/** @param version a number, or 'latest' */
export function versionOf(
  state: RegistryState,
  subject: string,
  version: string,
  withDeleted = false,
): StoredSchema {
  const found = findVersion(state, subject, parseVersion(version), withDeleted)
  if (found !== undefined) return found
  throw state.versions(subject, withDeleted).length === 0
    ? subjectNotFound(subject)
    : versionNotFound(version)
}

/** As `versionOf`, but a subject that the default context lacks is looked for in the others. */
export function versionInAnyContext(
  state: RegistryState,
  subject: string,
  version: string,
  withDeleted = false,
): StoredSchema {
  const owner = state.namesakes(subject).find((namesake) => state.versions(namesake, withDeleted).length > 0)
  return versionOf(state, owner ?? subject, version, withDeleted)
}

export interface DeletionFilter {
  readonly deleted: boolean
  readonly deletedOnly: boolean
}

export const isListed = (isDeleted: boolean, { deleted, deletedOnly }: DeletionFilter): boolean =>
  deletedOnly ? isDeleted : deleted || !isDeleted

/** A prefix without a context matches the subjects whose ids are those of the default context. */
function matchesPrefix(state: RegistryState, subject: string, prefix: string): boolean {
  if (prefix.startsWith(anyContext))
    return splitSubject(subject).name.startsWith(prefix.slice(anyContext.length))
  if (prefix.startsWith(':.:'))
    return contextOf(subject) === defaultContext && subject.startsWith(prefix.slice(3))
  const isInScope = prefix.startsWith(':') || state.idContextOf(contextOf(subject)) === defaultContext
  return isInScope && subject.startsWith(prefix)
}

/** A subject counts as deleted when all its versions are. */
export function listSubjects(state: RegistryState, prefix: string, filter: DeletionFilter): string[] {
  return state
    .subjects(true)
    .filter(
      (subject) =>
        matchesPrefix(state, subject, prefix) && isListed(state.latest(subject) === undefined, filter),
    )
}

/** The aliases that match the prefix, by their target. */
export function aliasesByTarget(state: RegistryState, prefix: string): Map<string, string[]> {
  const aliases = new Map<string, string[]>()
  for (const alias of [...state.configs.keys()].sort()) {
    const target = state.resolveAlias(alias)
    if (target === alias || !matchesPrefix(state, alias, prefix)) continue
    aliases.set(target, [...(aliases.get(target) ?? []), alias])
  }
  return aliases
}
