import type { GrowthPriority, StateKind } from '../config/heap-shares.ts'

/** Estimates the heap that the state of a machine takes, so that the leader can bound it (executor/state-limits.ts). */
export interface Footprint<State, Command, Change> {
  /** Returns the bytes that one kind of state takes. It walks the whole state, so it is called rarely. */
  measure(state: Readonly<State>, kind: StateKind): number
  /** Returns the bytes that count against a limit of `bytesMax`, if some do not. Default: `measure`. */
  measureCharged?(state: Readonly<State>, kind: StateKind, bytesMax: number): number
  /** Estimates what a decision would add to the state, before it is applied; null for most decisions. */
  growth(
    state: Readonly<State>,
    command: Command,
    changes: readonly Change[],
    bytesMaxOf: (kind: StateKind) => number,
  ): Growth | null
}

export const crowdedRatio = 3 / 4

export interface Growth {
  readonly kind: StateKind
  /** The added bytes; 0 or negative when the decision replaces something that is at least as large. */
  readonly bytes: number
  /** Default: 'ordinary'. */
  readonly priority?: GrowthPriority
  /** The bytes of the measured state that do not count against this growth. */
  readonly exemptBytes?: number
  /** True when the growth follows from state that was already admitted. It is then counted, but never refused. */
  readonly isRequired?: boolean
  /** Says which limit of its own the growing group would exceed. The growth is then refused, however much is free. */
  readonly refusal?: string
  /**
   * Has the state measured again before it is next found at its limit. It then does not exceed the limit, and what is
   * removed makes room at once. This suits state that changes rarely.
   */
  readonly isStrict?: boolean
  /** Returns the growth that applies once `crowdedRatio` of the share may be in use. It may walk the whole state. */
  readonly whenCrowded?: () => Growth
}
