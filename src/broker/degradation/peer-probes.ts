/** Asks other brokers for their vitals, and times the round trips. */
import { Refused } from '../../base/errors.ts'
import type { Clock } from '../../io/world.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import { peersMin } from './degradation.ts'
import { SampleWindow, unmeasured } from './vitals.ts'

export type VitalsReport = ReturnType<typeof peerCalls.vitals.decodeResponse>

interface Link {
  readonly roundTrips: SampleWindow
  isProbing: boolean
}

const reportExpiryMs = 5000
/** A probe outlasts the queue of a congested link, because the reports that cross it show whose fault it is. */
const probeTimeoutMs = 10_000

export class PeerProbes {
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #calls: Pick<PeerCalls, 'call'>
  readonly #links = new Map<number, Link>()
  readonly #reports = new Map<number, { readonly report: VitalsReport; readonly atMs: number }>()

  constructor(clock: Pick<Clock, 'monotonic'>, calls: Pick<PeerCalls, 'call'>) {
    this.#clock = clock
    this.#calls = calls
  }

  /** See `Vitals.link`. One good link shows that the trouble with the others is not this broker's. */
  get linkMs(): number {
    if (this.#links.size < peersMin) return unmeasured
    return Math.min(...Array.from(this.#links.values(), ({ roundTrips }) => roundTrips.meanSpike))
  }

  /** Returns a peer's last report, unless it has expired. */
  reportOf(id: number): VitalsReport | undefined {
    const known = this.#reports.get(id)
    return known !== undefined && this.#clock.monotonic() - known.atMs < reportExpiryMs
      ? known.report
      : undefined
  }

  /** Takes one sample of the links to these peers, and forgets all other links. */
  probe(ids: readonly number[]): void {
    for (const id of this.#links.keys()) if (!ids.includes(id)) this.#links.delete(id)
    for (const id of ids) {
      const link = this.#links.get(id) ?? { roundTrips: new SampleWindow(), isProbing: false }
      this.#links.set(id, link)
      if (!link.isProbing) void this.#time(id, link)
    }
  }

  /** Fetches a peer's report. One that does not respond is left without a report. */
  async ask(id: number, timeoutMs = peerCalls.vitals.timeoutMs): Promise<void> {
    try {
      const report = await this.#calls.call(id, peerCalls.vitals, {}, timeoutMs)
      this.#reports.set(id, { report, atMs: this.#clock.monotonic() })
    } catch (error) {
      if (!(error instanceof Refused)) throw error
    }
  }

  async #time(id: number, link: Link): Promise<void> {
    const sentMs = this.#clock.monotonic()
    link.isProbing = true
    await this.ask(id, probeTimeoutMs)
    link.isProbing = false
    link.roundTrips.add(this.#clock.monotonic() - sentMs)
  }
}
