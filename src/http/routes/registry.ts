/** The subjects and schemas of the registry, at the root, where Confluent's clients expect them. */
import { Type } from 'typebox'
import {
  deleted,
  deletionFilter,
  findTags,
  flag,
  format,
  formats,
  inRegistry,
  paging,
  SchemaBody,
  SubjectInPath,
  SubjectParams,
  SubjectVersion,
  schemaContent,
} from './registry-schemas.ts'
import { routes } from './route.ts'

const VersionParams = Type.Object({
  subject: SubjectInPath,
  version: Type.String({ minLength: 1, description: 'a number, or latest' }),
})
const IdParams = Type.Object({ id: Type.String({ minLength: 1, description: 'a number' }) })
const GuidParams = Type.Object({ guid: Type.String({ minLength: 1 }) })

const normalize = flag('use the normal form, in which order and the spelling of names make no difference')
const permanent = flag('remove what has been soft-deleted')
const subject = Type.String({ default: '', description: 'the context of the id, or a subject that has it' })
const prefix = 'of the full name; :*: at its start stands for any context'

const SchemaText = { 200: Type.Unknown({ description: 'an Avro or JSON schema' }) }
const ProtobufText = { 'text/plain': Type.String({ description: 'a Protobuf schema' }) }
const Numbers = Type.Array(Type.Integer())
const Names = Type.Array(Type.String())

const compatibility = {
  query: Type.Object({ normalize, verbose: flag('return messages, also for an invalid schema') }),
  body: SchemaBody,
  responses: { 200: Type.Object({ is_compatible: Type.Boolean(), messages: Type.Optional(Names) }) },
}

export const subjectApi = routes('schema registry', {
  'GET /subjects': inRegistry({
    id: 'listSubjects',
    summary: 'List subjects',
    query: Type.Object({
      subjectPrefix: Type.String({ default: ':*:', description: prefix }),
      ...deletionFilter,
      ...paging,
    }),
    responses: { 200: Names },
  }),
  'POST /subjects/:subject': inRegistry({
    id: 'lookUpSchema',
    summary: 'Find the version of a subject that has a schema',
    params: SubjectParams,
    query: Type.Object({ normalize, deleted, format }),
    body: SchemaBody,
    responses: { 200: SubjectVersion },
  }),
  'DELETE /subjects/:subject': inRegistry({
    id: 'deleteSubject',
    summary: 'Delete all versions of a subject',
    params: SubjectParams,
    query: Type.Object({ permanent }),
    responses: { 200: Numbers },
  }),
  'GET /subjects/:subject/metadata': inRegistry({
    id: 'getLatestWithMetadata',
    summary: 'Get the latest version that has certain metadata properties',
    params: SubjectParams,
    query: Type.Object({ key: Type.Optional(Names), value: Type.Optional(Names), deleted, ...formats }),
    responses: { 200: SubjectVersion },
  }),
  'GET /subjects/:subject/versions': inRegistry({
    id: 'listSubjectVersions',
    summary: 'List the versions of a subject',
    params: SubjectParams,
    query: Type.Object({
      ...deletionFilter,
      deletedAsNegative: flag('also list soft-deleted versions, negated'),
      ...paging,
    }),
    responses: { 200: Numbers },
  }),
  'POST /subjects/:subject/versions': inRegistry({
    id: 'registerSchema',
    summary: 'Register a schema, or find it if it is registered',
    description:
      'The response has the content of the schema when the registry has added to it, or with `format`.',
    params: SubjectParams,
    query: Type.Object({
      normalize,
      format,
      force: flag('skip the compatibility check; needs AlterConfigs too'),
    }),
    body: SchemaBody,
    responses: {
      200: Type.Object({
        id: Type.Integer(),
        version: Type.Integer(),
        guid: Type.String(),
        ...schemaContent,
        schema: Type.Optional(Type.String()),
      }),
    },
    errors: [409],
  }),
  'GET /subjects/:subject/versions/:version': inRegistry({
    id: 'getSubjectVersion',
    summary: 'Get a version of a subject',
    params: VersionParams,
    query: Type.Object({ deleted, findTags, ...formats }),
    responses: { 200: SubjectVersion },
  }),
  'DELETE /subjects/:subject/versions/:version': inRegistry({
    id: 'deleteSubjectVersion',
    summary: 'Delete a version of a subject',
    params: VersionParams,
    query: Type.Object({ permanent }),
    responses: { 200: Type.Integer() },
  }),
  'GET /subjects/:subject/versions/:version/schema': inRegistry({
    id: 'getSubjectVersionText',
    summary: 'Get only the schema of a version',
    params: VersionParams,
    query: Type.Object({ deleted, format }),
    responses: SchemaText,
    alsoProduces: ProtobufText,
  }),
  'GET /subjects/:subject/versions/:version/referencedby': inRegistry({
    id: 'listReferringIds',
    summary: 'List the ids of the schemas that refer to a version',
    params: VersionParams,
    query: Type.Object({ deleted, ...paging }),
    responses: { 200: Numbers },
  }),
  'POST /compatibility/subjects/:subject/versions': inRegistry({
    id: 'testCompatibility',
    summary: 'Check a schema as a registration would',
    params: SubjectParams,
    ...compatibility,
  }),
  'POST /compatibility/subjects/:subject/versions/:version': inRegistry({
    id: 'testCompatibilityWithVersion',
    summary: 'Check a schema against one version',
    params: VersionParams,
    ...compatibility,
  }),
})

