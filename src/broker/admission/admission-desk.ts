/**
 * Responds to a broker that asks for admission (admission.ts):
 *
 *     fenced       it belongs to this cluster as it was before a recovery
 *     redirected   only the controller decides; the response names it
 *     member       its disk is the registered one, or its id is new
 *     outdated     it has another disk or an older copy
 *
 * An outdated broker that is starting then asks for a new disk. It loses its vote as a controller, and the replicas that
 * machines/cluster/replaced-disks.ts names.
 * A decommissioned broker that returns with an empty disk is refused. That needs no controller, because the id of a
 * decommissioned broker is never used again.
 */
import { Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import { uuidOf } from '../../base/uuid.ts'
import type { World } from '../../io/world.ts'
import { checkNotRetired, isOutdated } from '../../machines/cluster/brokers.ts'
import { baseLevel } from '../../machines/cluster/features.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import { admissionOutcomes, peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { ClusterPeers } from '../cluster/cluster-peers.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import type { ClusterLog } from '../controller/cluster-log.ts'
import type { ClusterQuorum } from '../controller/cluster-quorum.ts'
import type { DataDirectory } from '../storage/data-directory.ts'

export type AdmissionRequest = ReturnType<typeof peerCalls.admit.decodeRequest>
export type AdmissionResponse = ReturnType<typeof peerCalls.admit.decodeResponse>
export type NewDisk = ReturnType<typeof peerCalls.replaceDisk.decodeResponse>
type ExchangeRequest = ReturnType<typeof peerCalls.exchangeDisk.decodeRequest>
export type ExchangedDisk = ReturnType<typeof peerCalls.exchangeDisk.decodeResponse>
type Disk = Pick<AdmissionRequest, 'diskId' | 'diskEpoch'>

export interface AdmissionDeskOptions {
  readonly world: Pick<World, 'random'>
  readonly dataDirectory: Pick<DataDirectory, 'identity'>
  readonly image: Readonly<ClusterState>
  readonly clusterLog: ClusterLog
  readonly quorum: Pick<ClusterQuorum, 'demote'>
  readonly peers: Pick<ClusterPeers, 'isAlive' | 'runOf' | 'addresses'>
  readonly calls: Pick<PeerCalls, 'serve'>
  readonly onEvent: (event: BrokerEvent) => void
}

export class AdmissionDesk {
  readonly #options: AdmissionDeskOptions

  constructor(options: AdmissionDeskOptions) {
    this.#options = options
    options.calls.serve(peerCalls.admit, (request, from) => this.#admit(request, from))
    options.calls.serve(peerCalls.replaceDisk, (disk, from) => this.#replace(disk, from))
    options.calls.serve(peerCalls.exchangeDisk, (request, from) => this.#exchange(request, from))
    options.calls.serve(peerCalls.completeRollback, (request, id) =>
      options.clusterLog.executor.execute<'completeRollback'>({ type: 'completeRollback', id, ...request }),
    )
  }

  /** @throws Refused */
  async #admit(request: AdmissionRequest, from: number): Promise<AdmissionResponse> {
    const { dataDirectory, image, clusterLog } = this.#options
    const { recoveries } = dataDirectory.identity
    if (request.hasCluster && request.recoveries < recoveries) return this.#response('fenced', request)
    if (request.recoveries > recoveries || dataDirectory.identity.clusterId === '')
      throw new Refused('NOT_CONTROLLER', 'that broker has not joined the cluster itself yet')
    if (!request.hasCluster) checkNotRetired(image, from)
    if (!clusterLog.executor.isReady) return this.#response('redirected', request)
    await clusterLog.replica.confirmLeadership()
    return this.#response(this.#needsNewDisk(request, from) ? 'outdated' : 'member', request)
  }

  /** Whether the broker needs a new disk id. An unregistered initial controller does, as it may have voted already. */
  #needsNewDisk(request: Disk, from: number): boolean {
    const { dataDirectory, image } = this.#options
    const known = image.brokers.get(from)
    if (known !== undefined) return isOutdated(known, request)
    return !image.retired.has(from) && dataDirectory.identity.voters.some(({ id }) => id === from)
  }

  /** @throws Refused */
  async #replace(disk: Disk, id: number): Promise<NewDisk> {
    const { world, clusterLog, quorum } = this.#options
    await this.#checkReplacement(disk, id, null)
    const diskId = uuidOf(world.random.bytes(16))
    const reply = await quorum.demote(id, () =>
      clusterLog.executor.execute<'replaceDisk'>({ type: 'replaceDisk', id, freshDiskId: diskId }),
    )
    this.#report(id, 'an empty disk', reply)
    return { diskId, ...reply }
  }

  /** @throws Refused */
  async #exchange({ runId, ...disk }: ExchangeRequest, id: number): Promise<ExchangedDisk> {
    const { world, clusterLog, quorum } = this.#options
    await this.#checkReplacement(disk, id, runId)
    const freshDiskId = uuidOf(world.random.bytes(16))
    const reply = await quorum.demote(id, () =>
      clusterLog.executor.execute<'exchangeDisk'>({ type: 'exchangeDisk', id, freshDiskId, ...disk }),
    )
    this.#report(id, reply.diskId === disk.diskId ? 'its former disk' : 'an older copy of its data', reply)
    return reply
  }

  /** Checks that `disk` may take the place of the registered one. @throws Refused */
  async #checkReplacement(disk: Disk, id: number, runId: string | null): Promise<void> {
    const { clusterLog, image, peers } = this.#options
    await clusterLog.replica.confirmLeadership()
    if (image.finalizedLevel < baseLevel)
      throw new Refused('NOT_CONTROLLER', `the cluster has yet to be raised to feature level ${baseLevel}`)
    if (!clusterLog.executor.isReady || !this.#needsNewDisk(disk, id))
      throw new Refused('NOT_CONTROLLER', 'its registration has changed meanwhile')
    if (peers.isAlive(id) && peers.runOf(id) !== runId) {
      throw new Refused(
        'DUPLICATE_BROKER_REGISTRATION',
        `a broker with id ${id} is running: stop that one, or give this one a different id`,
      )
    }
  }

  #report(id: number, disk: string, { lostReplicas }: Pick<NewDisk, 'lostReplicas'>): void {
    this.#options.onEvent({
      level: 'warn',
      event: 'broker.disk.replaced',
      message: `broker ${id} has returned with ${disk}; the replicas that it lacks (${lostReplicas.length}) do not vote until they are restored`,
      peer: id,
    })
  }

  #response(outcome: (typeof admissionOutcomes)[number], { diskId, diskEpoch }: Disk): AdmissionResponse {
    const { dataDirectory, clusterLog, peers } = this.#options
    const { clusterId, recoveries, recoveryId, voters } = dataDirectory.identity
    const brokers = peers.addresses()
    return {
      outcome: admissionOutcomes.indexOf(outcome),
      leaderId: clusterLog.replica.leaderId,
      clusterId,
      recoveries,
      recoveryId,
      diskId,
      diskEpoch,
      voters: voters.map((voter) => brokers.find(({ id }) => id === voter.id) ?? voter),
      brokers,
      lostReplicas: [],
    }
  }
}
