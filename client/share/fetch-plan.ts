/**
 * Divides the records that a consumer can take among its brokers. An acquired record is locked and has used up one of
 * its deliveries, so the fetches in flight never ask for more than that number together.
 */

export interface FetchCandidate {
  /** Its last fetch has acquired nothing. */
  readonly isDrained: boolean
  /** How long acknowledgements and renewals may have to wait for the fetch; Infinity when there will be none. */
  readonly patienceMs: number
}

export interface FetchPlan {
  readonly maxRecords: number
  readonly maxWaitMs: number
}

export interface Demand {
  /** The number of records that the consumer can take. */
  readonly wanted: number
  /** How many of these the fetches in flight have asked for. */
  readonly reserved: number
  /** The number of brokers that lead assigned partitions, with or without a request in flight. */
  readonly brokers: number
  /** Whether any of these brokers may have records, also one with a request in flight. */
  readonly hasBacklog: boolean
  readonly fetchWaitMs: number
}

/** The wait of a fetch that holds up the fetches of other brokers. */
const shortWaitMs = 50

/**
 * How long after a fetch a drained broker is left alone. While brokers take turns, asking it would keep the handlers
 * from the backlog of another.
 */
export function restMsOf({ wanted, brokers, hasBacklog }: Demand): number {
  return hasBacklog && wanted < brokers ? shortWaitMs : 0
}

/**
 * Returns a plan for each of the first candidates, as far as the demand reaches.
 * @param candidates the brokers without a request in flight; the one that has waited longest comes first
 */
export function planFetches(candidates: readonly FetchCandidate[], demand: Demand): FetchPlan[] {
  const { wanted, reserved, brokers, hasBacklog, fetchWaitMs } = demand
  const shortMs = Math.min(shortWaitMs, fetchWaitMs)
  const waitMs = (patienceMs: number) => Math.floor(Math.min(Math.max(patienceMs, shortMs), fetchWaitMs))
  const free = Math.max(0, wanted - reserved)
  if (brokers === 1)
    return candidates
      .slice(0, free)
      .map(({ patienceMs }) => ({ maxRecords: free, maxWaitMs: waitMs(patienceMs) }))
  const served = candidates.slice(0, free)
  // A drained broker is asked for one record, which leaves the rest to those that have a backlog.
  const backlogs = served.filter(({ isDrained }) => !isDrained).length
  const share = 1 + Math.floor((free - served.length) / Math.max(1, backlogs))
  return served.map(({ isDrained, patienceMs }) => {
    const maxRecords = isDrained ? 1 : share
    // The brokers take turns.
    if (wanted < brokers) return { maxRecords, maxWaitMs: hasBacklog ? 0 : shortMs }
    // The demand may fall while a fetch waits, and the record that it has asked for would then be withheld from a backlog.
    return { maxRecords, maxWaitMs: isDrained && !hasBacklog ? waitMs(patienceMs) : shortMs }
  })
}
