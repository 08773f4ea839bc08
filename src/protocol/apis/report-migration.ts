import { api, array, bool, int8, int16, int32, int64, string } from '../notation.ts'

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
  response: {
    throttleTimeMs: int32.or(0),
    errorCode: int16.or(0),
    errorMessage: string.nullable.or(null),
    isPromoted: bool.or(false),
    topics: topicStatesShape,
  },
})
