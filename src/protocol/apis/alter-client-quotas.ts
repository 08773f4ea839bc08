import { api, array, bool, float64, int16, int32, string } from '../notation.ts'

/** The parts of an entity, such as a user and a client id. A null name stands for the default. */
export const quotaEntityShape = array({ entityType: string, entityName: string.nullable })

/**
 * Sets and removes the quotas of users, client ids and addresses.
 * @source KIP-546
 */
export const AlterClientQuotas = api({
  key: 49,
  name: 'AlterClientQuotas',
  versions: [0, 1],
  flexible: 1,
  request: {
    entries: array({
      entity: quotaEntityShape,
      ops: array({
        key: string,
        value: float64,
        remove: bool,
      }),
    }),
    validateOnly: bool,
  },
  response: {
    throttleTimeMs: int32.or(0),
    entries: array({
      errorCode: int16,
      errorMessage: string.nullable,
      entity: quotaEntityShape,
    }),
  },
})
