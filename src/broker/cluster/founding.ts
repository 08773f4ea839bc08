/**
 * Decides whether a controller that has never joined a cluster may take part in elections of the cluster's quorum.
 * Two of three empty disks are a majority, and only the third controller can tell them that the cluster exists
 * already. So such a controller first asks every other one:
 *
 *     accepts it, and has a cluster     it votes: it is joining, not founding
 *     accepts it                        no objection
 *     knows it with a different disk    it does not vote, even after a restart, until that controller accepts it
 *     is connected, but silent          it waits for the response
 *     cannot be reached                 no objection after a grace period
 *
 * The other controllers may all have been replaced. Their successors keep dialing every registered broker, and a
 * refusal by one of them is an objection too. It lasts until a restart, because they cannot be asked to withdraw it.
 *
 * All of this is the best that can be done without `lograft.cluster.id`, which rules founding out (expected-cluster.ts).
 */
import { Faulted } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { Clock } from '../../io/world.ts'
import type { DialOutcome } from '../../peers/dial-outcome.ts'
import type { DataDirectory } from '../storage/data-directory.ts'

export interface FoundingOptions {
  readonly clock: Pick<Clock, 'monotonic'>
  readonly dataDirectory: Pick<DataDirectory, 'identity' | 'path' | 'rememberRefusal'>
  readonly electionTimeoutMs: number
  readonly onEvent: (event: BrokerEvent) => void
}

/** The grace period, in election timeouts. It lets brokers that are started together open their ports. */
const graceTimeouts = 4

export class Founding {
  readonly #options: FoundingOptions
  readonly #graceEndMs: number
  /** The last connection outcome for each other controller, or null. Empty unless this one may found a cluster. */
  readonly #outcomes = new Map<number, DialOutcome | null>()
  #isRefusedByCaller = false

  constructor(options: FoundingOptions) {
    const { clock, dataDirectory, electionTimeoutMs } = options
    const { nodeId, clusterId, voters } = dataDirectory.identity
    this.#options = options
    this.#graceEndMs = clock.monotonic() + graceTimeouts * electionTimeoutMs
    if (clusterId !== '' || !voters.some(({ id }) => id === nodeId)) return
    for (const { id, hasRefused } of voters.filter((voter) => voter.id !== nodeId)) {
      this.#outcomes.set(id, hasRefused ? 'diskRefused' : null)
      if (hasRefused) this.#reportRefusal(id)
    }
  }

  get mayVote(): boolean {
    const { clock, dataDirectory } = this.#options
    if (dataDirectory.identity.clusterId !== '') return true
    const outcomes = [...this.#outcomes.values()]
    if (this.#isRefusedByCaller || outcomes.includes('diskRefused')) return false
    if (outcomes.includes('acceptedByMember')) return true
    const isGraceOver = clock.monotonic() >= this.#graceEndMs
    return outcomes.every((outcome) => outcome === 'accepted' || (outcome === 'unreachable' && isGraceOver))
  }

  /** Records the outcome of an attempt to connect to another controller. */
  dialed(peer: number, outcome: DialOutcome): void {
    const before = this.#outcomes.get(peer)
    if (before === undefined || before === outcome) return
    const isAccepted = outcome === 'accepted' || outcome === 'acceptedByMember'
    if (before === 'diskRefused' && !isAccepted) return
    this.#outcomes.set(peer, outcome)
    if (before === 'diskRefused' || outcome === 'diskRefused') void this.#storeRefusal(peer, !isAccepted)
    if (this.#options.dataDirectory.identity.clusterId !== '') return
    if (outcome === 'diskRefused') this.#reportRefusal(peer)
    if (outcome === 'silent') this.#reportSilence(peer)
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

  #reportSilence(peer: number): void {
    this.#options.onEvent({
      level: 'warn',
      event: 'cluster.founding.waits',
      message:
        `controller ${peer} accepts connections but does not respond. It may hold an existing cluster, so this ` +
        'broker will not create a new one without it: resume that controller, or stop it',
      peer,
    })
  }
}
