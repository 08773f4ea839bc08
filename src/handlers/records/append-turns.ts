/**
 * Lets writers that compete for the end of a partition take turns. Without turns, the writer nearest to the leader wins
 * every race, and cannot even tell that others are starving.
 *
 * A writer that loses a race reserves the next append for a short time, unless the holder has waited longer. Turns only
 * refuse or delay appends, so safety does not depend on them, and they need not survive a change of leader.
 */
import type { TurnRequest } from '../../protocol/apis/conditional-produce.ts'

/** Bounds how long a writer that has died delays the others. */
const turnMsMax = 3_000

/** Times are monotonic milliseconds. */
export interface Turn {
  readonly writerId: number
  readonly waitingSince: number
  readonly until: number
}

/** Decides whether a writer must yield, and who has the turn afterwards. */
export function takeTurn(
  turn: Turn | null,
  { writerId, waitedMs, turnMs }: TurnRequest,
  isAtEnd: boolean,
  now: number,
): { readonly mustYield: boolean; readonly turn: Turn | null } {
  const held = turn !== null && now < turn.until ? turn : null
  // A turn is good for one attempt, so that a writer that keeps losing does not block the others.
  if (held?.writerId === writerId) return { mustYield: false, turn: null }
  const waitingSince = now - waitedMs
  if (held !== null && held.waitingSince <= waitingSince) return { mustYield: true, turn: held }
  const claimed = { writerId, waitingSince, until: now + Math.min(turnMs, turnMsMax) }
  return { mustYield: false, turn: isAtEnd ? null : claimed }
}
