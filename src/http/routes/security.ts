/** SCRAM users, ACLs and quotas. */
import { type TSchema, Type } from 'typebox'
import { routes } from './route.ts'
import {
  adminBodyBytesMax,
  int32From,
  listFilter,
  nullableNumber,
  nullableString,
  oneOfStrings,
  strict,
} from './schemas.ts'

const ListQuery = strict({ ...listFilter, offset: int32From(0, { default: 0 }) })
const listOf = <Item extends TSchema>(item: Item) =>
  Type.Object({
    items: Type.Array(item),
    total: Type.Integer({ description: 'of the items that match, on all pages' }),
  })

const nameLengthMax = 4096
const Name = Type.String({ minLength: 1, maxLength: nameLengthMax })

const Mechanism = oneOfStrings(['SCRAM-SHA-256', 'SCRAM-SHA-512'])
const UserParams = strict({ user: Name })
const credentials = {
  password: Type.String({ minLength: 1, maxLength: 1024, writeOnly: true }),
  mechanisms: Type.Optional(
    Type.Array(Mechanism, {
      minItems: 1,
      maxItems: 2,
      uniqueItems: true,
      description: 'by default those that the user has; both for a new user',
    }),
  ),
  iterations: Type.Optional(
    Type.Integer({
      minimum: 4096,
      maximum: 16_384,
      description: 'by default unchanged; 4096 for a new credential',
    }),
  ),
}
const User = Type.Object({
  user: Type.String(),
  credentials: Type.Array(Type.Object({ mechanism: Mechanism, iterations: Type.Integer() })),
})

const patternTypes = ['Literal', 'Prefixed'] as const
const permissionTypes = ['Allow', 'Deny'] as const
const acl = {
  principal: Type.String({ description: "such as 'User:alice'; 'User:*' is everyone" }),
  permissionType: oneOfStrings(permissionTypes),
  operation: oneOfStrings([
    'All',
    'Read',
    'Write',
    'Create',
    'Delete',
    'Alter',
    'Describe',
    'ClusterAction',
    'DescribeConfigs',
    'AlterConfigs',
    'IdempotentWrite',
    'CreateTokens',
    'DescribeTokens',
    'TwoPhaseCommit',
  ]),
  resourceType: oneOfStrings(['Topic', 'Group', 'Cluster', 'TransactionalId', 'DelegationToken', 'User']),
  resourceName: Type.String({ description: "the literal '*' is every name; the cluster is 'kafka-cluster'" }),
  patternType: oneOfStrings(patternTypes),
  host: Type.String({ description: "an IP address, or '*'" }),
}
const NewAcl = strict({
  ...acl,
  principal: Type.String({ ...acl.principal, ...Name }),
  resourceName: Type.String({ ...acl.resourceName, ...Name }),
  permissionType: oneOfStrings(permissionTypes, { default: 'Allow' }),
  patternType: oneOfStrings(patternTypes, { default: 'Literal' }),
  host: Type.String({ ...acl.host, default: '*' }),
})

const EntityName = Type.Optional(
  Type.Unsafe<string | null | undefined>(nullableString({ maxLength: nameLengthMax })),
)
const QuotaEntity = strict(
  { user: EntityName, clientId: EntityName, ip: EntityName },
  {
    description: 'a user, a client id, both, or an IP address; null is the default for each without its own',
  },
)
const ByteRate = nullableNumber({ 'x-unit': 'bytes per second', description: 'also a size, such as "10MiB"' })
const quotasOf = <Value extends TSchema>(value: Value, byteRate = value) =>
  strict({
    producer_byte_rate: Type.Optional(byteRate),
    consumer_byte_rate: Type.Optional(byteRate),
    request_percentage: Type.Optional(value),
    controller_mutation_rate: Type.Optional(value),
    connection_creation_rate: Type.Optional(value),
  })

export const securityApi = routes('security', {
  'GET /api/users': {
    id: 'listUsers',
    summary: 'List SCRAM users by name',
    query: ListQuery,
    responses: { 200: listOf(User) },
  },
  'POST /api/users': {
    id: 'createUser',
    summary: 'Create a SCRAM user',
    body: strict({ user: Name, ...credentials }),
    bodyBytesMax: adminBodyBytesMax,
    responses: { 204: null },
    errors: [409],
  },
  'PUT /api/users/:user': {
    id: 'setUserPassword',
    summary: 'Change the password of a SCRAM user',
    description: 'It replaces all credentials of the user, so that no mechanism accepts the old password.',
    params: UserParams,
    body: strict(credentials),
    bodyBytesMax: adminBodyBytesMax,
    responses: { 204: null },
    errors: [404, 409],
  },
  'DELETE /api/users/:user': {
    id: 'deleteUser',
    summary: 'Delete a SCRAM user',
    description: 'Its ACLs and quotas stay.',
    params: UserParams,
    responses: { 204: null },
    errors: [404, 409],
  },
  'GET /api/acls': {
    id: 'listAcls',
    summary: 'List ACLs by principal and resource',
    description: '`search` looks at all fields. Without an authorizer, the response is 409.',
    query: ListQuery,
    responses: { 200: listOf(Type.Object(acl)) },
    errors: [409],
  },
  'POST /api/acls': {
    id: 'createAcls',
    summary: 'Create ACLs',
    description: 'If one is invalid, none is created. One that exists is no error.',
    body: Type.Array(NewAcl, { minItems: 1, maxItems: 1000 }),
    bodyBytesMax: adminBodyBytesMax,
    responses: { 204: null },
    errors: [409],
  },
  'DELETE /api/acls': {
    id: 'deleteAcl',
    summary: 'Delete one ACL',
    description: 'The query has all its fields as they are listed. `*` matches only itself.',
    query: strict(acl),
    responses: { 204: null },
    errors: [404, 409],
  },
  'GET /api/quotas': {
    id: 'listQuotas',
    summary: 'List the quotas of users, client ids and IP addresses',
    query: ListQuery,
    responses: { 200: listOf(Type.Object({ entity: QuotaEntity, quotas: quotasOf(Type.Number()) })) },
  },
  'PATCH /api/quotas': {
    id: 'alterQuotas',
    summary: 'Change quotas of one entity',
    description: 'null removes a quota. Those that are not named stay as they are.',
    body: strict({ entity: QuotaEntity, quotas: quotasOf(nullableNumber(), ByteRate) }),
    bodyBytesMax: adminBodyBytesMax,
    responses: { 204: null },
    errors: [409],
  },
})
