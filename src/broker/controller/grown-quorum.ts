/**
 * A data folder that began as the only controller records that it has become one of several. Its copy of the cluster's
 * log must no longer be salvaged as the only one, and its broker may now be started with `--join` or all `--voters`.
 */
import { Faulted } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { ClusterPeers } from '../cluster/cluster-peers.ts'
import type { DataFolder } from '../storage/data-folder.ts'
import { type ClusterLog, isOnlyController } from './cluster-log.ts'

export interface GrownQuorumOptions {
  readonly folder: DataFolder
  readonly clusterLog: Pick<ClusterLog, 'replica'>
  readonly peers: Pick<ClusterPeers, 'addresses'>
  readonly onEvent: (event: BrokerEvent) => void
}

export class GrownQuorum {
  readonly #options: GrownQuorumOptions
  #isRecorded = false

  constructor(options: GrownQuorumOptions) {
    this.#options = options
  }

  /** To be called after a promotion, and at each start, in case a crash came in between. */
  async maybeRecord(): Promise<void> {
    const { folder, clusterLog, peers, onEvent } = this.#options
    const { voters, areVotersFinal } = clusterLog.replica
    if (this.#isRecorded || voters.length < 2 || !areVotersFinal || !isOnlyController(folder)) return
    this.#isRecorded = true
    try {
      await folder.storeIdentity({
        seeds: peers.addresses().map(({ id, host, port }) => ({ id, host, port })),
      })
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
      onEvent({
        level: 'error',
        event: 'identity.unwritten',
        message: `the added controllers could not be saved; check the disk, and restart this broker with its present flags: ${error.message}`,
      })
    }
  }
}
