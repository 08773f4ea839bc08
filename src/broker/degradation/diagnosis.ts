/**
 * Decides whether a broker is slow, and why, from its own vitals and those of a few peers. Operators are told all of it,
 * while degradation.ts demotes only for some causes: not for a second slow broker, a busy event loop or a saturated link.
 * Each broker diagnoses only itself, because to a slow broker all its healthy peers seem slow.
 */
import type { slowCauses } from '../../protocol/apis/describe-vitals.ts'
import { unmeasured, type Vitals } from './vitals.ts'

/** How many times worse than every peer is "far worse". */
const outlierFactors: Vitals = { cpu: 8, disk: 4, link: 8, roundTrip: 4 }
/** Below these, clients notice too little. A round trip around half the globe stays below its limit. */
export const vitalLimits: Vitals = { cpu: 25, disk: 200, link: 15, roundTrip: 400 }
/** An event loop that uses this share of a core is late because of its work, which would move with the partitions. */
export const busyShare = 1 / 3
/** This exceeds the window of the vitals, so that one bad moment has left the window before it can demote. */
export const demotionMs = 12_000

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

export interface Slowness {
  readonly cause: (typeof slowCauses)[number]
  /** The measurement behind the cause, in words. */
  readonly evidence: string
}

export interface Diagnosis {
  /** Rises with the time in which the broker is slow, and falls with any other. */
  readonly slowMs: number
  /** It is set when `slowMs` reaches `demotionMs`, and cleared at 0, so that an alert does not flap. */
  readonly slowness: Slowness | null
}

export const noDiagnosis: Diagnosis = { slowMs: 0, slowness: null }
/** A sync of this age needs no comparison with peers. */
const hungMs = 5000
/** A round trip on the best link that shows a queue, given a backlog on a different link. */
const queuedMs = 25

export function nextDiagnosis(previous: Diagnosis, observation: Observation): Diagnosis {
  const found = slownessOf(observation)
  const changeMs = found === null ? -observation.elapsedMs : observation.elapsedMs
  const slowMs = Math.min(previous.slowMs + changeMs, demotionMs)
  if (slowMs <= 0) return noDiagnosis
  return { slowMs, slowness: slowMs === demotionMs ? found : previous.slowness }
}

export function isFarWorse(own: Vitals, peer: Vitals, vital: keyof Vitals): boolean {
  return own[vital] >= peer[vital] * outlierFactors[vital]
}

/** Judges one observation. */
export function slownessOf(observation: Observation): Slowness | null {
  const { own, peers, cpuShare, lastSyncMs, worstRoundTripMs, slowSyncMs } = observation
  // On a narrow uplink one connection may keep up at the cost of another. Distance cannot explain such a difference.
  const hasBacklog =
    worstRoundTripMs >= Math.max(vitalLimits.roundTrip, own.vitals.roundTrip * outlierFactors.roundTrip)
  const limits = {
    ...vitalLimits,
    disk: slowSyncMs || vitalLimits.disk,
    ...(hasBacklog && { roundTrip: queuedMs }),
  }
  const others = peers.map(({ vitals }) => vitals)
  const ms = (vital: keyof Vitals): string => `${Math.round(own.vitals[vital])} ms`
  const farBetterIn = (vital: keyof Vitals) => (peer: Vitals) =>
    own.vitals[vital] >= limits[vital] &&
    isFarWorse(own.vitals, peer, vital) &&
    // Idle disks are unmeasured, and must not hide a slow one that has the only replica of a busy partition.
    (peer[vital] !== unmeasured || vital === 'disk')

  if (lastSyncMs >= hungMs)
    return { cause: 'disk', evidence: `it has waited ${Math.round(lastSyncMs / 1000)} s for its disk` }
  if (others.some(farBetterIn('cpu')))
    return cpuShare >= busyShare
      ? { cause: 'load', evidence: `its event loop is busy, and runs ${ms('cpu')} late` }
      : { cause: 'cpu', evidence: `its event loop gets too little CPU time, and runs ${ms('cpu')} late` }
  if (others.some(farBetterIn('disk')))
    return { cause: 'disk', evidence: `its disk takes ${ms('disk')} to sync` }

  // A round trip depends on both ends. It is this broker's fault only if no peer has a slow CPU or disk,
  // and each has a better link.
  const isPrompt = ({ cpu, disk }: Vitals): boolean => cpu < limits.cpu && disk < limits.disk
  if (others.length === 0 || ![own.vitals, ...others].every(isPrompt)) return null
  if (others.every(farBetterIn('roundTrip')))
    return {
      cause: 'link',
      evidence: `its network link is congested, and a round trip takes ${ms('roundTrip')}`,
    }
  if (others.every(farBetterIn('link')))
    return {
      cause: 'link',
      evidence: `its network link stalls or loses packets, which adds ${ms('link')} to a round trip`,
    }
  return null
}
