/**
 * The schemas that the operations of the registry share.
 * @source https://docs.confluent.io/platform/current/schema-registry/develop/api.html
 */
import { type Static, type TSchema, type TSchemaOptions, Type } from 'typebox'
import type { RouteDeclaration } from './route.ts'
import { nullableInteger, nullableString, oneOfStrings, pathParameterLengthMax } from './schemas.ts'

export const registryMediaType = 'application/vnd.schemaregistry.v1+json'

const RegistryErrorBody = Type.Object({
  error_code: Type.Integer({ description: 'starts with the status' }),
  message: Type.String(),
})

/** Adds the media type, the tolerance and the errors of the registry. An invalid request gets 422 there. */
export function inRegistry<const Declared extends RouteDeclaration>(declared: Declared): Declared {
  const { body, responses, errors = [], alsoProduces } = declared
  const success = responses[200]
  return {
    ...declared,
    isTolerant: true,
    errors: [404, 422, ...errors],
    errorBody: RegistryErrorBody,
    ...(body && { alsoAccepts: { [registryMediaType]: body } }),
    ...(success && { alsoProduces: { [registryMediaType]: success, ...alsoProduces } }),
  }
}

/** Makes a field optional and nullable, because some clients send null where others send nothing. */
export function optional<Schema extends TSchema>(schema: Schema) {
  const { type, enum: values } = schema as { type?: string; enum?: readonly string[] }
  return Type.Optional(
    Type.Unsafe<Static<Schema> | null>({
      ...schema,
      type: [type, 'null'],
      ...(values && { enum: [...values, null] }),
    }),
  )
}

export const flag = (description: string) => Type.Boolean({ default: false, description })

const itemsMax = 10_000
const listOf = <Item extends TSchema>(item: Item) => Type.Array(item, { maxItems: itemsMax })
const mapOf = <Value extends TSchema>(value: Value, options: TSchemaOptions = {}) =>
  Type.Unsafe<Record<string, Static<Value>>>({
    ...options,
    type: 'object',
    additionalProperties: value,
    maxProperties: itemsMax,
  })

export const MetadataBody = Type.Object({
  tags: optional(mapOf(listOf(Type.String()), { description: 'by the path of a field' })),
  properties: optional(mapOf(Type.String())),
  sensitive: optional(listOf(Type.String())),
})

const Rule = Type.Object({
  name: Type.String(),
  doc: optional(Type.String()),
  kind: optional(oneOfStrings(['TRANSFORM', 'CONDITION'])),
  mode: optional(oneOfStrings(['UPGRADE', 'DOWNGRADE', 'UPDOWN', 'WRITE', 'READ', 'WRITEREAD'])),
  type: optional(Type.String()),
  tags: optional(listOf(Type.String())),
  params: optional(mapOf(Type.String())),
  expr: optional(Type.String()),
  onSuccess: optional(Type.String()),
  onFailure: optional(Type.String()),
  disabled: optional(Type.Boolean()),
})

export const RuleSetBody = Type.Object({
  migrationRules: optional(listOf(Rule)),
  domainRules: optional(listOf(Rule)),
  encodingRules: optional(listOf(Rule)),
  enableAt: optional(Type.String()),
})

/** In responses, these are returned as they were stored, possibly by a different registry. */
export const StoredMetadata = Type.Unsafe<{
  readonly tags?: Readonly<Record<string, readonly string[]>>
  readonly properties?: Readonly<Record<string, string>>
  readonly sensitive?: readonly string[]
}>({
  type: 'object',
  additionalProperties: true,
  description: 'has the fields of `metadata` in a registration',
})
export const StoredRuleSet = Type.Unsafe<object>({
  type: 'object',
  additionalProperties: true,
  description: 'has the fields of `ruleSet` in a registration',
})

const reference = {
  name: Type.String(),
  subject: Type.String(),
  version: Type.Integer({ description: '-1 in a request is the latest one' }),
}

const unsupportedTags = Type.Array(Type.Unknown(), { description: 'not supported: must be empty' })

export const SchemaBody = Type.Object({
  schema: optional(Type.String({ description: 'without it, that of the latest version' })),
  schemaType: optional(Type.String({ description: 'AVRO (the default), JSON or PROTOBUF' })),
  references: optional(listOf(Type.Object(reference))),
  metadata: optional(MetadataBody),
  ruleSet: optional(RuleSetBody),
  version: Type.Optional(
    nullableInteger({ description: 'the version that it must become; -1 for the next one' }),
  ),
  id: Type.Optional(nullableInteger({ description: 'only in IMPORT mode' })),
  guid: Type.Optional(nullableString({ description: 'only in IMPORT mode' })),
  ts: optional(
    Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER, description: 'only in IMPORT mode' }),
  ),
  deleted: optional(Type.Boolean({ description: 'only in IMPORT mode' })),
  schemaTagsToAdd: optional(unsupportedTags),
  schemaTagsToRemove: optional(unsupportedTags),
  propagateSchemaTags: optional(Type.Boolean({ description: 'not supported: must be false' })),
})

export const schemaContent = {
  schemaType: Type.Optional(Type.String({ description: 'absent for AVRO' })),
  references: Type.Optional(Type.Array(Type.Object(reference))),
  metadata: Type.Optional(StoredMetadata),
  ruleSet: Type.Optional(StoredRuleSet),
  schema: Type.String(),
}

export const SubjectVersion = Type.Object({
  subject: Type.String(),
  version: Type.Integer(),
  id: Type.Integer(),
  guid: Type.String(),
  ...schemaContent,
  ts: Type.Integer({ description: 'when it was registered, in ms since 1970' }),
  deleted: Type.Boolean(),
})

export const SubjectInPath = Type.String({ minLength: 1, maxLength: pathParameterLengthMax })
export const SubjectParams = Type.Object({ subject: SubjectInPath })

export const paging = {
  offset: Type.Integer({ minimum: 0, default: 0 }),
  limit: Type.Integer({ default: -1, description: '0 or negative for all' }),
}

export const deleted = flag('include what is soft-deleted')

export const format = Type.String({
  default: '',
  description:
    'serialized: Protobuf as a descriptor in base64; ignore_extensions: Protobuf without extensions and custom options; ' +
    'resolved: Avro with referenced types inlined',
})

export const findTags = Type.Optional(
  Type.Array(Type.String({ maxLength: 0 }), { description: 'not supported: must be empty' }),
)

const ReferenceFormat = Type.Optional(
  Type.String({ description: 'qualified: name the context of each referenced subject' }),
)

/** Confluent's Python client sends two parameters in snake case. */
export const formats = { format, referenceFormat: ReferenceFormat, reference_format: ReferenceFormat }
export const deletionFilter = {
  deleted,
  deletedOnly: flag('only what is soft-deleted'),
  deleted_only: flag('the same as deletedOnly'),
}
