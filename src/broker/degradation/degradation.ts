/**
 * Decides whether a broker is degraded: a rule on what diagnosis.ts has found. A false alarm is worse than a late
 * one, so whatever is doubtful changes nothing. docs/internals/replicas.md#leadership has the reasons for the rules.
 *
 *             far worse than all peers for `demotionMs`
 *     serving -----------------------------------------> demoted
 *             <-----------------------------------------
 *                 well throughout its probation
 */
import { probationMsMin } from '../../replica/disk-health.ts'
import {
  busyShare,
  demotionMs,
  isFarWorse,
  type Observation,
  type Observed,
  slownessOf,
  vitalLimits,
} from './diagnosis.ts'
import { unmeasured, type Vitals } from './vitals.ts'

/** A late event loop also prolongs syncs and round trips, so it comes first. */
const symptoms = ['cpu', 'disk', 'link'] as const
export type Symptom = (typeof symptoms)[number]

/** Of two brokers, neither can tell which of them has the bad link. */
export const peersMin = 2
const probationMsMax = 3_600_000
/** This outlasts the default interval after which partitions return to their preferred leader. */
const holdMs = 600_000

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

/** The diagnosed cause, if this broker is far worse in it than all its peers, and none of them has any symptom. */
function outlierOf(observation: Observation): Symptom | null {
  const { own, peers, cpuShare } = observation
  const symptom = symptomOf(own, observation)
  if (symptom === null || symptom !== slownessOf(observation)?.cause) return null
  const isFarBetter = (peer: Observed): boolean =>
    symptomOf(peer, observation) === null &&
    peer.vitals[symptom] !== unmeasured &&
    isFarWorse(own.vitals, peer.vitals, symptom)
  return peers.length >= peersMin && cpuShare < busyShare && peers.every(isFarBetter) ? symptom : null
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
