/** DescribeClientQuotas and AlterClientQuotas. */

import { Refused } from '../../base/errors.ts'
import { entityKey, type QuotaEntity } from '../../machines/security/quota-entity.ts'
import { quotaFilter } from '../../machines/security/quota-filter.ts'
import { onCluster } from '../../protocol/acl.ts'
import { AlterClientQuotas } from '../../protocol/apis/alter-client-quotas.ts'
import { DescribeClientQuotas } from '../../protocol/apis/describe-client-quotas.ts'
import { accessTo } from '../access.ts'
import { handler } from '../handler.ts'
import { catchRefused, distinct, errorFields, mapBounded, noError, refuseRepeated } from '../request-parts.ts'

/** Kafka's order of the quota keys. The protocol promises no order, but the tests of clients rely on Kafka's. */
const keyOrder = [
  'consumer_byte_rate',
  'controller_mutation_rate',
  'request_percentage',
  'producer_byte_rate',
]
const sortedByType = (entity: QuotaEntity) =>
  entity.toSorted((a, b) => (a.entityType < b.entityType ? -1 : 1))

const describeAccess = accessTo(DescribeClientQuotas).whole(
  () => onCluster('DescribeConfigs'),
  (error) => ({ ...error, entries: null }),
)

const alterAccess = accessTo(AlterClientQuotas).whole(
  () => onCluster('AlterConfigs'),
  (error, { entries }) => ({ entries: entries.map(({ entity }) => ({ ...error, entity })) }),
)

export const describeClientQuotasHandler = handler(
  DescribeClientQuotas,
  describeAccess,
  (request, { broker }) => {
    try {
      const matches = quotaFilter(request.components, request.strict)
      const found = broker.image.quotas.all().filter(({ entity }) => matches(entity))
      return {
        ...noError,
        entries: found.map(({ entity, values }) => ({
          entity: sortedByType(entity),
          values: values.toSorted((a, b) => keyOrder.indexOf(a.key) - keyOrder.indexOf(b.key)),
        })),
      }
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      return { ...errorFields(error), entries: null }
    }
  },
)

/** The response is sent when the quotas are in force on this broker. */
export const alterClientQuotasHandler = handler(
  AlterClientQuotas,
  alterAccess,
  async (request, { broker }) => {
    const requested = distinct(
      request.entries.map(({ entity, ops }) => ({ entity: sortedByType(entity), ops })),
      ({ entity }) => entityKey(entity),
    )
    const entries = await mapBounded(requested, ({ part: { entity, ops }, isRepeated }) =>
      catchRefused(
        async () => {
          refuseRepeated(isRepeated, 'the entity')
          await broker.controller.alterQuotas({ entity, ops, validateOnly: request.validateOnly })
          return { ...noError, entity }
        },
        (error) => ({ ...error, entity }),
      ),
    )
    return { entries }
  },
)
