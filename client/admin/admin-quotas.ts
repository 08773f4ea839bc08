/** The quotas of users, client ids and IP addresses. @source KIP-546 */
import { AlterClientQuotas } from '../../src/protocol/apis/alter-client-quotas.ts'
import { DescribeClientQuotas, quotaMatchTypes } from '../../src/protocol/apis/describe-client-quotas.ts'
import { describeValue } from '../base/describe-value.ts'
import { expectNoError, InvalidArgument } from '../base/errors.ts'
import { checkOptions } from '../base/options.ts'
import type { Cluster } from '../connection/cluster.ts'

/** A user, a client id, both, or an IP address. null stands for the default, which applies to each without its own. */
export interface QuotaEntity {
  /** The name of the principal, without `User:`. */
  readonly user?: string | null | undefined
  readonly clientId?: string | null | undefined
  readonly ip?: string | null | undefined
}

export interface EntityQuotas {
  readonly entity: QuotaEntity
  /** By Kafka's names, such as `producer_byte_rate`. */
  readonly quotas: { readonly [key: string]: number }
}

/** null removes a quota. */
export type QuotaChanges = { readonly [key: string]: number | null }

const entityTypes = { user: 'user', clientId: 'client-id', ip: 'ip' } as const
const fields = Object.keys(entityTypes) as (keyof QuotaEntity)[]

export function describeClientQuotas(
  cluster: Cluster,
  filter: QuotaEntity,
  options: { strict?: boolean },
): Promise<EntityQuotas[]> {
  const what = 'quotas'
  checkOptions('describeClientQuotas', options, ['strict'])
  const components = partsOf('describeClientQuotas', filter).map(({ entityType, entityName }) => ({
    entityType,
    matchType: entityName === null ? quotaMatchTypes.default : quotaMatchTypes.exact,
    match: entityName,
  }))
  return cluster.retry(what, async () => {
    // The broker that has made a change shows it at once; others may lag.
    const { errorCode, errorMessage, entries } = await cluster.request('controller', DescribeClientQuotas, {
      components,
      strict: options.strict ?? false,
    })
    expectNoError(errorCode, what, errorMessage)
    return (entries ?? [])
      .map(({ entity, values }) => ({
        entity: Object.fromEntries(
          fields.flatMap((field) =>
            entity
              .filter((part) => part.entityType === entityTypes[field])
              .map((part) => [field, part.entityName]),
          ),
        ),
        quotas: Object.fromEntries(
          values.toSorted((a, b) => (a.key < b.key ? -1 : 1)).map(({ key, value }) => [key, value]),
        ),
      }))
      .sort((a, b) => (JSON.stringify(a.entity) < JSON.stringify(b.entity) ? -1 : 1))
  })
}

export function alterClientQuotas(
  cluster: Cluster,
  entity: QuotaEntity,
  changes: QuotaChanges,
  options: { validateOnly?: boolean },
): Promise<void> {
  const what = 'quotas'
  checkOptions('alterClientQuotas', options, ['validateOnly'])
  if (typeof changes !== 'object' || changes === null)
    throw new InvalidArgument(`alterClientQuotas: expected quotas by name, not ${describeValue(changes)}`)
  const ops = Object.entries(changes).map(([key, value]) => {
    if (value !== null && !Number.isFinite(value))
      throw new InvalidArgument(`${key} must be a finite number or null, not ${describeValue(value)}`)
    return { key, value: value ?? 0, remove: value === null }
  })
  const request = {
    entries: [{ entity: partsOf('alterClientQuotas', entity), ops }],
    validateOnly: options.validateOnly ?? false,
  }
  return cluster.retry(what, async () => {
    const [entry] = (await cluster.request('controller', AlterClientQuotas, request)).entries
    expectNoError(entry?.errorCode ?? -1, what, entry?.errorMessage)
  })
}

function partsOf(call: string, entity: QuotaEntity): { entityType: string; entityName: string | null }[] {
  checkOptions(call, entity, fields)
  return fields.flatMap((field) => {
    const entityName = entity[field]
    if (entityName === undefined) return []
    if (entityName !== null && typeof entityName !== 'string')
      throw new InvalidArgument(
        `${field} must be a string, or null for the default, not ${describeValue(entityName)}`,
      )
    return { entityType: entityTypes[field], entityName }
  })
}
