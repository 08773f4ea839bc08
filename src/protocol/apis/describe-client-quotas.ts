import { api, array, bool, float64, int8, int16, int32, string } from '../notation.ts'
import { quotaEntityShape } from './alter-client-quotas.ts'

export const quotaMatchTypes = { exact: 0, default: 1, specified: 2 } as const

/**
 * The quotas of users, client ids and addresses that match a filter.
 * @source KIP-546
 */
export const DescribeClientQuotas = api({
  key: 48,
  name: 'DescribeClientQuotas',
  versions: [0, 1],
  flexible: 1,
  request: {
    components: array({
      entityType: string,
      matchType: int8,
      match: string.nullable,
    }),
    strict: bool,
  },
  response: {
    throttleTimeMs: int32.or(0),
    errorCode: int16,
    errorMessage: string.nullable,
    entries: array({
      entity: quotaEntityShape,
      values: array({
        key: string,
        value: float64,
      }),
    }).nullable,
  },
})
