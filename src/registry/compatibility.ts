/** Compares a schema with the versions that its subject's config names. @throws RegistryError */
import { type Contract, reservedFieldsOf } from './contract.ts'
import { RegistryError } from './errors.ts'
import { versionOf } from './queries.ts'
import {
  candidateOf,
  configured,
  inherited,
  type RegistryView,
  type SchemaCandidate,
  type SchemaRequest,
} from './schema-request.ts'
import type { Direction } from './schema-tasks.ts'
import type { StoredSchema } from './stored-schema.ts'

interface Incompatibility {
  /** The version that the schema conflicts with; absent when it contradicts its own metadata. */
  readonly stored?: StoredSchema
  readonly problem: string
}

const textOf = ({ stored, problem }: Incompatibility): string =>
  stored === undefined ? problem : `${problem} (version ${stored.version})`

const undisclosed = 'it is incompatible with a version that refers to a subject which you may not read'

function incompatibilities(
  { state, analysis, access }: RegistryView,
  candidate: SchemaCandidate,
  contract: Contract,
  versions: readonly StoredSchema[],
): Incompatibility[] {
  const { config, schemaType, analyzed } = candidate
  const { compatibilityLevel: level, compatibilityGroup: group } = config
  const reserved =
    config.validateFields === true ? reservedFieldProblems(candidate, contract, versions.at(-1)) : []
  if (level === 'NONE') return reserved
  const groupOf = ({ metadata }: Contract) =>
    group === undefined ? undefined : metadata?.properties?.[group]
  const sameGroup = versions.filter((stored) => groupOf(stored) === groupOf(contract))
  const compared = level.endsWith('_TRANSITIVE') ? sameGroup : sameGroup.slice(-1)
  const sameType = compared.filter((stored) => stored.schemaType === schemaType)
  const problems = analysis.compare(state, analyzed, sameType, level.replace('_TRANSITIVE', '') as Direction)
  return [
    ...reserved,
    ...compared
      .filter((stored) => stored.schemaType !== schemaType)
      .map((stored) => ({
        stored,
        problem: `the type has changed from ${stored.schemaType} to ${schemaType}`,
      })),
    ...sameType.flatMap((stored, at) => {
      const found = problems[at] ?? []
      // Hide the problems unless the caller may read all referenced schemas, whose fields and types they may name.
      const isShown =
        found.length === 0 || state.referencedSubjects(stored.targets).every((one) => access.mayRead(one))
      return (isShown ? found : [undisclosed]).map((problem) => ({ stored, problem }))
    }),
  ]
}

function reservedFieldProblems(
  { analyzed }: SchemaCandidate,
  contract: Contract,
  latest?: StoredSchema,
): Incompatibility[] {
  const reserved = new Set(reservedFieldsOf(contract))
  const released = reservedFieldsOf(latest ?? {}).filter((name) => !reserved.has(name))
  return [
    ...released.map((name) => ({ problem: `the field '${name}' is no longer in confluent:reserved` })),
    ...analyzed.fieldNames
      .filter((name) => reserved.has(name))
      .map((name) => ({ problem: `the field '${name}' conflicts with confluent:reserved` })),
  ]
}

/** @throws RegistryError 42201 */
export function checkValid({ analyzed: { defect } }: SchemaCandidate): void {
  if (defect !== null) throw new RegistryError(42201, defect)
}

/** The most problems in an error message, because serializers log the whole message with every failed record. */
const problemsInErrorMax = 100
const quotedCharactersMax = 1000

/** @throws RegistryError 409 */
export function checkCompatible(view: RegistryView, candidate: SchemaCandidate, contract: Contract): void {
  const { subject, config } = candidate
  const found = incompatibilities(view, candidate, contract, view.state.versions(subject))
  if (found.length === 0) return
  const details = found.slice(0, problemsInErrorMax).map(textOf)
  if (found.length > details.length) details.push(`${found.length - details.length} more`)
  // Add the labels of Confluent's message, because tools look for them.
  const old = found.findLast(({ stored }) => stored !== undefined)?.stored
  if (old !== undefined) {
    const quoted =
      old.schema.length > quotedCharactersMax ? `${old.schema.slice(0, quotedCharactersMax)}...` : old.schema
    details.push(`{oldSchemaVersion: ${old.version}}`, `{oldSchema: '${quoted}'}`)
  }
  details.push(
    `{validateFields: '${config.validateFields === true}', compatibility: '${config.compatibilityLevel}'}`,
  )
  throw new RegistryError(
    409,
    `Schema being registered is incompatible with an earlier schema for subject "${subject}", details: ${details.join('; ')}`,
  )
}

/**
 * Returns why a schema could not be registered.
 * @param version the one to compare it with; null for those that a registration would
 */
export function testCompatibility(
  view: RegistryView,
  subject: string,
  version: string | null,
  request: SchemaRequest,
): string[] {
  const { state } = view
  const latest = state.latest(subject)
  // Accept 'latest' for a subject without versions, because CI pipelines test the first schema too.
  const isFirst = (version === 'latest' || version === '-1') && latest === undefined
  const versions =
    version === null || isFirst ? state.versions(subject) : [versionOf(state, subject, version)]
  const candidate = candidateOf(view, subject, request, true)
  checkValid(candidate)
  const contract = configured(candidate.config, inherited(request, latest))
  return incompatibilities(view, candidate, contract, versions).map(textOf)
}
