/** The fetch sessions of one broker. Counters are since its start. */
export interface FetchSessionMetrics {
  readonly sessions: number
  /** Of all sessions together. */
  readonly partitions: number
  /** Sessions that were closed for lack of room. */
  readonly evictions: number
  /** Requests for a new session that were served without one for lack of room. */
  readonly declined: number
}
