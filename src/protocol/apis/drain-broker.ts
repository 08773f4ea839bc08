import { api, bool, int16, int32, string } from '../notation.ts'

/** A lograft-only API that starts or stops moving all replicas off a broker (docs/operations.md). */
export const DrainBroker = api({
  key: 30_011,
  name: 'DrainBroker',
  versions: [0, 0],
  flexible: 0,
  request: { brokerId: int32, isDraining: bool },
  response: { throttleTimeMs: int32.or(0), errorCode: int16, errorMessage: string.nullable.or(null) },
})
