/** A schema that a client has sent, and how it is matched with the versions of a subject. @throws RegistryError */
import {
  type Contract,
  contractText,
  emptyPartsOf,
  mergeContracts,
  versionPropertyOf,
  withoutVersionProperty,
} from './contract.ts'
import { invalidSchema, RegistryError, schemaNotFound, subjectNotFound } from './errors.ts'
import { missingReference } from './references.ts'
import type { AnalyzedSchema, SchemaAnalysis } from './schema-analysis.ts'
import { configOf, type EffectiveConfig } from './settings.ts'
import type { RegistryState } from './state.ts'
import { referencesText, type SchemaReference, type StoredSchema } from './stored-schema.ts'
import { contextOf } from './subject-names.ts'

export interface SchemaRequest extends Contract {
  /** The schema's text; null takes the text, the type and the references from the latest version. */
  readonly schema: string | null
  readonly schemaType: string
  readonly references: readonly SchemaReference[]
  /** Whether to store the normal form, and to match JSON Schemas by meaning instead of by text. */
  readonly normalize: boolean
  /** The version that the schema is to have: 0 for any; -1 for the latest or else the next one. */
  readonly version: number
}

/** What the sender of a request may do with other subjects than the one that it names. */
export interface SubjectAccess {
  mayDescribe(subject: string): boolean
  mayRead(subject: string): boolean
  /** Throws unless the sender may read the schemas of all these referenced subjects. */
  requireReferenced(subjects: readonly string[]): void
}

/** Everything that a decision about a schema depends on. */
export interface RegistryView {
  readonly state: RegistryState
  readonly analysis: SchemaAnalysis
  readonly access: SubjectAccess
}

/** The schema of a request, parsed in the context of a subject. */
export interface SchemaCandidate {
  readonly subject: string
  readonly idContext: string
  readonly config: EffectiveConfig
  readonly analyzed: AnalyzedSchema
  readonly schemaType: string
  readonly references: readonly SchemaReference[]
  readonly targets: readonly SchemaReference[]
  readonly matchesByMeaning: boolean
}

/** @param isNew whether the schema is validated, and must not refer to deleted versions */
export function candidateOf(
  view: RegistryView,
  subject: string,
  request: SchemaRequest,
  isNew: boolean,
): SchemaCandidate {
  const { state, analysis } = view
  const idContext = state.idContextOf(contextOf(subject))
  const given = request.schema === null ? state.latest(subject) : { ...request, schema: request.schema }
  if (given === undefined) throw invalidSchema('it is empty, and the subject has no version to take it from')
  const qualified = (reference: SchemaReference) => ({
    ...reference,
    subject: state.qualify(idContext, reference.subject),
  })
  view.access.requireReferenced(state.referencedSubjects(given.references.map(qualified)))
  const config = configOf(state, subject)
  const validates = isNew && config.validateNewSchemas !== false
  // Version -1 is stored as the latest version of this moment, so that the schema keeps its meaning.
  const references = given.references.map((reference) => {
    const { name, subject, version } = qualified(reference)
    const target = state.version(subject, version)
    if (target === undefined || (validates && target.deleted)) throw missingReference(name, subject, version)
    return { name, subject: reference.subject, version: target.version }
  })
  const { schemaType, schema } = given
  const targets = references.map(qualified)
  const normalizes = request.normalize || config.normalize === true
  const isStrict = isNew && config.validateFields === true
  const analyzed = analysis.analyze(
    state,
    { schemaType, schema, targets },
    { validates, isStrict, normalizes },
  )
  // Avro and Protobuf always match by meaning, because Confluent's registry always stores them in one form.
  const matchesByMeaning = schemaType !== 'JSON' || normalizes
  return { subject, idContext, config, analyzed, schemaType, references, targets, matchesByMeaning }
}

/** Merges a contract with a config: it wins over the config's defaults, and the config's overrides win over it. */
export function configured(config: EffectiveConfig, contract: Contract): Contract {
  return mergeContracts({ metadata: config.defaultMetadata, ruleSet: config.defaultRuleSet }, contract, {
    metadata: config.overrideMetadata,
    ruleSet: config.overrideRuleSet,
  })
}

