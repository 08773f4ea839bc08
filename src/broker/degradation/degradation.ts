/**
 * Decides whether a broker is degraded, from its own vitals and those of a few peers. A false alarm is worse than a late
 * one, so whatever is doubtful changes nothing. docs/internals/leadership.md has the reasons for the rules.
 *
 *             far worse than all peers for `demotionMs`
 *     serving -----------------------------------------> demoted
 *             <-----------------------------------------
 *                 well throughout its probation
 */
import { unmeasured, type Vitals } from './vitals.ts'

/** A late event loop also prolongs syncs and round trips, so it comes first. */
const symptoms = ['cpu', 'disk', 'link'] as const
export type Symptom = (typeof symptoms)[number]

/** How many times worse than every peer is "far worse". */
export const outlierFactors: Vitals = { cpu: 8, disk: 4, link: 8, roundTrip: 4 }
/** Below these, clients notice too little. A round trip around half the globe stays below its limit. */
export const vitalLimits: Vitals = { cpu: 25, disk: 200, link: 15, roundTrip: 400 }
/** Of two brokers, neither can tell which of them has the bad link. */
export const peersMin = 2
/** An event loop that uses this share of a core is late because of its work, which would move with the partitions. */
export const busyShare = 1 / 3
/** This exceeds the window of the vitals, so that one bad moment has left the window before it can demote. */
export const demotionMs = 12_000
export const probationMsMin = 60_000
const probationMsMax = 3_600_000
/** This outlasts the default interval after which partitions return to their preferred leader. */
const holdMs = 600_000

export interface Observed {
  readonly vitals: Vitals
  readonly isDemoted: boolean
}

export interface Observation {
  readonly elapsedMs: number
  readonly own: Observed
  /** At most one broker of each other host. */
  readonly peers: readonly Observed[]
  /** Whether this broker or a running one on a different host is demoted. That one need not be among `peers`. */
  readonly isAnyDemoted: boolean
  /** The share of one core that the event loop has used. */
  readonly cpuShare: number
  /** The latest sample of `Vitals.disk`; 0 for an idle disk. */
  readonly lastSyncMs: number
  /** As `Vitals.roundTrip`, but to the worst peer. */
  readonly worstRoundTripMs: number
  /** `lograft.slow.leader.ms`; 0 means that no disk is slow. */
  readonly slowSyncMs: number
}

/** What the observations so far add up to. */
export interface Trend {
  /** Rises with the time in which this broker is far worse than its peers, and falls with any other. */
  readonly slowMs: number
  /** For how long it has been well without a break. */
  readonly wellMs: number
  /** For how much longer it is not demoted, because a demotion has only made a different broker slow. */
  readonly heldMs: number
  /** Doubles with each demotion, because a broker may look well only while it leads nothing. */
  readonly probationMs: number
}

export const noTrend: Trend = { slowMs: 0, wellMs: 0, heldMs: 0, probationMs: probationMsMin }

export function nextTrend(trend: Trend, observation: Observation): Trend {
  const { elapsedMs, own, peers, isAnyDemoted } = observation
  const isLeaderSlow = [own, ...peers].some((one) => !one.isDemoted && symptomOf(one, observation) !== null)
  const isHeld = isLeaderSlow && (isAnyDemoted || trend.heldMs > 0)
  const slowMs = trend.slowMs + (outlierOf(observation) === null ? -elapsedMs : elapsedMs)
  const wellMs = isWell(observation) ? trend.wellMs + elapsedMs : 0
  return {
    slowMs: Math.min(Math.max(slowMs, 0), demotionMs),
    wellMs,
    heldMs: isHeld ? holdMs : Math.max(0, trend.heldMs - elapsedMs),
    probationMs: wellMs > 2 * probationMsMax ? probationMsMin : trend.probationMs,
  }
}

export function afterRecovery(trend: Trend): Trend {
  return { ...trend, probationMs: Math.min(2 * trend.probationMs, probationMsMax) }
}

/** Returns the symptom for which to demote the broker, 'recovered' to end its demotion, or null for no change. */
export function verdictOf(trend: Trend, observation: Observation): Symptom | 'recovered' | null {
  if (observation.own.isDemoted) return trend.wellMs >= trend.probationMs ? 'recovered' : null
  return trend.slowMs >= demotionMs && trend.heldMs === 0 ? outlierOf(observation) : null
}

function limitsOf({ slowSyncMs }: Observation): Vitals {
  return { ...vitalLimits, disk: slowSyncMs === 0 ? Infinity : slowSyncMs }
}

function symptomOf({ vitals }: Observed, observation: Observation): Symptom | null {
  const limits = limitsOf(observation)
  return symptoms.find((symptom) => vitals[symptom] >= limits[symptom]) ?? null
}

/** The symptom in which this broker is far worse than all its peers, provided that none of them has any. */
function outlierOf(observation: Observation): Symptom | null {
  const { own, peers, cpuShare } = observation
  const symptom = symptomOf(own, observation)
  if (symptom === null || peers.length < peersMin || cpuShare >= busyShare) return null
  const isFarBetter = (peer: Observed): boolean =>
    symptomOf(peer, observation) === null &&
    peer.vitals[symptom] !== unmeasured &&
    peer.vitals[symptom] * outlierFactors[symptom] <= own.vitals[symptom]
  return peers.every(isFarBetter) ? symptom : null
}

/** Whether each latency is below its limit, or near a peer's. The margins keep a borderline broker from flapping. */
function isWell(observation: Observation): boolean {
  const { own, peers } = observation
  const limits = limitsOf(observation)
  return symptoms.every((symptom) => {
    const ms = own.vitals[symptom]
    return ms < 0.9 * limits[symptom] || peers.some(({ vitals }) => ms <= 2 * vitals[symptom])
  })
}
