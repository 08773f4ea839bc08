/**
 * The metadata and rules of a schema, which Confluent calls its data contract. The registry stores, merges and returns
 * them; serializers execute the rules.
 * @source https://docs.confluent.io/platform/current/schema-registry/fundamentals/data-contracts.html
 */
import { phases, type Rule, type RuleSet } from '../formats/schema-rules.ts'
import { RegistryError } from './errors.ts'
import { sortedJson } from './json-text.ts'

export interface SchemaMetadata {
  /** The tags of each field, by its path. */
  readonly tags?: Readonly<Record<string, readonly string[]>>
  readonly properties?: Readonly<Record<string, string>>
  /** The names of the properties that are sensitive. */
  readonly sensitive?: readonly string[]
}

/** In a request, an absent part is inherited from the latest version and an empty one is not. */
export interface Contract {
  readonly metadata?: SchemaMetadata | undefined
  readonly ruleSet?: RuleSet | undefined
}

const isEmpty = (value: unknown): boolean =>
  value === null || value === undefined || (typeof value === 'object' && Object.keys(value).length === 0)

/** Drops null and empty fields, because clients use them and absent ones interchangeably. */
const withoutEmpty = <T>(object: object): T =>
  Object.fromEntries(Object.entries(object).filter(([, value]) => !isEmpty(value))) as T

export const parseMetadata = (json: object | null | undefined): SchemaMetadata | undefined =>
  json === null || json === undefined ? undefined : withoutEmpty(json)

/** Fills in the defaults of rules, because some serializers skip a rule that has no mode. */
export function parseRuleSet(json: object | null | undefined): RuleSet | undefined {
  if (json === null || json === undefined) return undefined
  const given = withoutEmpty<RuleSet>(json)
  const filled = phases.map((phase) => [
    phase,
    given[phase]?.map((rule) => ({ kind: 'TRANSFORM', mode: 'WRITEREAD', ...withoutEmpty<object>(rule) })),
  ])
  return withoutEmpty({ ...given, ...Object.fromEntries(filled) })
}

export const isEmptyContract = ({ metadata, ruleSet }: Contract): boolean =>
  isEmpty(metadata) && isEmpty(ruleSet)

/**
 * The parts that a request or a record states as empty, as opposed to leaving them out. A record keeps them, because
 * Confluent's registry tells the two apart in a lookup.
 */
export const emptyPartsOf = (given: { readonly [Part in keyof Contract]?: unknown }): (keyof Contract)[] =>
  (['metadata', 'ruleSet'] as const).filter((part) => {
    const value = given[part]
    return typeof value === 'object' && value !== null && Object.values(value).every(isEmpty)
  })

const migrationModes = ['UPGRADE', 'DOWNGRADE', 'UPDOWN']

/** @throws RegistryError 42210 */
export function checkRuleSet(ruleSet: RuleSet | undefined): void {
  for (const phase of phases) {
    const names = new Set<string>()
    for (const { name, mode, type } of ruleSet?.[phase] ?? []) {
      const invalid = (why: string) =>
        new RegistryError(42210, `Invalid rule set: the rule '${name}' in ${phase} ${why}`)
      if (!/^[\p{L}_][\p{L}\p{N}_-]{0,63}$/u.test(name))
        throw invalid(
          'needs a name of up to 64 letters, digits, hyphens and underscores that starts with a letter',
        )
      if (names.has(name)) throw invalid('has the name of an earlier one')
      if (type === undefined || type === '') throw invalid('has no type')
      if (migrationModes.includes(mode) !== (phase === 'migrationRules'))
        throw invalid(`cannot have the mode ${mode}`)
      names.add(name)
    }
  }
}

/** Merges contracts. Later ones win: by key for metadata, and by name for rules. Empty parts are left out. */
export function mergeContracts(...contracts: readonly Contract[]): Contract {
  const metadata = contracts.flatMap((contract) => contract.metadata ?? [])
  const ruleSets = contracts.flatMap((contract) => contract.ruleSet ?? [])
  const rules = phases.map((phase) => {
    const byName = new Map<string, Rule>()
    for (const rule of ruleSets.flatMap((ruleSet) => ruleSet[phase] ?? [])) {
      // Rules run in order, and a replacement takes the later position.
      byName.delete(rule.name)
      byName.set(rule.name, rule)
    }
    return [phase, [...byName.values()]]
  })
  return withoutEmpty({
    metadata: withoutEmpty({
      tags: Object.fromEntries(metadata.flatMap(({ tags = {} }) => Object.entries(tags))),
      properties: Object.fromEntries(metadata.flatMap(({ properties = {} }) => Object.entries(properties))),
      sensitive: [...new Set(metadata.flatMap(({ sensitive = [] }) => sensitive))],
    }),
    ruleSet: withoutEmpty({
      ...Object.fromEntries(rules),
      enableAt: ruleSets.findLast(({ enableAt }) => enableAt !== undefined)?.enableAt,
    }),
  })
}

/** The same text for contracts that differ only in the order of keys and tags, or in `"disabled": false`. */
export function contractText(contract: Contract): string {
  if (isEmptyContract(contract)) return ''
  return JSON.stringify(sortedJson(mergeContracts(contract)), (key, value: unknown) => {
    if (key === 'disabled' && value === false) return undefined
    const isSet = Array.isArray(value) && value.every((item) => typeof item === 'string')
    return isSet ? [...new Set<string>(value)].sort() : value
  })
}

/** The registry sets this property to the version's number, so that an unchanged schema can be a new version. */
const versionProperty = 'confluent:version'

export const versionPropertyOf = ({ metadata }: Contract): string | undefined =>
  metadata?.properties?.[versionProperty]

export const withVersionProperty = (contract: Contract, version: number): Contract =>
  mergeContracts(contract, { metadata: { properties: { [versionProperty]: String(version) } } })

export function withoutVersionProperty(contract: Contract): Contract {
  const { metadata, ruleSet } = contract
  const { [versionProperty]: version, ...properties } = metadata?.properties ?? {}
  return version === undefined ? contract : mergeContracts({ metadata: { ...metadata, properties }, ruleSet })
}

/** The names that the schema's top-level fields must not have. */
export const reservedFieldsOf = ({ metadata }: Contract): string[] =>
  (metadata?.properties?.['confluent:reserved'] ?? '').split(',').flatMap((name) => name.trim() || [])
