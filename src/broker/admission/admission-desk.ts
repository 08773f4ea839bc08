/**
 * Responds to a broker that asks for admission (admission.ts):
 *
 *     fenced       it belongs to this cluster as it was before a recovery
 *     redirected   only the controller decides; the response names it
 *     member       its disk is the registered one, or its id is new
 *     outdated     it has another disk or an older copy, and has not asked to replace the registered one
 *     replaced     it has a new disk id, is no controller for now, and has lost the replicas that are listed
 */
import { Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import { uuidOf } from '../../base/uuid.ts'
import type { World } from '../../io/world.ts'
import { isOutdated } from '../../machines/cluster/brokers.ts'
import { isEnabled } from '../../machines/cluster/features.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import { admissionOutcomes, peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { ClusterPeers } from '../cluster/cluster-peers.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import type { ClusterLog } from '../controller/cluster-log.ts'
import type { ClusterQuorum } from '../controller/cluster-quorum.ts'
import type { DataFolder } from '../storage/data-folder.ts'

export type AdmissionRequest = ReturnType<typeof peerCalls.admit.decodeRequest>
export type AdmissionResponse = ReturnType<typeof peerCalls.admit.decodeResponse>

export interface AdmissionDeskOptions {
  readonly world: Pick<World, 'random'>
  readonly folder: Pick<DataFolder, 'identity'>
  readonly image: Readonly<ClusterState>
  readonly clusterLog: ClusterLog
  readonly quorum: Pick<ClusterQuorum, 'demote'>
  readonly peers: Pick<ClusterPeers, 'isAlive' | 'addresses'>
  readonly calls: Pick<PeerCalls, 'serve'>
  readonly onEvent: (event: BrokerEvent) => void
}

export class AdmissionDesk {
  readonly #options: AdmissionDeskOptions

  constructor(options: AdmissionDeskOptions) {
    this.#options = options
    options.calls.serve(peerCalls.admit, (request, from) => this.#admit(request, from))
  }

  /** @throws Refused */
  async #admit(request: AdmissionRequest, from: number): Promise<AdmissionResponse> {
    const { folder, image, clusterLog } = this.#options
    const { recoveries } = folder.identity
    if (request.hasCluster && request.recoveries < recoveries) return this.#response('fenced', request)
    if (request.recoveries > recoveries || folder.identity.clusterId === '')
      throw new Refused('NOT_CONTROLLER', 'it is not a member of this cluster')
    if (!clusterLog.executor.isReady) return this.#response('redirected', request)
    await clusterLog.replica.confirmLeadership()
    if (!this.#needsNewDisk(request, from)) return this.#response('member', request)
    if (!request.mayReplace) return this.#response('outdated', request)
    if (!isEnabled(image, 'diskReplacement')) {
      throw new Refused(
        'UNSUPPORTED_VERSION',
        'below feature level 3, a broker that lost its data needs a new id: start it with one, and decommission ' +
          `broker ${from}`,
      )
    }
    return await this.#replace(from)
  }

  /** A first controller may have voted before it registered. */
  #needsNewDisk(request: AdmissionRequest, from: number): boolean {
    const { folder, image } = this.#options
    const known = image.brokers.get(from)
    if (known !== undefined) return isOutdated(known, request)
    return !image.retired.has(from) && folder.identity.voters.some(({ id }) => id === from)
  }

  async #replace(id: number): Promise<AdmissionResponse> {
    const { world, clusterLog, quorum, peers, onEvent } = this.#options
    if (peers.isAlive(id)) {
      throw new Refused(
        'DUPLICATE_BROKER_REGISTRATION',
        `a broker with id ${id} is running: stop that one, or give this one a different id`,
      )
    }
    await quorum.demote(id)
    const diskId = uuidOf(world.random.bytes(16))
    const { diskEpoch, lostReplicas } = await clusterLog.executor.execute<'replaceDisk'>({
      type: 'replaceDisk',
      id,
      freshDiskId: diskId,
    })
    onEvent({
      level: 'warn',
      event: 'broker.disk.replaced',
      message: `broker ${id} has returned with an empty disk or an older copy of its data; its ${lostReplicas.length} replicas do not vote until they are restored`,
      peer: id,
    })
    return { ...this.#response('replaced', { diskId, diskEpoch }), lostReplicas }
  }

  #response(
    outcome: (typeof admissionOutcomes)[number],
    { diskId, diskEpoch }: Pick<AdmissionRequest, 'diskId' | 'diskEpoch'>,
  ): AdmissionResponse {
    const { folder, clusterLog, peers } = this.#options
    const { clusterId, recoveries, recoveryId, voters } = folder.identity
    const brokers = peers.addresses()
    return {
      outcome: admissionOutcomes.indexOf(outcome),
      leaderId: clusterLog.replica.leaderId,
      ...{ clusterId, recoveries, recoveryId, diskId, diskEpoch },
      voters: voters.map((voter) => brokers.find(({ id }) => id === voter.id) ?? voter),
      brokers,
      lostReplicas: [],
    }
  }
}
