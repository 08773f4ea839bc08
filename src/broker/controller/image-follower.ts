/**
 * Keeps this broker's image of the cluster up to date: applies each committed change to it, in order, and
 * tells the listener what has changed. There is no listener before the broker has joined its cluster, which
 * then opens everything that the image holds.
 */
import { assert } from '../../base/assert.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { StateFollower } from '../../executor/machine-state.ts'
import { applyClusterChange } from '../../machines/cluster/apply.ts'
import type { ClusterChange } from '../../machines/cluster/changes.ts'
import { cluster } from '../../machines/cluster/cluster.ts'
import { isEnabled } from '../../machines/cluster/features.ts'
import {
  type ClusterState,
  historyOf,
  replaceClusterState,
  type Topic,
} from '../../machines/cluster/state.ts'
import { clusterLogName } from '../partitions/internal-topics.ts'

/** Is told of changes to the cluster image. Each method may also be called when nothing has changed. */
export interface ImageListener {
  /** A topic is new, or has more partitions. */
  partitionsCreated(topic: Topic): void
  /** A reassignment of these partitions has started or finished, or their placement has changed. */
  replicasMoved(topic: Topic, indexes: Iterable<number>): void
  /** An operator has reassigned a partition, or changed its preferred leader. */
  operatorReassigned(): void
  topicDeleted(topic: Topic): void
  topicConfigsChanged(topic: Topic): void
  /** A feature level was finalized. */
  levelChanged(): void
  aclsCreated(): void
  credentialsDeleted(): void
  brokersChanged(): void
  brokerConfigsChanged(): void
}

export class ImageFollower implements StateFollower<ClusterState, ClusterChange> {
  readonly #image: ClusterState
  readonly #onEvent: (event: BrokerEvent) => void
  #listener: ImageListener | null = null
  #isContradicted = false
  #onContradicted = (): void => {}
  /** Resolves when the image has turned out to be of a lost history. It then stays as it is, until the broker reopens. */
  readonly contradicted = new Promise<void>((resolve) => (this.#onContradicted = resolve))

  constructor(image: ClusterState, onEvent: (event: BrokerEvent) => void) {
    this.#image = image
    this.#onEvent = onEvent
  }

  listen(listener: ImageListener): void {
    this.#listener = listener
  }

  apply(change: ClusterChange): void {
    if (this.#isContradicted) return
    const { topics } = this.#image
    const listener = this.#listener
    const deleted = change.type === 'topicDeleted' ? topics.byId(change.id) : undefined
    applyClusterChange(this.#image, change)
    switch (change.type) {
      case 'topicCreated':
      case 'partitionsAdded':
        listener?.partitionsCreated(this.#topic(change.id))
        return
      case 'topicConfigsChanged':
        listener?.topicConfigsChanged(this.#topic(change.id))
        return
      case 'topicDeleted':
        assert(deleted !== undefined, 'a topic that is deleted was in the image')
        listener?.topicDeleted(deleted)
        return
      case 'partitionPlaced':
      case 'reassignmentStarted':
      case 'reassignmentFinished':
        listener?.replicasMoved(this.#topic(change.topicId), [change.index])
        if (change.type === 'partitionPlaced' && change.isRequested === true) listener?.operatorReassigned()
        return
      case 'aclsCreated':
        listener?.aclsCreated()
        return
      case 'scramCredentialDeleted':
        listener?.credentialsDeleted()
        return
      case 'levelFinalized':
        listener?.levelChanged()
        return
      case 'brokerRegistered':
      case 'brokerRetired':
        listener?.brokersChanged()
        return
      case 'brokerConfigsChanged':
        listener?.brokerConfigsChanged()
        return
      default:
        return
    }
  }

  /**
   * Replaces the whole image, when this broker was offline for so long that the changes it missed are no longer in the
   * log.
   */
  replace(state: Readonly<ClusterState>): void {
    const image = this.#image
    const lost = this.#listener === null ? undefined : firstLostTopic(image, state)
    if (lost !== undefined && !this.#isContradicted) {
      const message =
        `the controllers have lost the topic '${lost.name}', or a change of its replicas, as in a restore from older ` +
        'copies. This broker starts again, and keeps the replicas that they do not know in orphans/'
      this.#onEvent({ level: 'error', event: 'partition.diverged', message, partition: clusterLogName })
      this.#isContradicted = true
      this.#onContradicted()
    }
    if (this.#isContradicted) return
    const before = new Map([...image.topics.all()].map((topic) => [topic, topic.placements.length]))
    // Encode and decode to make a copy, because the machine continues to change its state.
    replaceClusterState(image, cluster.image.decode(cluster.image.encode(state)))
    const listener = this.#listener
    if (listener === null) return
    listener.levelChanged()
    listener.aclsCreated()
    listener.credentialsDeleted()
    for (const topic of before.keys()) {
      if (image.topics.byId(topic.id) === undefined) listener.topicDeleted(topic)
    }
    for (const topic of image.topics.all()) {
      if (before.get(topic) !== topic.placements.length) listener.partitionsCreated(topic)
      else listener.replicasMoved(topic, topic.placements.keys())
      listener.topicConfigsChanged(topic)
    }
    listener.brokersChanged()
    listener.brokerConfigsChanged()
  }

  #topic(id: string): Topic {
    const topic = this.#image.topics.byId(id)
    assert(topic !== undefined, 'a topic that is changed is in the image')
    return topic
  }
}

/** Finds a topic of `image` that no later state of the same history would have as `state` has it. */
function firstLostTopic(image: Readonly<ClusterState>, state: Readonly<ClusterState>): Topic | undefined {
  // Below this level there are no revisions, and deletions leave no trace.
  if (!isEnabled(image, 'incarnations')) return undefined
  return [...image.topics.all()].find((topic) => {
    const later = state.topics.byId(topic.id)
    if (later === undefined) return !state.deletedTopics.has(topic.id)
    const hasLostMove = [...topic.histories].some(
      ([index, { revision }]) => historyOf(later, index).revision < revision,
    )
    return hasLostMove || later.placements.length < topic.placements.length
  })
}
