/** Decides what a registration or an import writes. @throws RegistryError */
import { uuidAt } from '../base/uuid.ts'
import { checkCompatible, checkValid } from './compatibility.ts'
import {
  type Contract,
  checkRuleSet,
  contractText,
  emptyPartsOf,
  isEmptyContract,
  mergeContracts,
  versionPropertyOf,
  withVersionProperty,
} from './contract.ts'
import { invalidSchema, notPermitted, RegistryError } from './errors.ts'
import { contextRecord, type RegistryDecision, schemaRecord } from './records.ts'
import { missingReference } from './references.ts'
import {
  candidateOf,
  completedContracts,
  configured,
  findRequested,
  findSame,
  hasSameText,
  inherited,
  type RegistryView,
  type SchemaCandidate,
  type SchemaRequest,
} from './schema-request.ts'
import { checkWritable, modeOf } from './settings.ts'
import type { RegistryState } from './state.ts'
import {
  fingerprintOf,
  guidOf,
  type HashedContent,
  type StoredSchema,
  storedSchemaOf,
  textHashOf,
} from './stored-schema.ts'
import { checkSubjectName, contextOf, isContext } from './subject-names.ts'

/** What an imported schema has in the registry that it comes from. */
export interface SchemaOrigin {
  readonly id: number
  readonly guid: string | null
  readonly deleted: boolean
}

export interface SchemaRegistration extends SchemaRequest {
  /** null for a new schema. */
  readonly origin: SchemaOrigin | null
  readonly registeredMs: number
  /** Skips the compatibility check. */
  readonly force: boolean
}

type Decision = RegistryDecision<StoredSchema>

export function register(view: RegistryView, subject: string, request: SchemaRegistration): Decision {
  const { state } = view
  if (state.versions(subject, true).length === 0) checkNewSubject(subject)
  checkRuleSet(request.ruleSet)
  const isImporting = modeOf(state, subject) === 'IMPORT'
  if (isImporting && request.origin !== null) return importSchema(view, subject, request, request.origin)
  const candidate = candidateOf(view, subject, request, true)
  const existing = findRegistered(view, candidate, request)
  if (existing !== undefined && existing.id === (request.origin?.id ?? existing.id))
    return { records: [], reply: existing }
  checkWritable(state, subject)
  if (isImporting)
    throw notPermitted(`Subject ${subject} is in import mode, in which schemas come with their ids`)
  if (request.origin !== null) throw notPermitted(`Subject ${subject} is not in import mode`)
  checkValid(candidate)
  const version = nextVersion(state, subject)
  if (request.version > 0 && request.version !== version)
    throw invalidSchema(
      `version ${request.version} is not the next version of the subject, which is ${version}`,
    )
  let contract = configured(candidate.config, inherited(request, state.latest(subject)))
  if (request.version !== 0 || versionPropertyOf(contract) !== undefined)
    contract = withVersionProperty(contract, version)
  if (!request.force) checkCompatible(view, candidate, contract)
  const content = contentOf(candidate, contract)
  const same = withSameContent(state, candidate, content)
  const id = same?.id ?? state.lastId(candidate.idContext) + 1
  const placement = {
    version,
    id,
    guid: same?.guid ?? null,
    deleted: false,
    emptyParts: emptyPartsOf(inherited(request, state.latest(subject)?.value)),
    registeredMs: request.registeredMs,
  }
  return newVersion(view, candidate, same ?? content, placement)
}

function checkNewSubject(subject: string): void {
  checkSubjectName(subject)
  if (isContext(subject)) throw new RegistryError(42208, `Invalid subject '${subject}': its name is empty`)
}

const nextVersion = (state: RegistryState, subject: string): number =>
  (state.versions(subject, true).at(-1)?.version ?? 0) + 1

function findRegistered(
  view: RegistryView,
  candidate: SchemaCandidate,
  request: SchemaRegistration,
): StoredSchema | undefined {
  const versions = view.state.versions(candidate.subject)
  const completed = completedContracts(view.state, candidate, request)
  // Look for the request's own contract only if the config adds no defaults or overrides to it.
  const isOwn = isEmptyContract(configured(candidate.config, {}))
  if (request.version === -1)
    return findSame(view, candidate, isOwn ? [request] : completed.slice(0, 1), versions.slice(-1))
  // A request for a certain version may be repeated after a timeout.
  const allowed =
    request.version === 0 ? versions : versions.filter(({ version }) => version === request.version)
  return isOwn
    ? findRequested(view, candidate, { own: request, completed }, allowed)
    : findSame(view, candidate, completed, allowed)
}

const contentOf = (
  { schemaType, analyzed, targets }: SchemaCandidate,
  contract: Contract,
): HashedContent => ({
  ...contract,
  schemaType,
  schema: analyzed.text,
  textHash: textHashOf(analyzed.text),
  targets,
})

/** An import is never normalized, so that an id keeps the text that it had in the other registry. */
function importedContent(
  { schemaType, analyzed, targets }: SchemaCandidate,
  contract: Contract,
): HashedContent {
  const { sentText, canonicalText } = analyzed
  return { ...contract, schemaType, schema: sentText, textHash: textHashOf(canonicalText), targets }
}

