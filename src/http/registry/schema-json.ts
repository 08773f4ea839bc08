/** Schemas as the registry's clients send and expect them. */

import type { FastifyReply } from 'fastify'
import type { Static } from 'typebox'
import { parseMetadata, parseRuleSet } from '../../registry/contract.ts'
import { invalidSchema, notPermitted, RegistryError } from '../../registry/errors.ts'
import type { SchemaRegistration } from '../../registry/registration.ts'
import type { SchemaRequest } from '../../registry/schema-request.ts'
import type { StoredSchema } from '../../registry/stored-schema.ts'
import type { SchemaBody } from '../routes/registry-schemas.ts'

type Body = Static<typeof SchemaBody>

/** About what a record of the registry's topic can hold. */
const schemaCharactersMax = 1_000_000

/**
 * Converts a request body. It may be a whole version as the registry returns it: its id, GUID, time and subject are not
 * part of the schema, and are ignored.
 * @throws RegistryError
 */
export function schemaRequestOf(body: Body, normalize: boolean): SchemaRequest {
  const schema = body.schema ?? ''
  if (schema.startsWith('\uFEFF'))
    throw new RegistryError(42201, 'Invalid schema: it begins with a byte-order mark')
  const references = body.references ?? []
  const version = body.version ?? 0
  const contract = { metadata: parseMetadata(body.metadata), ruleSet: parseRuleSet(body.ruleSet) }
  const isEmpty = schema.trim() === ''
  if (schema.length > schemaCharactersMax)
    throw new RegistryError(42209, `The schema is too large: the limit is ${schemaCharactersMax} characters`)
  if (
    isEmpty &&
    (references.length > 0 || (contract.metadata ?? contract.ruleSet ?? body.version ?? null) === null)
  )
    throw invalidSchema('it is empty')
  if (version < -1)
    throw new RegistryError(42202, `The specified version '${version}' is not a valid version id`)
  if (body.schemaTagsToAdd?.length || body.schemaTagsToRemove?.length || body.propagateSchemaTags === true)
    throw notPermitted('Editing tags is not supported: write them into the schema, or into metadata.tags')
  const schemaType = body.schemaType?.toUpperCase() || 'AVRO'
  return { schema: isEmpty ? null : schema, schemaType, references, normalize, version, ...contract }
}

/** @throws RegistryError */
export function registrationOf(
  body: Body,
  { normalize, force }: { readonly normalize: boolean; readonly force: boolean },
  nowMs: number,
): SchemaRegistration {
  const request = { ...schemaRequestOf(body, normalize), force }
  const [id, guid] = [body.id ?? -1, body.guid?.toLowerCase() || null]
  if (id < 0) return { ...request, origin: null, registeredMs: nowMs }
  if (guid !== null && !/^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/.test(guid))
    throw invalidSchema('its guid is not a UUID')
  return { ...request, origin: { id, guid, deleted: body.deleted === true }, registeredMs: body.ts ?? nowMs }
}

/** Leaves out empty fields, as older clients expect. */
export function contentJson(stored: StoredSchema, isQualified = false) {
  const { schemaType, metadata, ruleSet, schema } = stored
  const references = isQualified ? stored.targets : stored.references
  return {
    ...(schemaType !== 'AVRO' && { schemaType }),
    ...(references.length > 0 && { references }),
    ...(metadata && { metadata }),
    ...(ruleSet && { ruleSet }),
    schema,
  }
}

export function versionJson(stored: StoredSchema, isQualified = false) {
  const { subject, version, id, guid, registeredMs, deleted } = stored
  return { subject, version, id, guid, ...contentJson(stored, isQualified), ts: registeredMs, deleted }
}

export const wantsQualified = (query: { referenceFormat?: string; reference_format?: string }): boolean =>
  (query.referenceFormat ?? query.reference_format)?.toLowerCase() === 'qualified'

export const sendText = (reply: FastifyReply, { schemaType }: StoredSchema, text: string): FastifyReply =>
  (schemaType === 'PROTOBUF' ? reply.type('text/plain; charset=utf-8') : reply).send(text)

export const paged = <Item>(
  items: readonly Item[],
  { offset, limit }: { offset: number; limit: number },
): Item[] => items.slice(offset, limit <= 0 ? undefined : offset + limit)