/** Takes what the request leaves out from the latest version. */
export const inherited = (request: Contract, latest: Contract | undefined): Contract => ({
  metadata: request.metadata ?? latest?.metadata,
  ruleSet: request.ruleSet ?? latest?.ruleSet,
})

/** What a registration would make of a contract: with the latest version's number in its metadata, and without. */
export function completedContracts(
  state: RegistryState,
  { subject, config }: SchemaCandidate,
  request: Contract,
): Contract[] {
  const latest = state.latest(subject) ?? {}
  return [latest, withoutVersionProperty(latest)].map((one) => configured(config, inherited(request, one)))
}

export const hasSameText = (
  stored: StoredSchema,
  { schemaType, analyzed, targets }: SchemaCandidate,
): boolean =>
  analyzed.textHashes.includes(stored.textHash) &&
  stored.schemaType === schemaType &&
  referencesText(stored.targets) === referencesText(targets)

/** The newest of the versions that has one of the contracts and the same text, or else the same meaning. */
export function findSame(
  { state, analysis }: RegistryView,
  candidate: SchemaCandidate,
  contracts: readonly Contract[],
  versions: readonly StoredSchema[],
): StoredSchema | undefined {
  const sameText = versions.filter((stored) => hasSameText(stored, candidate))
  const references = referencesText(candidate.targets)
  const sameMeaning = (): StoredSchema[] =>
    analysis
      .withSameMeaning(state, candidate.analyzed, versions)
      // A candidate without references matches any, because Java's generated classes inline all referenced schemas.
      .filter(({ targets }) => candidate.targets.length === 0 || referencesText(targets) === references)
  for (const contract of contracts) {
    const found =
      withContract(sameText, contract) ??
      (candidate.matchesByMeaning ? withContract(sameMeaning(), contract) : undefined)
    if (found !== undefined) return found
  }
  return undefined
}

/**
 * Finds the version with the request's own contract, or else with one of the completed ones. A version that states a
 * part as empty comes last for a request that leaves the part out, so that a serializer gets the rules added since.
 */
export function findRequested(
  view: RegistryView,
  candidate: SchemaCandidate,
  { own, completed }: { readonly own: Contract; readonly completed: readonly Contract[] },
  versions: readonly StoredSchema[],
): StoredSchema | undefined {
  const found = findSame(view, candidate, [own], versions)
  if (found !== undefined && emptyPartsOf(found.value).every((part) => own[part] !== undefined)) return found
  return findSame(view, candidate, completed, versions) ?? found
}

/** Finds the newest version with this contract. The property `confluent:version` may be absent on either side. */
function withContract(versions: readonly StoredSchema[], wanted: Contract): StoredSchema | undefined {
  const [exact, unversioned] = [contractText(wanted), contractText(withoutVersionProperty(wanted))]
  const version = versionPropertyOf(wanted)
  return (
    versions.findLast((stored) => contractText(stored) === exact) ??
    versions.findLast(
      (stored) =>
        (version === undefined || version === String(stored.version)) &&
        contractText(withoutVersionProperty(stored)) === unversioned,
    )
  )
}

/** Finds a schema under a subject, or under one of the same name in another context. */
export function lookUp(
  view: RegistryView,
  subject: string,
  request: SchemaRequest,
  withDeleted: boolean,
): StoredSchema {
  const { state } = view
  const existing = state
    .namesakes(subject)
    .filter((namesake) => state.versions(namesake, withDeleted).length > 0)
  for (const namesake of existing) {
    try {
      const candidate = candidateOf(view, namesake, request, false)
      const versions = state.versions(namesake, withDeleted)
      const completed = [
        ...completedContracts(state, candidate, request),
        configured(candidate.config, request),
      ]
      const found = findRequested(
        view,
        candidate,
        { own: request, completed },
        request.version === -1 ? versions.slice(-1) : versions,
      )
      if (found !== undefined) return found
    } catch (error) {
      // The references of the schema need not exist in other contexts.
      if (namesake === subject || !(error instanceof RegistryError)) throw error
    }
  }
  throw existing.includes(subject) ? schemaNotFound() : subjectNotFound(subject)
}
