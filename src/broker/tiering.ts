/** Connects a broker to its remote tier, whose code is loaded only if the broker has an object store. */

import { Refused } from '../base/errors.ts'
import type { BrokerEvent } from '../base/event.ts'
import { isTiered } from '../config/tiered-configs.ts'
import { lazyModule } from '../io/lazy-module.ts'
import type { TaskScope } from '../io/task-scope.ts'
import type { ClusterState } from '../machines/cluster/state.ts'
import { peerCalls } from '../protocol/peer/call-kinds.ts'
import type { RemoteTier, RemoteTierOptions, TieredCluster } from '../remote/remote-tier.ts'
import type { Broker } from './broker.ts'
import type { PeerCalls } from './cluster/peer-calls.ts'
import type { Commands } from './controller/commands.ts'
import type { HostedPartitions } from './partitions/hosted-partitions.ts'
import { fromStore } from './topic-restore.ts'

export interface TieringOptions {
  readonly image: Readonly<ClusterState>
  readonly partitions: Pick<HostedPartitions, 'all'>
  readonly commands: Pick<Commands, 'execute' | 'catchUp'>
  readonly snapshots: TieredCluster['snapshots']
  readonly isController: () => boolean
  readonly nodeId: number
  readonly isAlive: (nodeId: number) => boolean
}

export const loadRemoteTier = lazyModule(() => import('../remote/remote-tier.ts'))
const loadEndTiering = lazyModule(() => import('../remote/upload/end-tiering.ts'))

/** Resolves with null for a broker without tiered storage. @throws Refused INVALID_CONFIG */
export async function openRemoteTier(options: RemoteTierOptions): Promise<RemoteTier | null> {
  if (!options.settings.get('remote.log.storage.system.enable')) return null
  return await (await loadRemoteTier()).RemoteTier.open(options)
}

/**
 * Lets a broker without a store complete the end of tiering, for partitions whose leaders had not got to it.
 * No topic becomes tiered while such a broker is registered, so the image at its start knows all that are affected.
 */
export function startWithoutStore(
  scope: TaskScope,
  options: TieringOptions,
  onEvent: (event: BrokerEvent) => void,
): void {
  if (options.image.formerlyTiered.size === 0) return
  const context = { ...tieredCluster(options), onEvent }
  scope.spawn(async () => (await loadEndTiering()).endTieringWithoutStore(scope, context))
}

/** Tells `topic restore` and `topic discard-history` on any broker which objects the partitions led here use. */
export function serveHistories(
  broker: Pick<Broker, 'clusterId' | 'nodeId' | 'remoteTier'>,
  calls: Pick<PeerCalls, 'serve'>,
  partitions: Pick<HostedPartitions, 'get'>,
): void {
  const manifestOf = async (topicId: string, index: number) => {
    const replica = partitions.get(topicId, index)?.replica
    if (!replica?.isReady) throw new Refused('NOT_LEADER_OR_FOLLOWER')
    await replica.confirmLeadership()
    return replica.log.manifest
  }
  calls.serve(peerCalls.currentHistory, async ({ topicId, index }) => ({
    id: (await manifestOf(topicId, index)).ownedEpoch,
  }))
  calls.serve(peerCalls.readsObjectsOf, async ({ topicId, index, sourceId }) => {
    const manifest = await manifestOf(topicId, index)
    const [source, own] = [`${broker.clusterId}/${sourceId}/`, `${broker.clusterId}/${topicId}/`]
    return { reads: await fromStore(broker, (tier) => tier.readsObjectsUnder(manifest, source, own)) }
  })
}

export function tieredCluster(options: TieringOptions): TieredCluster {
  const { image, partitions, commands, isController, nodeId, isAlive } = options
  return {
    clusterId: image.clusterId,
    partitions: () => [...partitions.all()].filter((one) => !one.isBeingRestored),
    snapshots: options.snapshots,
    catchUp: () => commands.catchUp(),
    hasTopic: (topicId) => image.topics.byId(topicId) !== undefined,
    wasTiered: (topicId) => image.formerlyTiered.has(topicId),
    isController,
    expectsObjects: (topicId, index) => {
      const topic = image.topics.byId(topicId)
      const wasTiered = image.formerlyTiered.has(topicId)
      if (topic === undefined) return wasTiered
      return index < topic.placements.length && (wasTiered || isTiered(topic.configs))
    },
    members: {
      nodeId,
      running: () =>
        [...image.brokers.values()].flatMap(({ id, hasObjectStore }) =>
          hasObjectStore && isAlive(id) ? id : [],
        ),
    },
    deletedTopics: {
      pending: () => (isController() ? [...image.formerlyTiered].filter((id) => !image.topics.byId(id)) : []),
      forget: async (id) => void (await commands.execute({ type: 'forgetTieredTopic', id })),
    },
  }
}
