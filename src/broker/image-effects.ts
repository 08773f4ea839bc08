/** Applies the changes of the cluster image to this broker: its replicas, settings and peers. */

import type { BrokerEvent } from '../base/event.ts'
import type { Settings } from '../config/settings.ts'
import type { ClusterState, Topic } from '../machines/cluster/state.ts'
import type { TlsContexts } from '../security/tls/tls-contexts.ts'
import type { ClusterMembership } from './cluster-membership.ts'
import { applyBrokerConfigs, reportUnusableConfigs } from './controller/broker-configs.ts'
import type { ImageListener } from './controller/image-follower.ts'
import type { FeatureLevels } from './features/feature-levels.ts'
import type { HostedPartitions } from './partitions/hosted-partitions.ts'
import type { Reconciler } from './replicas/reconciler.ts'
import type { ClusterAuthorizer } from './security/cluster-authorizer.ts'

export interface ImageEffectsOptions {
  readonly nodeId: number
  readonly settings: Settings
  readonly image: Readonly<ClusterState>
  readonly features: FeatureLevels
  readonly partitions: HostedPartitions
  readonly reconciler: Reconciler
  readonly membership: ClusterMembership
  readonly authorizer: Pick<ClusterAuthorizer, 'aclsCreated'>
  readonly tls: Pick<TlsContexts, 'reload'>
  readonly onCredentialsDeleted: () => void
  readonly onEvent: (event: BrokerEvent) => void
}

export class ImageEffects implements ImageListener {
  readonly #options: ImageEffectsOptions

  constructor(options: ImageEffectsOptions) {
    this.#options = options
  }

  partitionsCreated(topic: Topic): void {
    reportUnusableConfigs(topic, this.#options.onEvent)
    this.#options.reconciler.partitionsCreated(topic)
    this.#options.membership.balancer.partitionsCreated(topic)
  }

  replicasMoved(topic: Topic, indexes: Iterable<number>): void {
    this.#options.reconciler.replicasMoved(topic, indexes)
  }

  operatorReassigned(): void {
    this.#options.membership.balancer.operatorReassigned()
  }

  topicDeleted(topic: Topic): void {
    this.#options.reconciler.topicDeleted(topic)
  }

  topicConfigsChanged(topic: Topic): void {
    reportUnusableConfigs(topic, this.#options.onEvent)
    this.#options.partitions.configure(topic)
  }

  aclsCreated(): void {
    this.#options.authorizer.aclsCreated()
  }

  credentialsDeleted(): void {
    this.#options.onCredentialsDeleted()
  }

  levelChanged(): void {
    void this.#options.features.levelChanged()
    this.#options.membership.balancer.wake()
  }

  brokersChanged(): void {
    this.#options.membership.brokersChanged()
  }

  brokerConfigsChanged(): void {
    const { settings, image, nodeId, onEvent } = this.#options
    applyBrokerConfigs(settings, image, nodeId, onEvent)
    this.#options.tls.reload()
    this.#options.membership.brokerConfigsChanged()
    for (const topic of image.topics.all()) this.topicConfigsChanged(topic)
  }
}
