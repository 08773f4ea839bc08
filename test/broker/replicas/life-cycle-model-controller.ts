/** The controller of the model: the real decisions and the real apply function, for one partition. */
import { Refused } from '../../../src/base/errors.ts'
import { applyClusterChange } from '../../../src/machines/cluster/apply.ts'
import type { ClusterChange } from '../../../src/machines/cluster/changes.ts'
import { finalizeLevel, isEnabled, newestLevel } from '../../../src/machines/cluster/features.ts'
import {
  finishPlacement,
  reassignPartition,
  replaceMembers,
} from '../../../src/machines/cluster/reassignments.ts'
import {
  type ClusterState,
  emptyClusterState,
  historyOf,
  type Placement,
  type PlacementHistory,
  placementOf,
  type Topic,
} from '../../../src/machines/cluster/state.ts'

export const partition = { topicId: '00000000-0000-0000-0000-00000000000a', index: 0 }

export type Request =
  | { readonly type: 'reassign'; readonly replicas: readonly number[] | null }
  | { readonly type: 'replace'; readonly members: readonly number[] }
  | { readonly type: 'finish'; readonly revision: number }
  | { readonly type: 'finalizeLevel' }

/** One state of the controller. Equal states are the same object, which remembers its decisions. */
export class Image {
  readonly id: number
  readonly placement: Placement
  readonly history: PlacementHistory
  readonly hasIncarnations: boolean
  readonly #changes: readonly ClusterChange[]
  readonly #known: Map<string, Image>
  readonly #decisions = new Map<Request, Image>()

  static first(brokers: readonly number[], founders: readonly number[], level: number): Image {
    const address = { diskId: '', host: '', port: 0, rack: null, peerHost: null, peerPort: 0 }
    const changes: ClusterChange[] = [
      { type: 'levelFinalized', level },
      ...brokers.map((id) => ({ type: 'brokerRegistered', id, ...address, maxLevel: newestLevel }) as const),
      {
        type: 'topicCreated',
        name: 'model',
        id: partition.topicId,
        placements: [founders],
        configs: new Map(),
      },
    ]
    return new Image(changes, new Map()).with([])
  }

  private constructor(changes: readonly ClusterChange[], known: Map<string, Image>) {
    this.#changes = changes
    this.#known = known
    const state = this.#replay()
    const topic = state.topics.byId(partition.topicId) as Topic
    this.id = known.size
    this.placement = placementOf(topic, partition.index)
    this.history = historyOf(topic, partition.index)
    this.hasIncarnations = isEnabled(state, 'incarnations')
  }

  /** Returns this image when the controller refuses or ignores the request. */
  after(request: Request): Image {
    const next = this.#decisions.get(request) ?? this.with(this.#decide(request))
    this.#decisions.set(request, next)
    return next
  }

  with(changes: readonly ClusterChange[]): Image {
    const image = new Image([...this.#changes, ...changes], this.#known)
    const key = JSON.stringify([image.placement, image.history, image.hasIncarnations])
    if (!this.#known.has(key)) this.#known.set(key, image)
    return this.#known.get(key) as Image
  }

  #decide(request: Request): readonly ClusterChange[] {
    const state = this.#replay()
    try {
      switch (request.type) {
        case 'reassign':
          return this.#asStored(
            reassignPartition(state, { ...request, ...partition, type: 'reassignPartition' }).changes,
            state,
          )
        case 'replace':
          return replaceMembers(state, { ...request, ...partition, type: 'replaceMembers' }).changes
        case 'finish':
          return finishPlacement(state, { ...request, ...partition, type: 'finishPlacement' }).changes
        case 'finalizeLevel':
          return finalizeLevel(state, { ...request, level: newestLevel, validateOnly: false }).changes
      }
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      return []
    }
  }

  /** Below level 4, an earlier release has stored a reassignment without a revision. */
  #asStored(changes: readonly ClusterChange[], state: ClusterState): readonly ClusterChange[] {
    if (this.hasIncarnations || changes.length === 0) return changes
    const id = state.nextReassignmentId
    for (const change of changes) applyClusterChange(state, change)
    const move = state.topics.byId(partition.topicId)?.reassignments.get(partition.index)
    return move === undefined
      ? []
      : [{ type: 'reassignmentStarted', ...partition, id, from: move.from, to: move.to }]
  }

  #replay(): ClusterState {
    const state = emptyClusterState()
    for (const change of this.#changes) applyClusterChange(state, change)
    return state
  }
}
