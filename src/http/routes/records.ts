/** Producing, reading, searching and tailing records. */
import { type Static, type TSchema, Type } from 'typebox'
import { routes } from './route.ts'
import {
  adminBodyBytesMax,
  int32From,
  int64From,
  nullableInteger,
  nullableString,
  oneOfStrings,
  pointInTime,
  sameTopic,
  strict,
  TopicName,
  TopicParams,
  timeForms,
} from './schemas.ts'

const encodings = ['text', 'base64', 'json'] as const
export type Encoding = (typeof encodings)[number]
const readEncodings = [...encodings, 'hex', 'integer', 'schema', 'auto'] as const
const searchScopes = ['all', 'key', 'value', 'headers'] as const

function encodingParameters<const Value extends string>(values: readonly Value[], description: string) {
  const override = Type.Optional(oneOfStrings(values, { description: 'overrides `encoding`' }))
  return {
    encoding: oneOfStrings(values, { default: 'text', description }),
    keyEncoding: override,
    valueEncoding: override,
    headerEncoding: override,
  }
}

const schemaId = Type.Optional(
  int32From(0, { description: 'serializes the JSON with this registered schema' }),
)
const subject = Type.Optional(
  Type.String({ minLength: 1, description: 'serializes the JSON with the latest schema of this subject' }),
)
const message = Type.Optional(
  Type.String({ minLength: 1, description: 'a Protobuf message; the first by default' }),
)

const ProduceQuery = strict({
  ...encodingParameters(
    encodings,
    'of keys, values and headers that state none: UTF-8 text, base64, or any JSON value of up to 500 levels, whose numbers keep their digits',
  ),
  keySchemaId: schemaId,
  keySubject: subject,
  keyMessage: message,
  valueSchemaId: schemaId,
  valueSubject: subject,
  valueMessage: message,
  repartition: Type.Optional(Type.Boolean({ description: 'ignores the partitions that the records name' })),
  ...sameTopic,
})
export type ProduceQuery = Static<typeof ProduceQuery>

const usedEncodings = [...encodings, 'hex', 'integer', 'schema'] as const
const statedEncoding = Type.Optional(oneOfStrings(usedEncodings))
const exactBytes = Type.Optional(
  Type.String({ description: 'the bytes; ignored once the content next to them has been edited' }),
)
const isTruncated = Type.Optional(Type.Boolean({ description: 'such a record cannot be produced' }))
/** With these members, a record that was read can be produced byte for byte. */
const valueNotation = { valueEncoding: statedEncoding, valueBase64: exactBytes, valueTruncated: isTruncated }
const recordNotation = {
  keyEncoding: statedEncoding,
  keyBase64: exactBytes,
  keyTruncated: isTruncated,
  keySchemaId: schemaId,
  keyMessage: message,
  ...valueNotation,
  valueSchemaId: schemaId,
  valueMessage: message,
  headerEncoding: statedEncoding,
}
const notStored = Type.Optional(Type.Unknown({ description: 'of a record that was read; not stored' }))
const NewHeader = strict({
  key: Type.Optional(Type.String()),
  name: Type.Optional(Type.String({ description: 'in place of `key`' })),
  value: Type.Optional(Type.Unknown()),
  ...valueNotation,
})

const numberOrText = (description: string) =>
  Type.Optional(Type.Union([Type.Integer({ minimum: 0 }), Type.String(), Type.Null()], { description }))

const NewRecord = strict({
  partition: Type.Optional(nullableInteger({ minimum: 0, description: 'by default, chosen by the key' })),
  key: Type.Optional(Type.Unknown()),
  value: Type.Optional(Type.Unknown({ description: 'required without `valueBase64`; null is a tombstone' })),
  headers: Type.Optional(
    Type.Union([Type.Record(Type.String(), Type.Unknown()), Type.Array(NewHeader), Type.Null()]),
  ),
  timestamp: Type.Optional(nullableInteger({ description: 'milliseconds since 1970; by default, now' })),
  deliverAt: numberOrText(
    'share groups get the record no earlier: milliseconds since 1970, or a time with a zone',
  ),
  delayMs: numberOrText('sets `deliverAt` to this long from now: milliseconds, or a duration such as 10m'),
  ...recordNotation,
  topic: notStored,
  offset: notStored,
  details: notStored,
  deadLetter: notStored,
})

const place = { partition: Type.Integer(), offset: Type.Integer(), timestamp: Type.Integer() }

