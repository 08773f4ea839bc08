/** Both ends of the call with which a replica asks another broker for the batches that are damaged in its log. */
import { Faulted, Refused } from '../../base/errors.ts'
import type { Settings } from '../../config/settings.ts'
import { Semaphore } from '../../io/waiting.ts'
import type { Disk } from '../../io/world.ts'
import { readKeptPatch } from '../../log/damage/kept-patch.ts'
import { noPatch, withoutOutcomes } from '../../log/damage/patch.ts'
import { readPatch } from '../../log/damage/patch-reader.ts'
import type { Patch, PatchRequest } from '../../log/log.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import { patchPeerStates, peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { Replica } from '../../replica/replica.ts'
import type { PartitionId, PeerCalls } from '../cluster/peer-calls.ts'
import { sharedTopicSettings } from '../partitions/component-settings.ts'
import { parseDirectory } from '../partitions/partition-table.ts'
import { type KeptReason, keptCopiesIn } from '../storage/kept-copies.ts'
import type { PeerState } from './repair-step.ts'

export interface PatchExchangeOptions {
  readonly nodeId: number
  readonly disk: Disk
  readonly dataDir: string
  readonly settings: Settings
  readonly image: Readonly<ClusterState>
  readonly calls: Pick<PeerCalls, 'serve' | 'call'>
  /** Returns the partition's replica on this broker, if it is open and has not failed. */
  readonly replicaOf: (
    partition: PartitionId,
  ) => Pick<Replica, 'log' | 'maintenance' | 'isInDoubt' | 'isNonElectable'> | undefined
}

export interface PatchResponse {
  readonly patch: Patch
  readonly state: PeerState
}

/** How many logs are repaired at a time. Each holds a patch in memory, and may copy a segment. */
const repairsMax = 4

/** The kept copies that supply patches: replicas with other damage, and those that moved away while this broker was down. */
const supplyingReasons: readonly KeptReason[] = ['damaged', 'unchecked']

export class PatchExchange {
  readonly permits = new Semaphore(repairsMax)
  readonly #options: PatchExchangeOptions

  constructor(options: PatchExchangeOptions) {
    this.#options = options
    options.calls.serve(peerCalls.patch, async (request) => {
      const { patch, state } = await this.#respond(request)
      return { ...patch, state: patchPeerStates.indexOf(state) }
    })
  }

  async fetch(broker: number, request: PartitionId & PatchRequest): Promise<PatchResponse> {
    try {
      const response = await this.#options.calls.call(broker, peerCalls.patch, request)
      return { patch: response, state: patchPeerStates[response.state] ?? 'unavailable' }
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      return { patch: noPatch, state: 'unavailable' }
    }
  }

  async #respond(request: PartitionId & PatchRequest): Promise<{ patch: Patch; state: PeerState }> {
    const replica = this.#options.replicaOf(request)
    const own = replica === undefined ? null : await orNull(readPatch(replica.log, request))
    const patch =
      own !== null && own.batches.length > 0 ? own : ((await orNull(this.#readKept(request))) ?? noPatch)
    // A replica in doubt, or the one that a stand-in replaces, may have had the range. Its lack then does not show that
    // the range was never committed.
    if (
      replica !== undefined &&
      (replica.maintenance.needsRepair || replica.isInDoubt || replica.isNonElectable)
    )
      return { patch, state: 'damaged' }
    if (replica === undefined || own === null) return { patch, state: 'unavailable' }
    return { patch, state: replica.log.end < request.endOffset ? 'behind' : 'whole' }
  }

  /** Reads from replicas that were set aside, which may have the last intact copy of a batch. */
  async #readKept(request: PartitionId & PatchRequest): Promise<Patch> {
    const { nodeId, disk, dataDir, settings, image, replicaOf } = this.#options
    const topic = image.topics.byId(request.topicId)
    if (topic === undefined) return noPatch
    const isCompacted = sharedTopicSettings(settings, topic).cleanupPolicy.includes('compact')
    const isPlaced = topic.placements[request.index]?.includes(nodeId) === true
    // A tail is needed only until the replica has caught up. Later, an only voter may have used its epoch again.
    const reasons =
      replicaOf(request)?.isInDoubt === true ? [...supplyingReasons, 'tail', 'torn'] : supplyingReasons
    for (const { name, path, reason } of keptCopiesIn(disk, dataDir).toReversed()) {
      const { topicId, index } = parseDirectory(name) ?? {}
      if (!reasons.includes(reason) || topicId !== request.topicId || index !== request.index) continue
      const patch = await readKeptPatch(disk, path, request)
      if (patch.batches.length === 0) continue
      // Without compaction, the damaged log has seen every transaction itself.
      if (!isCompacted && patch.cleanOffset === 0) return withoutOutcomes(patch, request)
      // The other replicas remove tombstones as far as this broker's new replica has compacted, or freely if it has none.
      // Beyond the kept copy, its values may have lost their tombstones. The highest removal offset allows only an exact fit.
      const isOutdated =
        (replicaOf(request)?.log.cleanOffset ?? (isPlaced ? 0 : Infinity)) >
        Math.max(patch.cleanOffset, request.offset)
      return isOutdated ? { ...patch, removalOffset: Number.MAX_SAFE_INTEGER } : patch
    }
    return noPatch
  }
}

/** Ignores a failed read. The log reports its own damage, and the peer asks again. */
async function orNull(read: Promise<Patch>): Promise<Patch | null> {
  try {
    return await read
  } catch (error) {
    if (error instanceof Faulted || error instanceof Refused) return null
    throw error
  }
}
