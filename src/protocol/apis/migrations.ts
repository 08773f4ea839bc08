/** lograft's own APIs for the state of migrations in their target. protocol/migrations.ts has the states. */
import { api, array, bool, int8, int16, int32, int64, string } from '../notation.ts'

const outcome = {
  throttleTimeMs: int32.or(0),
  errorCode: int16.or(0),
  errorMessage: string.nullable.or(null),
}
export const topicStatesShape = array({ name: string, state: int8 })

export const migrationReportShape = {
  id: string,
  /** The addresses of the source, for operators. */
  source: string,
  /** Whether this is the first report of a run, which resumes the copy of topics that no client uses. */
  isStart: bool,
  /** Whether the run has `--follow`. */
  isContinuous: bool,
  /** Whether the run has found the source and the target equal. */
  hasAgreed: bool,
  isReadOnly: bool,
  /** Selected topics. Those that have a state join the migration. */
  selected: array(string),
  /** Selected topics without records of their own in the target. They become copies. */
  claimed: array(string),
  /** The number of the run's present problems. */
  problems: int32,
} as const

/** Registers a migration or updates it, and returns the states of its topics. */
export const ReportMigration = api({
  key: 30_016,
  name: 'ReportMigration',
  versions: [0, 0],
  flexible: 0,
  request: {
    ...migrationReportShape,
    /** The target has all records and offsets that the source had this long ago; -1 if the run knows no such time. */
    ageMs: int64,
  },
  response: { ...outcome, isPromoted: bool.or(false), topics: topicStatesShape },
})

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
  response: { ...outcome, unreachableBrokers: array(int32) },
})

export const DescribeCopies = api({
  key: 30_018,
  name: 'DescribeCopies',
  versions: [0, 0],
  flexible: 0,
  request: {},
  response: {
    ...outcome,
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
