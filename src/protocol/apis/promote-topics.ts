import { api, array, bool, int16, int32, string } from '../notation.ts'

/** Ends the migrations of topics. The response is sent when that is in force on every reachable broker. */
export const PromoteTopics = api({
  key: 30_017,
  name: 'PromoteTopics',
  versions: [0, 0],
  flexible: 0,
  request: {
    topics: array(string),
    /** Whether all migrations and their topics are meant, in addition to `topics`. */
    isEverything: bool,
    /** Whether to forget the ends of these migrations instead, so that they may write again. */
    isUndo: bool,
  },
  response: {
    throttleTimeMs: int32.or(0),
    errorCode: int16.or(0),
    errorMessage: string.nullable.or(null),
    unreachableBrokers: array(int32),
  },
})