const formatParameters = {
  ...encodingParameters(
    readEncodings,
    'of keys, values and headers. schema: JSON by the registered schema that they name, or else text. ' +
      'integer: 2, 4 or 8 big-endian bytes as a decimal string. ' +
      'auto: the first that fits of schema, a JSON object or list, text and base64. ' +
      'What cannot be decoded as requested is returned as text',
  ),
  details: Type.Boolean({
    default: false,
    description: 'adds the size of each part, and how it was decoded',
  }),
  maxValueBytes: Type.Optional(
    int32From(1, {
      'x-unit': 'bytes',
      description: 'truncates the text of longer keys, values and headers; implies `details`',
    }),
  ),
  checkSchema: Type.Optional(
    Type.Boolean({
      description:
        'adds `mismatch` to the details of a key or value that fits no version of the subject TOPIC-key or TOPIC-value, if that exists and the registry is available; implies `details`',
    }),
  ),
  isolation: oneOfStrings(['read_committed', 'read_uncommitted'], {
    default: 'read_committed',
    description: 'read_committed leaves out aborted transactions, and stops at the first open one',
  }),
}
const RecordQuery = strict(formatParameters)
export type RecordQuery = Static<typeof RecordQuery>

const ReadQuery = strict({
  partition: Type.Optional(int32From(0, { description: 'by default, all partitions' })),
  order: oneOfStrings(['oldest', 'newest'], {
    default: 'oldest',
    description:
      'which records come first. Partitions are merged by timestamp, each in the order of its offsets',
  }),
  from: Type.Optional(
    Type.Union([Type.Literal('beginning'), Type.Literal('end'), int64From(0)], {
      description:
        'the first offset; by default the beginning, or the end with order=newest. An offset above 0 needs `partition` if the topic has several',
    }),
  ),
  since: Type.Optional(pointInTime(`${timeForms}; in place of \`from\`, and only with order=oldest`)),
  cursor: Type.Optional(
    Type.String({
      minLength: 1,
      description:
        'continues an earlier read, in either order and on any broker, in place of `from` and `since`. Keep the other parameters. A cursor of a re-created topic gets 410',
    }),
  ),
  limit: Type.Integer({
    minimum: 1,
    maximum: 10_000,
    default: 100,
    description: 'a response also ends after 16 MiB',
  }),
  search: Type.Optional(
    Type.String({
      maxLength: 1000,
      description:
        'only records that contain this text when decoded, in any case. In JSON, white space next to commas, colons and brackets is ignored',
    }),
  ),
  searchIn: oneOfStrings(searchScopes, { default: 'all' }),
  filter: Type.Optional(
    Type.String({
      maxLength: 1000,
      description:
        'only records whose fields satisfy all terms, as in `value.cents >= 500 and header.source = web`. A record that it cannot decode gets 400',
    }),
  ),
  pending: Type.Optional(
    Type.Boolean({
      description:
        'leaves out the dead letters that were marked as replayed when the request began; needs Describe on the group lograft.replays.TOPIC',
    }),
  ),
  ...formatParameters,
})
export type ReadQuery = Static<typeof ReadQuery>

const FieldDetails = Type.Object({
  encoding: oneOfStrings(usedEncodings, {
    description: 'the one that was used',
  }),
  bytes: Type.Integer({ description: 'as stored' }),
  schemaId: Type.Optional(Type.Integer()),
  schemaType: Type.Optional(Type.String()),
  truncated: Type.Optional(Type.Boolean({ description: 'the part is a string with the start of its text' })),
  error: Type.Optional(Type.String({ description: 'why it could not be decoded as requested' })),
  mismatch: Type.Optional(Type.String({ description: "why it does not match the topic's schema" })),
})

const orNull = <Schema extends TSchema>(schema: Schema) => Type.Union([schema, Type.Null()])

const DeadLetter = Type.Object(
  {
    topic: Type.String(),
    partition: nullableInteger(),
    offset: nullableInteger(),
    group: nullableString(),
    reason: nullableString(),
    refusal: nullableString({ description: 'why it cannot be replayed' }),
    headersOnly: Type.Optional(Type.Boolean({ description: 'its key and value are only in the original' })),
    error: Type.Optional(
      Type.Object(
        { className: nullableString(), code: nullableString(), stack: nullableString() },
        { description: 'what was thrown; the stack includes the causes' },
      ),
    ),
  },
  { description: 'where and why the record failed, according to its headers' },
)

