/** DescribeClientQuotas and AlterClientQuotas. */

import { onCluster } from '../../base/acl.ts'
import { Refused } from '../../base/errors.ts'
import { checkQuotasEnabled } from '../../machines/cluster/features.ts'
import { entityKey } from '../../machines/security/quota-entity.ts'
import { quotaFilter } from '../../machines/security/quota-filter.ts'
import { AlterClientQuotas } from '../../protocol/apis/alter-client-quotas.ts'
import { DescribeClientQuotas } from '../../protocol/apis/describe-client-quotas.ts'
import { accessTo } from '../access.ts'
import { handler } from '../handler.ts'
import { catchRefused, distinct, errorFields, mapBounded, noError, refuseRepeated } from '../request-parts.ts'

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
      return { ...noError, entries: broker.image.quotas.all().filter(({ entity }) => matches(entity)) }
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      return { ...errorFields(error), entries: null }
    }
  },
)

/** The response leaves when the quotas are in force on this broker. */
export const alterClientQuotasHandler = handler(
  AlterClientQuotas,
  alterAccess,
  async (request, { broker }) => {
    const requested = distinct(request.entries, ({ entity }) =>
      entityKey(entity.toSorted((a, b) => (a.entityType < b.entityType ? -1 : 1))),
    )
    const entries = await mapBounded(requested, ({ part: { entity, ops }, isRepeated }) =>
      catchRefused(
        async () => {
          // The controller may run a release that does not know the command.
          checkQuotasEnabled(broker.image, broker.features.level)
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
