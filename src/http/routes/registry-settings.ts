/** The configs, modes and contexts of the registry. */
import { Type } from 'typebox'
import {
  flag,
  inRegistry,
  MetadataBody,
  optional,
  paging,
  RuleSetBody,
  StoredMetadata,
  StoredRuleSet,
  SubjectInPath,
  SubjectParams,
} from './registry-schemas.ts'
import { routes } from './route.ts'
import { nullableString, oneOfStrings } from './schemas.ts'

const levels =
  'NONE, BACKWARD, FORWARD or FULL, the last three also with _TRANSITIVE, which checks all versions instead of the latest'

const ConfigChange = Type.Object(
  {
    compatibility: optional(Type.String({ description: levels })),
    compatibilityLevel: optional(Type.String({ description: 'the same as compatibility' })),
    compatibilityPolicy: optional(oneOfStrings(['STRICT'], { description: 'the only policy' })),
    compatibilityGroup: optional(
      Type.String({
        description: 'a metadata property: a schema is compared only with versions that have the same value',
      }),
    ),
    normalize: optional(Type.Boolean({ description: 'as if every client sent normalize=true' })),
    alias: optional(
      Type.String({
        description:
          'the subject that this name stands for below /subjects and /compatibility; not inherited, and without effect on a context',
      }),
    ),
    validateFields: optional(
      Type.Boolean({
        description:
          'reject top-level fields that the property confluent:reserved names, the removal of a name from it, and Protobuf types that are not imported',
      }),
    ),
    validateNewSchemas: optional(
      Type.Boolean({
        description:
          'false accepts what an import would, such as a hyphen in an Avro namespace or a default that does not fit',
      }),
    ),
    validateNames: optional(Type.Boolean({ description: 'the same as validateNewSchemas' })),
    defaultMetadata: optional(MetadataBody),
    overrideMetadata: optional(MetadataBody),
    defaultRuleSet: optional(RuleSetBody),
    overrideRuleSet: optional(RuleSetBody),
  },
  { description: 'An absent field keeps its value, and null removes it.' },
)

const config = {
  compatibilityGroup: Type.Optional(Type.String()),
  normalize: Type.Optional(Type.Boolean()),
  alias: Type.Optional(Type.String()),
  validateFields: Type.Optional(Type.Boolean()),
  validateNewSchemas: Type.Optional(Type.Boolean()),
  defaultMetadata: Type.Optional(StoredMetadata),
  overrideMetadata: Type.Optional(StoredMetadata),
  defaultRuleSet: Type.Optional(StoredRuleSet),
  overrideRuleSet: Type.Optional(StoredRuleSet),
}
const EffectiveConfig = {
  200: Type.Object({ compatibilityLevel: Type.String({ description: levels }), ...config }),
}
const OwnConfig = { 200: Type.Object({ compatibility: Type.Optional(Type.String()), ...config }) }

const modes = 'READWRITE, READONLY, IMPORT, or READONLY_OVERRIDE, which also overrides the modes below it'
const Mode = Type.Object({ mode: Type.String({ description: modes }) })
const OwnMode = Type.Object({ mode: nullableString({ description: `${modes}; null for none` }) })
const Inheriting = Type.Object({ defaultToGlobal: flag('return what is inherited when nothing is set') })

const getConfig = { query: Inheriting, responses: EffectiveConfig }
const putConfig = { body: ConfigChange, responses: OwnConfig }
const getMode = { query: Inheriting, responses: { 200: Mode } }
const putMode = {
  query: Type.Object({ force: flag('allow IMPORT although there are schemas') }),
  body: OwnMode,
  responses: { 200: OwnMode },
}
const deleteMode = {
  query: Type.Object({ recursive: flag('for a context: also remove the modes of its subjects') }),
  responses: { 200: OwnMode },
}
const params = SubjectParams

export const registrySettingApi = routes('schema registry', {
  'GET /config': inRegistry({ id: 'getRegistryConfig', summary: "Get the registry's config", ...getConfig }),
  'PUT /config': inRegistry({
    id: 'changeRegistryConfig',
    summary: "Change the registry's config",
    ...putConfig,
  }),
  'DELETE /config': inRegistry({
    id: 'deleteRegistryConfig',
    summary: "Reset the registry's config",
    responses: EffectiveConfig,
  }),
  'GET /config/:subject': inRegistry({
    id: 'getSubjectConfig',
    summary: 'Get the config of a subject or context',
    params,
    ...getConfig,
  }),
  'PUT /config/:subject': inRegistry({
    id: 'changeSubjectConfig',
    summary: 'Change the config of a subject or context',
    params,
    ...putConfig,
  }),
  'DELETE /config/:subject': inRegistry({
    id: 'deleteSubjectConfig',
    summary: 'Remove the config of a subject or context',
    params,
    responses: EffectiveConfig,
  }),
  'GET /mode': inRegistry({ id: 'getRegistryMode', summary: "Get the registry's mode", ...getMode }),
  'PUT /mode': inRegistry({ id: 'changeRegistryMode', summary: "Change the registry's mode", ...putMode }),
  'DELETE /mode': inRegistry({
    id: 'deleteRegistryMode',
    summary: "Reset the registry's mode",
    ...deleteMode,
  }),
  'GET /mode/:subject': inRegistry({
    id: 'getSubjectMode',
    summary: 'Get the mode of a subject or context',
    params,
    ...getMode,
  }),
  'PUT /mode/:subject': inRegistry({
    id: 'changeSubjectMode',
    summary: 'Change the mode of a subject or context',
    params,
    ...putMode,
  }),
  'DELETE /mode/:subject': inRegistry({
    id: 'deleteSubjectMode',
    summary: 'Remove the mode of a subject or context',
    params,
    ...deleteMode,
  }),
  'GET /contexts': inRegistry({
    id: 'listContexts',
    summary: 'List contexts',
    description:
      'Every path of the registry is also served below /contexts/{context}, for the subjects of that context.',
    query: Type.Object({ contextPrefix: Type.String({ default: '' }), ...paging }),
    responses: { 200: Type.Array(Type.String()) },
  }),
  'DELETE /contexts/:context': inRegistry({
    id: 'deleteContext',
    summary: 'Delete an empty context',
    params: Type.Object({ context: SubjectInPath }),
    responses: { 204: null },
  }),
  'GET /v1/metadata/version': inRegistry({
    id: 'getRegistryVersion',
    summary: 'Get the version of lograft',
    responses: { 200: Type.Object({ version: Type.String(), commitId: Type.String() }) },
  }),
  'GET /v1/metadata/deployment': inRegistry({
    id: 'getRegistryDeployment',
    summary: 'Get the kind of deployment',
    responses: { 200: Type.Object({ attributes: Type.Array(Type.String()) }) },
  }),
  'GET /v1/metadata/id': inRegistry({
    id: 'getRegistryClusterId',
    summary: 'Get the id of the cluster that holds the registry',
    responses: {
      200: Type.Object({
        id: Type.String(),
        scope: Type.Object({
          path: Type.Array(Type.String()),
          clusters: Type.Object({ 'kafka-cluster': Type.String(), 'schema-registry-cluster': Type.String() }),
        }),
      }),
    },
  }),
})
