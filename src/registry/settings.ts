/** Which config and mode apply to a subject, and the decisions that change them. @throws RegistryError */
import { notPermitted, RegistryError } from './errors.ts'
import { type RecordValue, type RegistryDecision, type RegistryRecord, settingRecord } from './records.ts'
import { type CompatibilityLevel, type Mode, type RegistryConfig, storedConfigOf } from './setting-values.ts'
import type { RegistryState } from './state.ts'
import {
  checkSubjectName,
  contextOf,
  globalContext,
  isContext,
  joinSubject,
  parseSubject,
} from './subject-names.ts'

export type EffectiveConfig = RegistryConfig & { readonly compatibilityLevel: CompatibilityLevel }

const globalScope = joinSubject(globalContext)

/**
 * Where the settings of a subject or context come from, the nearest first. The default context's are the last resort
 * of all contexts, as they were for the releases without contexts.
 */
const scopesOf = (subject: string): string[] => [subject, joinSubject(contextOf(subject)), globalScope, '']

export function configOf({ configs }: RegistryState, subject: string): EffectiveConfig {
  let config: EffectiveConfig = { compatibilityLevel: 'BACKWARD' }
  for (const scope of scopesOf(subject).reverse()) {
    const { alias: _, ...inherited } = config
    config = { ...inherited, ...configs.get(scope) }
  }
  return config
}

export function modeOf({ modes }: RegistryState, subject: string): Mode {
  const found = scopesOf(subject).flatMap((scope) => modes.get(scope) ?? [])
  return found.includes('READONLY_OVERRIDE') ? 'READONLY_OVERRIDE' : (found[0] ?? 'READWRITE')
}

export function checkWritable(state: RegistryState, subject: string): void {
  if (modeOf(state, subject).startsWith('READONLY'))
    throw notPermitted(`${subject === '' ? 'The registry' : `Subject ${subject}`} is in read-only mode`)
}

/** The default context always has a config. */
export function readConfig(state: RegistryState, subject: string, inherits: boolean): EffectiveConfig {
  if (subject !== '' && !inherits && !state.configs.has(subject))
    throw new RegistryError(
      40408,
      `Subject '${subject}' does not have subject-level compatibility configured`,
    )
  return configOf(state, subject)
}

const modeNotSet = (subject: string) =>
  new RegistryError(40409, `Subject '${subject}' does not have subject-level mode configured`)

export function readMode(state: RegistryState, subject: string, inherits: boolean): Mode {
  const mode = modeOf(state, subject)
  if (subject !== '' && !inherits && !state.modes.has(subject) && mode !== 'READONLY_OVERRIDE')
    throw modeNotSet(subject)
  return mode
}

/**
 * Replies with the subject's own config after the change.
 * @param change fields of `RegistryConfig`; null removes one
 */
export function changeConfig(
  state: RegistryState,
  subject: string,
  change: RecordValue,
): RegistryDecision<RegistryConfig> {
  checkScope(state, subject)
  checkWritable(state, subject)
  const given = storedConfigOf(change)
  if (given.alias !== undefined) checkAlias(given.alias)
  const config = storedConfigOf({ ...state.configs.get(subject), ...change })
  return { records: [settingRecord('CONFIG', subject, config)], reply: config }
}

function checkAlias(alias: string): void {
  checkSubjectName(alias)
  if (parseSubject(alias).name === '') throw notPermitted('An alias must name a subject, not a context')
}

export function deleteConfig(state: RegistryState, subject: string): RegistryDecision<EffectiveConfig> {
  checkWritable(state, subject)
  return { records: [settingRecord('CONFIG', subject, null)], reply: readConfig(state, subject, false) }
}

/** Sets the mode of a subject or context; null removes it, so that the inherited one applies. */
export function changeMode(
  state: RegistryState,
  subject: string,
  { mode, force }: { readonly mode: Mode | null; readonly force: boolean },
): RegistryDecision<Mode | null> {
  checkScope(state, subject)
  if (mode === 'IMPORT' && !force && modeOf(state, subject) !== 'IMPORT' && hasSchemas(state, subject))
    throw notPermitted(
      'Cannot import since found existing subjects: imported ids may clash with theirs. Use force=true',
    )
  return { records: [settingRecord('MODE', subject, mode && { mode })], reply: mode }
}

function hasSchemas(state: RegistryState, scope: string): boolean {
  if (!isContext(scope)) return state.latest(scope) !== undefined
  return state.subjects(false).some((subject) => isWithin(scope, subject))
}

const isWithin = (scope: string, subject: string): boolean =>
  scope === globalScope || contextOf(subject) === contextOf(scope)

/**
 * Replies with the mode that was set.
 * @param isRecursive for a context: also remove the modes of its subjects
 */
export function deleteMode(
  state: RegistryState,
  subject: string,
  isRecursive: boolean,
): RegistryDecision<Mode | null> {
  const own = state.modes.get(subject) ?? (subject === '' ? 'READWRITE' : null)
  const isCascading = isRecursive && isContext(subject)
  if (own === null && !isCascading) throw modeNotSet(subject)
  const scopes = [...state.modes.keys()].filter(
    (scope) => scope === subject || (isCascading && !isContext(scope) && isWithin(subject, scope)),
  )
  return { records: scopes.map((scope) => settingRecord('MODE', scope, null)), reply: own }
}

function checkScope(state: RegistryState, subject: string): void {
  if (state.versions(subject, true).length === 0) checkSubjectName(subject)
}

/**
 * Removes the settings of a deleted subject, so that a later subject of the same name does not inherit, for example,
 * that all changes are allowed.
 */
export function settingRemovals({ configs, modes }: RegistryState, subject: string): RegistryRecord[] {
  return [
    ...(configs.has(subject) ? [settingRecord('CONFIG', subject, null)] : []),
    ...(modes.has(subject) ? [settingRecord('MODE', subject, null)] : []),
  ]
}
