/** lograft's own API, for `lograft topic discard-history` (docs/internals/storage.md#tiered-storage). */
import { api, array, bool, int16, int32, string, uuid } from '../notation.ts'

/** Removes histories that this cluster has uploaded, but no longer continues. One that is gone already is no error. */
export const DiscardHistories = api({
  key: 30_008,
  name: 'DiscardHistories',
  versions: [0, 0],
  flexible: 0,
  request: {
    topicId: uuid,
    histories: array({ partition: int32, id: int32 }),
    validateOnly: bool,
  },
  response: {
    errorCode: int16,
    errorMessage: string.nullable.or(null),
  },
})
