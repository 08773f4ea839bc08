/**
 * The one state that says how this broker's disk is. The deadline (broker/health/hung-disk.ts), the leaders
 * (hand-over.ts) and the samples (broker/degradation) only report what they observe.
 *
 *     state        it begins when                                 its leaders          it gets partitions
 *     well         the disk has been well for a probation         stay                 yes
 *     suspect      the disk of another broker has done better     stay                 only on request
 *     degraded     the controller has demoted the broker for it   transfer             only on request
 *     hung         a call has missed the deadline                 resign, or hold      if no other can lead
 *     lagging      a hang ends, during which others have worked   stay, but it forwards no change until its metadata is current
 *     fenced       the other brokers have continued without it    as for hung, and it refuses clients
 *     catchingUp   the disk of a fenced broker responds           stay, but it refuses clients until its metadata is current
 */

export interface DiskHang {
  readonly sinceMs: number
  /** The brokers that have shown since the hang began that their own disks work. Only these may take over. */
  readonly workingPeers: ReadonlySet<number>
}

export type DiskCondition =
  | { readonly kind: 'well' | 'degraded' | 'lagging' | 'catchingUp' }
  | { readonly kind: 'suspect'; readonly forMs: number }
  /** `next` follows the hang. It is 'well' while all disks may hang together, which is no reason to avoid this one later. */
  | { readonly kind: 'hung'; readonly hang: DiskHang; readonly next: 'well' | 'suspect' | 'lagging' }
  | { readonly kind: 'fenced'; readonly hang: DiskHang }

export type DiskObservation =
  /** A leader has found a voter that syncs far faster. */
  | { readonly type: 'outpaced' }
  /** `wellMs` is for how long the broker's vitals have been normal. */
  | {
      readonly type: 'sampled'
      readonly elapsedMs: number
      readonly wellMs: number
      readonly isDemoted: boolean
    }
  | { readonly type: 'missedDeadline'; readonly nowMs: number }
  | { readonly type: 'peerChecked'; readonly broker: number; readonly isWorking: boolean }
  | { readonly type: 'leftBehind' | 'responded' | 'caughtUp' }

/** For how long a broker must be well before it is trusted again. */
export const probationMsMin = 60_000

const well: DiskCondition = { kind: 'well' }
const newlySuspect: DiskCondition = { kind: 'suspect', forMs: 0 }

export function nextDiskCondition(state: DiskCondition, seen: DiskObservation): DiskCondition {
  if (state.kind === 'hung' || state.kind === 'fenced') return duringHang(state, seen)
  if (seen.type === 'missedDeadline') {
    const hang = { sinceMs: seen.nowMs, workingPeers: new Set<number>() }
    if (state.kind === 'catchingUp') return { kind: 'fenced', hang }
    return { kind: 'hung', hang, next: state.kind === 'degraded' ? 'suspect' : state.kind }
  }
  if (state.kind === 'catchingUp' || state.kind === 'lagging')
    return seen.type === 'caughtUp' ? newlySuspect : state
  if (seen.type === 'outpaced') return state.kind === 'degraded' ? state : newlySuspect
  if (seen.type !== 'sampled') return state
  if (seen.isDemoted) return { kind: 'degraded' }
  // A demotion has a probation of its own.
  const forMs = state.kind === 'suspect' ? state.forMs + seen.elapsedMs : probationMsMin
  const isTrusted = state.kind === 'well' || Math.min(forMs, seen.wellMs) >= probationMsMin
  return isTrusted ? well : { kind: 'suspect', forMs }
}

function duringHang(state: Extract<DiskCondition, { hang: DiskHang }>, seen: DiskObservation): DiskCondition {
  if (seen.type === 'leftBehind') return { kind: 'fenced', hang: state.hang }
  if (seen.type === 'responded') {
    if (state.kind === 'fenced') return { kind: 'catchingUp' }
    return state.next === 'suspect' ? newlySuspect : { kind: state.next }
  }
  if (seen.type !== 'peerChecked') return state
  const workingPeers = new Set(state.hang.workingPeers)
  if (seen.isWorking) workingPeers.add(seen.broker)
  else workingPeers.delete(seen.broker)
  const hang = { ...state.hang, workingPeers }
  return state.kind === 'hung' && seen.isWorking ? { ...state, hang, next: 'lagging' } : { ...state, hang }
}

export class DiskHealth {
  #state = well

  observe(seen: DiskObservation): void {
    this.#state = nextDiskCondition(this.#state, seen)
  }

  /** null unless the disk hangs. */
  get hang(): DiskHang | null {
    return 'hang' in this.#state ? this.#state.hang : null
  }

  /** Whether the disk has done far worse than another broker's, and has not been well for a probation since. */
  get isSlow(): boolean {
    return this.#afterHang !== 'well'
  }

  /** Whether other brokers may have changed the metadata during a hang, and this one has not caught up since. */
  get mayLackMetadata(): boolean {
    return this.#afterHang === 'lagging' || this.isFenced
  }

  get #afterHang(): DiskCondition['kind'] {
    return this.#state.kind === 'hung' ? this.#state.next : this.#state.kind
  }

  get isFenced(): boolean {
    return this.#state.kind === 'fenced' || this.#state.kind === 'catchingUp'
  }
}
