/**
 * Quota requests with the results that Apache Kafka 4.3.1 gives. The descriptions see the quotas that the
 * alterations have set.
 */
import type { ErrorName } from '../../../src/base/error-codes.ts'
import type { AlterClientQuotas } from '../../../src/protocol/apis/alter-client-quotas.ts'
import type { DescribeClientQuotas } from '../../../src/protocol/apis/describe-client-quotas.ts'
import type { RequestInput, ResponseOf } from '../../../src/protocol/notation.ts'

type Entry = RequestInput<typeof AlterClientQuotas>['entries'][number]
type Filter = RequestInput<typeof DescribeClientQuotas>

/** @param entity such as 'user=a client-id', where a type without a name is its default */
export function entryOf(entity: string, quotas: Record<string, number | null>): Entry {
  return {
    entity: (entity.match(/\S+/g) ?? []).map((part) => {
      const [entityType = '', entityName = null] = part.split('=')
      return { entityType, entityName }
    }),
    ops: Object.entries(quotas).map(([key, value]) => ({ key, value: value ?? 0, remove: value === null })),
  }
}

/** The entities of a response in the notation of `entryOf`, sorted. */
export function entitiesOf({ entries }: ResponseOf<typeof DescribeClientQuotas>): string[] {
  return (entries ?? [])
    .map(({ entity }) =>
      entity
        .map(({ entityType, entityName }) =>
          entityName === null ? entityType : `${entityType}=${entityName}`,
        )
        .sort()
        .join(' '),
    )
    .sort()
}

const bytes = { producer_byte_rate: 1e9 }
const connections = { connection_creation_rate: 1000 }
const twice = entryOf('user=z', { producer_byte_rate: null })

export const alterations: readonly (readonly [string, readonly Entry[], ErrorName])[] = [
  ['a user', [entryOf('user=a', { ...bytes, request_percentage: 0.5 })], 'NONE'],
  ['the default user', [entryOf('user', { consumer_byte_rate: 1e9 })], 'NONE'],
  ['a client id', [entryOf('client-id=c', { controller_mutation_rate: 0.1 })], 'NONE'],
  ['both, in any order', [entryOf('client-id=c user=a', bytes)], 'NONE'],
  ['a user with the default client id', [entryOf('user=a client-id', bytes)], 'NONE'],
  ['the largest long', [entryOf('user=b', { producer_byte_rate: 2 ** 63 })], 'NONE'],
  ['an address', [entryOf('ip=192.0.2.1', connections)], 'NONE'],
  ['the default address', [entryOf('ip', connections)], 'NONE'],
  ['no operation', [entryOf('user=z', {})], 'NONE'],
  ['removing what is not set', [entryOf('user=z', { producer_byte_rate: null })], 'NONE'],
  ['removing an unknown key', [entryOf('user=z', { speed: null })], 'NONE'],
  ['an empty entity', [entryOf('', bytes)], 'INVALID_REQUEST'],
  ['an empty name', [entryOf('user=', bytes)], 'INVALID_REQUEST'],
  ['an unknown type', [entryOf('group=g', bytes)], 'INVALID_REQUEST'],
  ['an address with a user', [entryOf('ip=192.0.2.1 user=a', connections)], 'INVALID_REQUEST'],
  ['a malformed address', [entryOf('ip=1::2::3', connections)], 'INVALID_REQUEST'],
  ['an unknown key', [entryOf('user=z', { speed: 1 })], 'INVALID_REQUEST'],
  ['connections of a user', [entryOf('user=z', connections)], 'INVALID_REQUEST'],
  ['bytes of an address', [entryOf('ip=192.0.2.2', bytes)], 'INVALID_REQUEST'],
  ['zero', [entryOf('user=z', { producer_byte_rate: 0 })], 'INVALID_REQUEST'],
  ['a negative value', [entryOf('user=z', { request_percentage: -1 })], 'INVALID_REQUEST'],
  ['a fraction of a byte', [entryOf('user=z', { producer_byte_rate: 1.5 })], 'INVALID_REQUEST'],
  ['more than a long', [entryOf('user=z', { producer_byte_rate: 1e19 })], 'INVALID_REQUEST'],
  ['more than an int', [entryOf('ip=192.0.2.2', { connection_creation_rate: 2 ** 31 })], 'INVALID_REQUEST'],
  ['a good and a bad value', [entryOf('user=z', { ...bytes, consumer_byte_rate: -1 })], 'INVALID_REQUEST'],
  ['a repeated key', [{ ...twice, ops: [...twice.ops, ...twice.ops] }], 'INVALID_REQUEST'],
  ['a repeated entity', [twice, twice], 'INVALID_REQUEST'],
]

/** @param components entity type, match type (0 exact, 1 default, 2 any) and name */
function filter(strict: boolean, ...components: (readonly [string, number, string?])[]): Filter {
  return {
    strict,
    components: components.map(([entityType, matchType, match = null]) => ({ entityType, matchType, match })),
  }
}

const ofUsers = ['client-id user=a', 'client-id=c user=a', 'user', 'user=a', 'user=b']

export const descriptions: readonly (readonly [string, Filter, ErrorName | readonly string[]])[] = [
  ['everything', filter(false), [...ofUsers, 'client-id=c', 'ip', 'ip=192.0.2.1'].sort()],
  ['strict without components', filter(true), []],
  ['a user', filter(false, ['user', 0, 'a']), ['client-id user=a', 'client-id=c user=a', 'user=a']],
  ['only a user', filter(true, ['user', 0, 'a']), ['user=a']],
  ['the default user', filter(false, ['user', 1]), ['user']],
  ['any user', filter(false, ['user', 2]), ofUsers],
  ['only any user', filter(true, ['user', 2]), ['user', 'user=a', 'user=b']],
  ['any user with a client id', filter(true, ['client-id', 0, 'c'], ['user', 2]), ['client-id=c user=a']],
  ['any address', filter(false, ['ip', 2]), ['ip', 'ip=192.0.2.1']],
  ['an unknown user', filter(false, ['user', 0, 'z']), []],
  ['an empty type', filter(false, ['', 2]), 'INVALID_REQUEST'],
  ['an unknown type', filter(false, ['group', 2]), 'UNSUPPORTED_VERSION'],
  ['a repeated type', filter(false, ['user', 2], ['user', 1]), 'INVALID_REQUEST'],
  ['an exact match without a name', filter(false, ['user', 0]), 'INVALID_REQUEST'],
  ['the default with a name', filter(false, ['user', 1, 'a']), 'INVALID_REQUEST'],
  ['any with a name', filter(false, ['user', 2, 'a']), 'INVALID_REQUEST'],
  ['an unknown match type', filter(false, ['user', 3]), 'INVALID_REQUEST'],
  ['an address with a user', filter(false, ['ip', 2], ['user', 2]), 'INVALID_REQUEST'],
]
