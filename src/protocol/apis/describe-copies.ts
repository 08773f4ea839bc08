import { api, array, bool, int8, int16, int32, int64, string } from '../notation.ts'

/** Lists the copied topics by source and state. protocol/migrations.ts has the states. */
export const DescribeCopies = api({
  key: 30_018,
  name: 'DescribeCopies',
  versions: [0, 0],
  flexible: 0,
  request: {},
  response: {
    throttleTimeMs: int32.or(0),
    errorCode: int16.or(0),
    errorMessage: string.nullable.or(null),
    copies: array({
      source: string,
      state: int8,
      topics: array(string),
      ageMs: int64,
      isComplete: bool,
      problems: int32,
    }),
  },
})