/** Finds a stored schema with this content under any subject of the context, so that its id is reused. */
function withSameContent(
  state: RegistryState,
  { idContext, analyzed }: SchemaCandidate,
  content: HashedContent,
) {
  return analyzed.textHashes
    .map((textHash) => state.byContent(fingerprintOf({ ...content, textHash }), idContext))
    .find((stored) => stored !== undefined)
}

/** Imports a schema as it is, without validation, inheritance or compatibility check: records already refer to it. */
function importSchema(
  view: RegistryView,
  subject: string,
  request: SchemaRegistration,
  origin: SchemaOrigin,
): Decision {
  const { state } = view
  const candidate = candidateOf(view, subject, request, false)
  const contract = mergeContracts(request)
  const isSame = (stored: StoredSchema): boolean =>
    stored.id === origin.id &&
    hasSameText(stored, candidate) &&
    contractText(stored) === contractText(contract)
  const version = request.version > 0 ? request.version : nextVersion(state, subject)
  const before =
    request.version > 0 ? state.version(subject, version) : state.versions(subject).findLast(isSame)
  if (before !== undefined && isSame(before) && (!before.deleted || origin.deleted))
    return { records: [], reply: before }
  if (before !== undefined && !isSame(before)) checkReplaceable(state, candidate, before)
  for (const { name, subject, version } of candidate.targets) {
    if (!origin.deleted && state.version(subject, version)?.deleted === true)
      throw missingReference(name, subject, version)
  }
  const holders = state.withId(origin.id, candidate.idContext)
  // The metadata and rules of an id can be corrected by deleting its only version and importing it again.
  const holder = holders.find((stored) => stored !== before || !hasSameText(stored, candidate))
  if (holder !== undefined && !isSame(holder))
    throw notPermitted(`Overwrite new schema with id ${origin.id} is not permitted.`)
  const placement = {
    ...origin,
    guid: origin.guid ?? holder?.guid ?? null,
    emptyParts: emptyPartsOf(request),
    version,
    registeredMs: request.registeredMs,
  }
  return newVersion(view, candidate, holder ?? importedContent(candidate, contract), placement)
}

function checkReplaceable(state: RegistryState, { targets }: SchemaCandidate, before: StoredSchema): void {
  const { subject, version } = before
  if (!before.deleted) throw notPermitted(`Subject ${subject} has a different schema as version ${version}`)
  const refersToItself = targets.some((target) => target.subject === subject && target.version === version)
  if (refersToItself || state.referrersOf(before).length > 0)
    throw new RegistryError(
      42206,
      `One or more references exist to the schema {${subject} version ${version}}`,
    )
}

interface Placement {
  readonly version: number
  readonly id: number
  /** The GUID; null to derive it from the content. */
  readonly guid: string | null
  readonly deleted: boolean
  readonly registeredMs: number
  readonly emptyParts: readonly (keyof Contract)[]
}

function newVersion(
  view: RegistryView,
  candidate: SchemaCandidate,
  content: HashedContent,
  placement: Placement,
): Decision {
  const { state } = view
  const { subject, idContext, references } = candidate
  const empty: Contract = Object.fromEntries(placement.emptyParts.map((part) => [part, {}]))
  const { schemaType, schema, textHash, metadata = empty.metadata, ruleSet = empty.ruleSet } = content
  const { version, id, deleted, registeredMs } = placement
  // Serializers write the id into each record as an int32, and clients parse versions as such.
  for (const [field, number] of Object.entries({ id, version })) {
    if ((number | 0) !== number || number < 0)
      throw notPermitted(`The ${field} ${number} is not between 0 and 2^31-1`)
  }
  // `schemaType` and `references` are left out where they have their defaults, as Confluent's registry does.
  const value = {
    ...{ subject, version, id, guid: uniqueGuid(state, candidate, content, placement.guid) },
    ...(schemaType !== 'AVRO' && { schemaType }),
    ...(references.length > 0 && { references }),
    ...{ metadata, ruleSet, schema, deleted, ts: registeredMs, meaning: candidate.analyzed.meaning },
    ...(textHash !== textHashOf(schema) && { textHash }),
  }
  const isNewContext = idContext === contextOf(subject) && !state.hasContext(idContext)
  const qualify = (referenced: string): string => state.qualify(idContext, referenced)
  return {
    records: [
      ...(isNewContext ? [contextRecord(idContext, true)] : []),
      schemaRecord(subject, version, value),
    ],
    reply: storedSchemaOf(value, { subject, version, idContext, timestamp: registeredMs, qualify }),
  }
}

function uniqueGuid(
  state: RegistryState,
  { analyzed }: SchemaCandidate,
  content: HashedContent,
  given: string | null,
): string {
  const guid = given ?? guidOf(content)
  const holder = state.byGuid(guid)
  if (holder === undefined) return guid
  if (given !== null) {
    // Confluent's registry gives a schema one GUID in all contexts, although its references lead to different subjects.
    if (
      [content.textHash, ...analyzed.textHashes].includes(holder.textHash) &&
      contractText(holder) === contractText(content)
    )
      return guid
    throw notPermitted(`Overwrite new schema with GUID ${guid} is not permitted.`)
  }
  // Derive a different GUID if it is taken: one text can be a schema of two types, which `guidOf` does not tell apart.
  const fingerprint = fingerprintOf(content)
  return holder.fingerprint === fingerprint ? guid : uuidAt(Buffer.from(fingerprint, 'base64'), 0)
}