const content = Type.Optional(
  Type.Unknown({ description: 'absent if it would be text and is not UTF-8, which leaves only the base64' }),
)
const StoredRecord = Type.Object({
  ...place,
  key: content,
  value: content,
  headers: Type.Array(Type.Object({ key: Type.String(), value: content, ...valueNotation })),
  ...recordNotation,
  details: Type.Optional(
    Type.Object(
      {
        key: orNull(FieldDetails),
        value: orNull(FieldDetails),
        headers: Type.Array(orNull(FieldDetails)),
        deadLetter: Type.Optional(DeadLetter),
      },
      { description: 'null for a part that is null' },
    ),
  ),
})

const RecordPage = Type.Object({
  records: Type.Array(StoredRecord),
  next: Type.String({ description: 'the cursor that continues in this order' }),
  previous: Type.String({
    description: 'the cursor at the start of this page, for the opposite order or a tail',
  }),
  more: Type.Boolean({
    description:
      'false when the page has reached the end. It may be true for an empty page, because a search returns after about two seconds',
  }),
  scanned: Type.Integer({ description: 'how many records were examined' }),
  gaps: Type.Array(Type.Object({ partition: Type.Integer(), from: Type.Integer(), to: Type.Integer() }), {
    description: 'offsets, from `from` to before `to`, that retention removed before they were read',
  }),
  lateStarts: Type.Optional(
    Type.Array(
      Type.Object({
        partition: Type.Integer(),
        offset: Type.Integer(),
        timestamp: nullableInteger({ description: 'null if no record is left' }),
      }),
      {
        description:
          'the first record of each partition that has lost its start and begins after `since`, so that it may lack records',
      },
    ),
  ),
  heldBack: Type.Optional(
    Type.Array(Type.Object({ partition: Type.Integer(), from: Type.Integer(), to: Type.Integer() }), {
      description: 'offsets at the end of a partition that cannot be read until an open transaction ends',
    }),
  ),
  ordered: Type.Boolean({
    description: 'false when ten seconds were not enough to compare all partitions; no record is skipped',
  }),
})

const RecordParams = strict({ topic: TopicName, partition: int32From(0), offset: int64From(0) })

const expectedTimestamp = Type.Optional(
  Type.Integer({
    description:
      'the status is 409 unless the record has this timestamp, which guards against a re-created topic',
  }),
)

const SchemaSample = Type.Object({
  json: nullableString({ description: 'the value as JSON text' }),
  problem: nullableString({ description: 'why there is none, or what has to be edited to make it valid' }),
})
export type SchemaSample = Static<typeof SchemaSample>

