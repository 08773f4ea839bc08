/**
 * Keeps each kind of a machine's state within its share of the heap. Measuring the state is expensive, so the leader
 * adds up what its decisions add, and measures again only when that sum reaches the limit. A kind may therefore exceed
 * its limit by `slack`. What replaces or removes state is always admitted, and what is in use may grow into a
 * reserve beyond the share (`shareCeilings`).
 */
import { Refused } from '../base/errors.ts'
import { type StateKind, shareCeilings } from '../config/heap-shares.ts'
import { crowdedRatio, type Growth } from '../machines/footprint.ts'

interface Usage {
  readonly measuredBytes: number
  readonly measuredMs: number
  addedBytes: number
  isStale: boolean
}

const slack = 1 / 16
/** At the limit, the state is measured again after a pause that grows with it: a second for each 16 MB. */
const bytesPerPauseMs = 16_000

export class StateLimits {
  readonly bytesMaxOf: (kind: StateKind) => number
  readonly #usages = new Map<StateKind, Usage>()

  constructor(bytesMaxOf: (kind: StateKind) => number) {
    this.bytesMaxOf = bytesMaxOf
  }

  /** Forgets all measurements. Called when the member starts to lead, because other leaders have changed the state. */
  reset(): void {
    this.#usages.clear()
  }

  /** Counts the growth and returns null, or returns the refusal if it would exceed the limit. */
  admit(growth: Growth, nowMs: number, measure: (shareBytes: number) => number): Refused | null {
    const { kind, bytes, isRequired, priority = 'ordinary', exemptBytes = 0 } = growth
    if (growth.refusal !== undefined) return new Refused('POLICY_VIOLATION', growth.refusal)
    let usage = this.#usages.get(kind)
    if (bytes > 0 && isRequired !== true) {
      const share = this.bytesMaxOf(kind)
      const bytesMax = share * shareCeilings[priority] + exemptBytes
      if (usage === undefined || isOutdated(usage, bytes, bytesMax, nowMs)) {
        usage = { measuredBytes: measure(share), measuredMs: nowMs, addedBytes: 0, isStale: false }
        this.#usages.set(kind, usage)
      }
      const isCrowded = usage.measuredBytes + usage.addedBytes + bytes > share * crowdedRatio
      if (isCrowded && growth.whenCrowded !== undefined)
        return this.admit(growth.whenCrowded(), nowMs, measure)
      if (usage.measuredBytes + bytes > bytesMax) return limitReached(kind, share)
    }
    if (usage === undefined) return null
    usage.addedBytes += Math.max(bytes, 0)
    usage.isStale ||= growth.isStrict === true
    return null
  }
}

function isOutdated(usage: Usage, bytes: number, bytesMax: number, nowMs: number): boolean {
  const { measuredBytes, measuredMs, addedBytes, isStale } = usage
  if (measuredBytes + addedBytes + bytes <= bytesMax) return false
  return isStale || addedBytes > bytesMax * slack || nowMs - measuredMs >= measuredBytes / bytesPerPauseMs
}

function limitReached(kind: StateKind, bytesMax: number): Refused {
  return new Refused(
    'POLICY_VIOLATION',
    `${kind} would take more than ${Math.floor(bytesMax)} bytes, their share of this broker's heap: remove unused ` +
      'ones, or give all brokers a larger heap (NODE_OPTIONS=--max-old-space-size=MB)',
  )
}
