/**
 * Asks for a place among the controllers, which is vacant after a disk was replaced, the cluster was recovered, or an
 * operator has added controllers.
 */
import { Refused } from '../../base/errors.ts'
import { Pauses } from '../../io/waiting.ts'
import type { Clock } from '../../io/world.ts'
import { UnsupportedCall } from '../../peers/unsupported-call.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import type { ClusterLog } from '../controller/cluster-log.ts'

export interface PromotionOptions {
  readonly nodeId: number
  readonly clock: Clock
  readonly clusterLog: Pick<ClusterLog, 'replica'>
  readonly calls: Pick<PeerCalls, 'call'>
}

const retryMs = 200

export class Promotion {
  readonly #options: PromotionOptions
  readonly #pauses: Pauses
  #isClosed = false
  #isSettled = false
  #isRunning = false
  /** The last response may be from before the place became vacant. */
  #isDue = false

  constructor(options: PromotionOptions) {
    this.#options = options
    this.#pauses = new Pauses(options.clock)
  }

  /** This broker is a controller, or has learned that none is missing. */
  get isSettled(): boolean {
    return this.#isSettled
  }

  /** To be called when the broker is registered, so that its log has caught up. */
  async run(): Promise<void> {
    this.#isDue = true
    if (this.#isRunning) return
    this.#isRunning = true
    while (this.#isDue) {
      this.#isDue = false
      while (!this.#isClosed && !(await this.#request())) await this.#pauses.wait(retryMs)
    }
    this.#isRunning = false
    this.#isSettled = true
  }

  close(): void {
    this.#isClosed = true
    this.#pauses.close()
  }

  /** Resolves with whether there is nothing more to ask for. */
  async #request(): Promise<boolean> {
    const { nodeId, clusterLog, calls } = this.#options
    const { voters, areVotersFinal, leaderId } = clusterLog.replica
    if (voters.includes(nodeId) && areVotersFinal) return true
    if (leaderId < 0) return false
    try {
      await calls.call(leaderId, peerCalls.promote, {})
      return true
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      return error instanceof UnsupportedCall
    }
  }
}