export const recordApi = routes('records', {
  'POST /api/topics/:topic/records': {
    id: 'produceRecords',
    summary: 'Append records to a topic',
    description:
      'A request with an invalid record stores nothing. After a later failure, `results` of the problem document ' +
      'says for each record whether it is `stored`, `not stored` or `unknown`. A validation error names `line`, `record` ' +
      'and `field`. Elections are retried for 20 s, without duplicates. A missing topic is created, unless ' +
      '`topicId` is given or auto.create.topics.enable is off (404), or the caller lacks Create (403). The body is UTF-8 unless a byte-order ' +
      'mark or `charset` says otherwise. With a schema, a string is taken as JSON text unless the encoding is json.',
    params: TopicParams,
    query: ProduceQuery,
    headers: Type.Object({
      'if-match': Type.Optional(
        Type.String({
          description:
            'appends one batch to one partition, 0 by default, and only if it ends at this offset; otherwise the status is 412. After a 504 the outcome is unknown',
        }),
      ),
    }),
    body: Type.Union([NewRecord, Type.Array(NewRecord, { minItems: 1, maxItems: 10_000 })]),
    isBodyRaw: true,
    alsoAccepts: { 'application/x-ndjson': Type.String({ description: 'one record per line' }) },
    responses: { 200: Type.Array(Type.Object(place)) },
    errors: [404, 409, 412],
  },
  'GET /api/topics/:topic/records': {
    id: 'readRecords',
    summary: 'Read records as a list, or follow them live',
    description:
      'The response header Lograft-Cursor continues a list. It is left out above 2 KiB, so use pages for more than a few ' +
      'hundred partitions. A gap in a list is status 410, and the header Lograft-Late-Starts counts the partitions that may lack records because they begin after `since`. Lograft-Held-Back counts those whose newest records cannot be read until an open transaction ends. With Accept: text/event-stream the response is a live ' +
      'tail, and order=newest starts it with the newest `limit` records.',
    params: TopicParams,
    query: ReadQuery,
    headers: Type.Object({
      'last-event-id': Type.Optional(Type.String({ description: 'resumes a live tail' })),
    }),
    responses: { 200: Type.Array(StoredRecord) },
    alsoProduces: {
      'application/x-ndjson': Type.String({ description: 'one record per line' }),
      'text/event-stream': Type.String({
        description: 'records, and events of the types gap, late-start, reset and problem',
      }),
    },
    errors: [404, 409, 410],
  },
  'GET /api/topics/:topic/records/page': {
    id: 'readRecordPage',
    summary: 'Read or search one page of records',
    params: TopicParams,
    query: ReadQuery,
    responses: { 200: RecordPage },
    errors: [404, 409, 410],
  },
  'GET /api/topics/:topic/partitions/:partition/records/:offset': {
    id: 'getRecord',
    summary: 'Read the record at an offset',
    params: RecordParams,
    query: RecordQuery,
    responses: { 200: StoredRecord },
    errors: [404, 409],
  },
  'POST /api/topics/:topic/partitions/:partition/records/:offset/resend': {
    id: 'resendRecord',
    summary: 'Append a copy of a record to its partition',
    description:
      'The copy has the same key, value and headers, and a new timestamp. It needs Read and Write. A record of an open or aborted transaction gets 404.',
    params: RecordParams,
    body: strict({ timestamp: expectedTimestamp }),
    bodyBytesMax: adminBodyBytesMax,
    responses: { 200: Type.Array(Type.Object(place)) },
    errors: [404, 409],
  },
  'POST /api/topics/:topic/partitions/:partition/records/:offset/replay': {
    id: 'replayDeadLetter',
    summary: 'Send a dead letter back to its topic',
    description:
      'Like resend, but to the origin that the dead-letter headers name, and without them. Headers can be forged, so ' +
      '`to` must name the same topic (409), which must exist, and on which the caller needs Write. ' +
      'A dead letter that has only headers needs its original, and Read on that topic (409).',
    params: RecordParams,
    body: strict({
      to: TopicName,
      timestamp: expectedTimestamp,
      pending: Type.Optional(
        Type.Boolean({
          description:
            'true by default: the status is 409 if the record is marked as replayed, and 403 without the right to mark it. With false, the record is sent again',
        }),
      ),
      overwrite: Type.Optional(
        Type.Boolean({
          description: 'allows a compacted topic, in which the record replaces newer values of its key (409)',
        }),
      ),
    }),
    bodyBytesMax: adminBodyBytesMax,
    responses: {
      200: Type.Array(
        Type.Object({
          ...place,
          marked: Type.Boolean({
            description:
              'whether the dead letter was marked as replayed, which needs Read on the group lograft.replays.TOPIC',
          }),
        }),
      ),
    },
    errors: [404, 409],
  },
  'POST /api/topics/:topic/dismiss': {
    id: 'dismissDeadLetters',
    summary: 'Give up dead letters, so that replays skip them and they expire',
    description:
      'It marks them as a replay does, and needs Read on the topic and on the group lograft.replays.TOPIC. ' +
      'Nothing is dismissed if a named record is missing (404).',
    params: TopicParams,
    body: strict({
      records: Type.Optional(
        Type.Array(strict({ partition: int32From(0), offset: int64From(0), timestamp: expectedTimestamp }), {
          maxItems: 100,
        }),
      ),
      before: Type.Optional(
        pointInTime(`in each partition, all records before the first of this time or later: ${timeForms}`),
      ),
    }),
    bodyBytesMax: adminBodyBytesMax,
    responses: {
      200: Type.Object({
        dismissed: Type.Integer({
          description: 'how many were pending; with `before`, offsets without a record count too',
        }),
      }),
    },
    errors: [404, 409],
  },
  'GET /api/topics/:topic/replays': {
    id: 'getReplayMarks',
    summary: 'Get the offsets of the dead letters that are replayed or dismissed',
    params: TopicParams,
    responses: {
      200: Type.Array(
        Type.Object({
          partition: Type.Integer(),
          ranges: Type.Array(Type.Object({ from: Type.Integer(), to: Type.Integer() }), {
            description: 'from `from` to before `to`; they may include offsets without a record',
          }),
        }),
      ),
    },
    errors: [404],
  },
  'GET /api/subjects/:subject/sample': {
    id: 'getSampleValue',
    summary: 'Get a sample value of the latest schema of a subject',
    params: strict({ subject: Type.String({ minLength: 1 }) }),
    query: strict({ message }),
    responses: { 200: SchemaSample },
    errors: [404],
  },
})