export const schemaApi = routes('schema registry', {
  'GET /schemas': inRegistry({
    id: 'listSchemas',
    summary: 'List the versions of many subjects with their schemas',
    query: Type.Object({
      subjectPrefix: Type.String({ default: '', description: prefix }),
      latestOnly: flag('only the latest version of each subject'),
      aliases: flag('also the targets of the aliases that match the prefix'),
      ruleType: Type.String({ default: '', description: 'only schemas with a rule of this type' }),
      deleted,
      ...paging,
    }),
    responses: {
      200: Type.Array(Type.Object({ ...SubjectVersion.properties, aliases: Type.Optional(Names) })),
    },
  }),
  'GET /schemas/types': inRegistry({
    id: 'listSchemaTypes',
    summary: 'List the supported types of schemas',
    responses: { 200: Names },
  }),
  'GET /schemas/ids/:id': inRegistry({
    id: 'getSchemaById',
    summary: 'Get a schema by its id',
    params: IdParams,
    query: Type.Object({
      subject,
      findTags,
      fetchMaxId: flag('also return the highest id of the context'),
      ...formats,
    }),
    responses: { 200: Type.Object({ ...SubjectVersion.properties, maxId: Type.Optional(Type.Integer()) }) },
  }),
  'GET /schemas/ids/:id/schema': inRegistry({
    id: 'getSchemaTextById',
    summary: 'Get only the text of a schema',
    params: IdParams,
    query: Type.Object({ subject, format }),
    responses: SchemaText,
    alsoProduces: ProtobufText,
  }),
  'GET /schemas/ids/:id/subjects': inRegistry({
    id: 'listSubjectsOfId',
    summary: 'List the subjects that have a schema',
    params: IdParams,
    query: Type.Object({ subject, deleted, ...paging }),
    responses: { 200: Names },
  }),
  'GET /schemas/ids/:id/versions': inRegistry({
    id: 'listVersionsOfId',
    summary: 'List the versions that have a schema',
    params: IdParams,
    query: Type.Object({ subject, deleted, ...paging }),
    responses: { 200: Type.Array(Type.Object({ subject: Type.String(), version: Type.Integer() })) },
  }),
  'GET /schemas/guids/:guid': inRegistry({
    id: 'getSchemaByGuid',
    summary: 'Get a schema by its GUID',
    params: GuidParams,
    query: Type.Object({ format }),
    responses: { 200: Type.Omit(SubjectVersion, ['subject', 'version', 'id']) },
  }),
  'GET /schemas/guids/:guid/ids': inRegistry({
    id: 'listIdsOfGuid',
    summary: 'List the id of a schema in each context',
    params: GuidParams,
    responses: { 200: Type.Array(Type.Object({ context: Type.String(), id: Type.Integer() })) },
  }),
})
