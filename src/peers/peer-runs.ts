/**
 * Tells a restart of a peer from a second process under its id, such as a cloned machine (KIP-631). The *incumbent* is
 * the run that this broker has reached on its own control connection. Any other run of that peer is refused:
 *
 *     contested   the incumbent may be dead behind a half-open connection, which its next ping will close
 *     duplicate   the incumbent has answered a ping that was sent after the other run appeared, so both are alive
 *
 * A duplicate stays one when the incumbent stops, or a copy would take its place during a rolling restart.
 */
import { BoundedMap } from '../base/maps.ts'

export interface Incumbent {
  readonly runId: string
  /** When the last ping that it has answered was sent. */
  readonly aliveAtMs: number
}

export type RunStanding = 'accepted' | 'contested' | 'duplicate'

/** Bounds the runs that are remembered for one peer. The one that has been silent longest is forgotten first. */
const rivalsMax = 16

export class PeerRuns {
  /** The runs that have met an incumbent, each with the time of its first attempt until it is a proven duplicate. */
  readonly #rivals = new BoundedMap<string, number | 'duplicate'>(rivalsMax)

  judge(runId: string, incumbent: Incumbent | null, nowMs: number): RunStanding {
    if (runId === incumbent?.runId) {
      this.#rivals.delete(runId)
      return 'accepted'
    }
    const since = this.#rivals.get(runId) ?? nowMs
    if (since === 'duplicate') return 'duplicate'
    if (incumbent === null) return 'accepted'
    const areBothAlive = incumbent.aliveAtMs > since
    this.#rivals.set(runId, areBothAlive ? 'duplicate' : since)
    return areBothAlive ? 'duplicate' : 'contested'
  }
}
