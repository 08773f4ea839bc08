/** The schemas that several operations share. */
import { type TObjectOptions, type TProperties, type TSchema, type TSchemaOptions, Type } from 'typebox'

/** An object schema that rejects unknown fields, so that a misspelled one is not ignored. */
export const strict = <P extends TProperties>(properties: P, options: TObjectOptions = {}) =>
  Type.Object(properties, { ...options, additionalProperties: false })

/** A string or null, as a list of types, because the serializer compiles a validator for each branch of a union. */
export const nullableString = (options: TSchemaOptions = {}) =>
  Type.Unsafe<string | null>({ ...options, type: ['string', 'null'] })
export const nullableInteger = (options: TSchemaOptions = {}) =>
  Type.Unsafe<number | null>({ ...options, type: ['integer', 'null'] })
export const nullableNumber = (options: TSchemaOptions = {}) =>
  Type.Unsafe<number | null>({ ...options, type: ['number', 'null'] })
export const StringOrNull = nullableString()

export const oneOfStrings = <const Value extends string>(
  values: readonly Value[],
  options: TSchemaOptions = {},
) => Type.Unsafe<Value>({ ...options, type: 'string', enum: values })

/** A number that fits Kafka's int32. */
export const int32From = (minimum: number, options: TSchemaOptions = {}) =>
  Type.Integer({ minimum, maximum: 2 ** 31 - 1, ...options })
/** An offset or a time that a JavaScript number holds exactly. */
export const int64From = (minimum: number, options: TSchemaOptions = {}) =>
  Type.Integer({ minimum, maximum: Number.MAX_SAFE_INTEGER, ...options })

export const timeForms =
  'milliseconds since 1970, a time with a zone such as 2026-01-31T12:00:00Z, or an age such as 1h'
export const pointInTime = (description = timeForms) => int64From(0, { 'x-unit': 'time', description })

export const adminBodyBytesMax = 1024 * 1024

export const TopicName = Type.String({ minLength: 1, maxLength: 249 })
export const TopicParams = strict({ topic: TopicName })
/** The query parameter that ties a change to the topic that the caller has seen. */
export const sameTopic = {
  topicId: Type.Optional(
    Type.String({ description: 'a topic with a different id gets 409, and a missing one 404' }),
  ),
}
/** The router's limit, in percent-encoded characters. It is high, so that a schema's clearer error comes first. */
export const pathParameterLengthMax = 16_384
export const GroupParams = strict({ group: Type.String({ minLength: 1, maxLength: 1000 }) })

export const listFilter = {
  search: Type.Optional(Type.String({ description: 'only names that contain this text, in any case' })),
  limit: Type.Integer({ minimum: 1, maximum: 1000, default: 100 }),
}

/** Long lists come in pages, in the order of names. */
export const PageQuery = strict({
  after: Type.Optional(Type.String({ description: '`next` of the previous page' })),
  ...listFilter,
})

export const pageOf = <Item extends TSchema>(item: Item) =>
  Type.Object({ items: Type.Array(item), next: nullableString({ description: 'null on the last page' }) })

export const ProblemDocument = Type.Object(
  {
    type: Type.String(),
    title: Type.String(),
    status: Type.Integer(),
    detail: Type.String({ description: 'a sentence that names the cause' }),
    code: Type.Optional(
      Type.String({ description: "Kafka's error code, where a broker rejected the request" }),
    ),
    warning: Type.Optional(Type.String({ description: 'the consequence that `force` would accept' })),
    line: Type.Optional(Type.Integer({ description: 'of an invalid record in the request body, from 1' })),
    record: Type.Optional(Type.Integer({ description: 'its number, from 1' })),
    field: Type.Optional(Type.String({ description: 'its invalid field' })),
    results: Type.Optional(
      Type.Array(
        Type.Object({
          state: oneOfStrings(['stored', 'not stored', 'unknown']),
          partition: Type.Integer(),
          offset: Type.Optional(Type.Integer()),
          timestamp: Type.Optional(Type.Integer()),
        }),
        { description: 'the outcome of each record of a request that failed while it was being stored' },
      ),
    ),
  },
  { description: 'RFC 9457' },
)
