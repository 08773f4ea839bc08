/** lograft's own API, for `lograft backup create` (docs/internals/client-and-tools.md#recovery-and-backups). */
import { api, array, int16, int32, string, uuid } from '../notation.ts'

/**
 * Delays the commits of transactions on a broker. The response is sent when all earlier commits have their markers. A
 * `durationMs` of 0 releases the hold, and succeeds only if it has lasted until then.
 */
export const HoldCommits = api({
  key: 30_005,
  name: 'HoldCommits',
  versions: [0, 0],
  flexible: 0,
  request: {
    holdId: uuid,
    durationMs: int32,
    /** The partitions of `__transaction_state` that the broker must lead throughout. */
    partitions: array(int32),
  },
  response: { errorCode: int16, errorMessage: string.nullable.or(null) },
})
