/**
 * Decides whether a controller that has never joined a cluster may take part in elections of the cluster's quorum.
 * Two of three empty disks are a majority, and only the third controller can tell them that the cluster exists
 * already. So such a controller votes only once every other one has responded:
 *
 *     accepts it, and has a cluster     it votes: it is joining, not founding
 *     accepts it, and has none either   no objection
 *     knows it with a different disk    it does not vote, even after a restart, until that controller accepts it
 *     is silent, or cannot be reached   it waits, and says for whom
 *
 * The other controllers may all have been replaced. Their successors keep dialing every registered broker, and a
 * refusal by one of them is an objection too. It lasts until a restart, because they cannot be asked to withdraw it.
 *
 * Only `lograft.cluster.id` also covers the loss of all disks, because it rules founding out (expected-cluster.ts).
 */
import { Faulted } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import { formatHostPort } from '../../config/listeners.ts'
import { EventLimiter } from '../../io/event-limiter.ts'
import type { Clock } from '../../io/world.ts'
import type { DialOutcome } from '../../peers/dial-outcome.ts'
import type { DataDirectory } from '../storage/data-directory.ts'

export interface FoundingOptions {
  readonly clock: Pick<Clock, 'monotonic'>
  readonly dataDirectory: Pick<DataDirectory, 'identity' | 'path' | 'rememberRefusal'>
  /** Whether `lograft.cluster.id` is set. */
  readonly expectsCluster: boolean
  readonly onEvent: (event: BrokerEvent) => void
}

/** Brokers that are started together get this long to open their ports before a wait for them is reported. */
const quietMs = 3000
const reportEveryMs = 30_000

export class Founding {
  readonly #options: FoundingOptions
  readonly #quietEndMs: number
  readonly #waits: EventLimiter<BrokerEvent>
  /** The last connection outcome for each other controller, or null. Empty unless this one may found a cluster. */
  readonly #outcomes = new Map<number, DialOutcome | null>()
  #isRefusedByCaller = false

  constructor(options: FoundingOptions) {
    const { clock, dataDirectory, onEvent } = options
    const { nodeId, clusterId, voters } = dataDirectory.identity
    this.#options = options
    this.#quietEndMs = clock.monotonic() + quietMs
    this.#waits = new EventLimiter({ clock, onEvent, countMax: 1, intervalMs: reportEveryMs })
    if (clusterId !== '' || !voters.some(({ id }) => id === nodeId)) return
    for (const { id, hasRefused } of voters.filter((voter) => voter.id !== nodeId)) {
      this.#outcomes.set(id, hasRefused ? 'diskRefused' : null)
      if (hasRefused) this.#reportRefusal(id)
    }
  }

  get mayVote(): boolean {
    if (this.#options.dataDirectory.identity.clusterId !== '') return true
    const outcomes = [...this.#outcomes.values()]
    if (this.#isRefusedByCaller || outcomes.includes('diskRefused')) return false
    return outcomes.includes('acceptedByMember') || outcomes.every((outcome) => outcome === 'accepted')
  }

  /** Records the outcome of an attempt to connect to another controller. */
  dialed(peer: number, outcome: DialOutcome): void {
    this.#record(peer, outcome)
    this.#reportWait()
  }

  #record(peer: number, outcome: DialOutcome): void {
    const before = this.#outcomes.get(peer)
    if (before === undefined || before === outcome) return
    const isAccepted = outcome === 'accepted' || outcome === 'acceptedByMember'
    if (before === 'diskRefused' && !isAccepted) return
    this.#outcomes.set(peer, outcome)
    if (before === 'diskRefused' || outcome === 'diskRefused') void this.#storeRefusal(peer, !isAccepted)
    if (this.#options.dataDirectory.identity.clusterId !== '') return
    if (outcome === 'diskRefused') this.#reportRefusal(peer)
  }

  /** Records that a member of a cluster, which is not in `--voters`, has dialed this broker and refused its disk. */
  refusedByCaller(peer: number): void {
    const { dataDirectory, onEvent } = this.#options
    if (this.#isRefusedByCaller || this.#outcomes.size === 0 || dataDirectory.identity.clusterId !== '')
      return
    this.#isRefusedByCaller = true
    onEvent({
      level: 'warn',
      event: 'cluster.founding.refused',
      message:
        `broker ${peer} knows this broker with a different disk, so the cluster exists and ${dataDirectory.path} has lost ` +
        'its content. This broker will not create a new cluster. If it does not rejoin by itself, start it with --join and ' +
        'the peer port of a running broker. To create a new cluster, stop all brokers of the old one and restart this one',
      peer,
    })
  }

  async #storeRefusal(peer: number, isRefused: boolean): Promise<void> {
    const { dataDirectory, onEvent } = this.#options
    try {
      await dataDirectory.rememberRefusal(peer, isRefused)
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
      onEvent({
        level: 'error',
        event: 'identity.unwritten',
        message: `the response of broker ${peer} could not be saved, so a restart forgets it; check the disk: ${error.message}`,
        peer,
      })
    }
  }

  #reportRefusal(peer: number): void {
    const { dataDirectory, onEvent } = this.#options
    onEvent({
      level: 'warn',
      event: 'cluster.founding.refused',
      message:
        `controller ${peer} knows this broker with a different disk, so the cluster exists and ${dataDirectory.path} has lost ` +
        'its content. This broker will not create a new cluster. It rejoins when a majority of the controllers with their data ' +
        'have admitted it; without such a majority, see docs/recovery.md',
      peer,
    })
  }

  #reportWait(): void {
    const { clock, dataDirectory, expectsCluster } = this.#options
    const isRefused = this.#isRefusedByCaller || [...this.#outcomes.values()].includes('diskRefused')
    if (this.mayVote || isRefused || expectsCluster || clock.monotonic() < this.#quietEndMs) return
    const awaited = dataDirectory.identity.voters.filter(
      ({ id }) => this.#outcomes.has(id) && this.#outcomes.get(id) !== 'accepted',
    )
    const names = awaited.map((voter) => `controller ${voter.id} at ${formatHostPort(voter)}`).join(' and ')
    this.#waits.reportLimited(names, {
      level: 'warn',
      event: 'cluster.founding.waits',
      message:
        `this broker waits for ${names}. Its data directory ${dataDirectory.path} holds no cluster, and a new one is ` +
        'created only when every controller has responded with an empty disk: start them all. If the cluster exists, ' +
        "check this broker's volume",
      peers: awaited.map(({ id }) => id),
    })
  }
}
