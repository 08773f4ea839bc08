/** The configs and modes of subjects and contexts, as they are stored. */

import { parseChoice } from '../base/choices.ts'
import type { RuleSet } from '../formats/schema-rules.ts'
import { compatibilityLevels } from '../protocol/schemas-topic.ts'
import type { SchemaMetadata } from './contract.ts'
import { RegistryError } from './errors.ts'
import { MalformedRecord, type RecordValue } from './records.ts'
import { storedContractOf } from './stored-schema.ts'

export type CompatibilityLevel = (typeof compatibilityLevels)[number]

const modes = ['READWRITE', 'READONLY', 'READONLY_OVERRIDE', 'IMPORT'] as const
export type Mode = (typeof modes)[number]

/** An absent field is inherited. */
export interface RegistryConfig {
  readonly compatibilityLevel?: CompatibilityLevel
  /** Whether all schemas are normalized, not only those whose clients ask for it. */
  readonly normalize?: boolean
  /** The subject that this one stands for. It is not inherited. */
  readonly alias?: string
  /** A metadata property: a schema is compared only with the versions that have the same value. */
  readonly compatibilityGroup?: string
  /** Whether the property `confluent:reserved` is enforced. */
  readonly validateFields?: boolean
  /** When false, new schemas are checked no more strictly than imported ones. */
  readonly validateNewSchemas?: boolean
  readonly defaultMetadata?: SchemaMetadata
  readonly overrideMetadata?: SchemaMetadata
  readonly defaultRuleSet?: RuleSet
  readonly overrideRuleSet?: RuleSet
}

/** Ignores fields that are null, unknown or of the wrong type. @throws MalformedRecord */
export function storedConfigOf(value: RecordValue): RegistryConfig {
  const flag = (given: unknown) => (typeof given === 'boolean' ? given : undefined)
  const text = (given: unknown) => (typeof given === 'string' && given !== '' ? given : undefined)
  const defaults = storedContractOf(value.defaultMetadata, value.defaultRuleSet)
  const overrides = storedContractOf(value.overrideMetadata, value.overrideRuleSet)
  // Keep an empty value as `{}`, because it overrides the inherited one.
  const emptyIfSet = (given: unknown) => (given === null || given === undefined ? undefined : {})
  const fields = {
    compatibilityLevel: compatibilityLevels.find((level) => level === value.compatibilityLevel),
    normalize: flag(value.normalize),
    alias: text(value.alias),
    compatibilityGroup: text(value.compatibilityGroup),
    validateFields: flag(value.validateFields),
    validateNewSchemas: flag(value.validateNewSchemas),
    defaultMetadata: defaults.metadata ?? emptyIfSet(value.defaultMetadata),
    overrideMetadata: overrides.metadata ?? emptyIfSet(value.overrideMetadata),
    defaultRuleSet: defaults.ruleSet ?? emptyIfSet(value.defaultRuleSet),
    overrideRuleSet: overrides.ruleSet ?? emptyIfSet(value.overrideRuleSet),
  }
  return Object.fromEntries(Object.entries(fields).filter(([, field]) => field !== undefined))
}

/** @throws MalformedRecord */
export function storedModeOf(value: RecordValue): Mode {
  const mode = modes.find((one) => one === value.mode)
  if (mode === undefined) throw new MalformedRecord('its mode is unknown')
  return mode
}

/** @throws RegistryError 42203 */
export const parseLevel = (given: string) => valueIn(compatibilityLevels, given, 42203, 'compatibility level')

/** @throws RegistryError 42204 */
export const parseMode = (given: string) => valueIn(modes, given, 42204, 'mode')

/** Clients write the names of levels and modes in any case. */
function valueIn<Value extends string>(
  values: readonly Value[],
  given: string,
  errorCode: number,
  what: string,
): Value {
  const found = parseChoice(given, values)
  if (found !== null) return found
  throw new RegistryError(
    errorCode,
    `Invalid ${what} '${given.toUpperCase()}'. Valid values are ${values.join(', ')}`,
  )
}
