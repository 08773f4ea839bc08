/** The leaders of a topic, as a client of its own sees them. */

import { ClientClosed, KafkaError } from '../../client/base/errors.ts'
import type { Cluster } from '../../client/connection/cluster.ts'
import { Admin, partitionName, partitionsOf } from '../../client/internal.ts'
import type { NemesisCluster } from './cluster.ts'

export class Leaders {
  readonly #client: Cluster
  readonly #topic: string
  /** The leader of each partition; -1 when it is not known. */
  byPartition: readonly number[] = []
  controller = -1
  /** Whether all replicas of all partitions are in sync. */
  isInSync = false

  constructor(cluster: NemesisCluster, topic: string) {
    this.#client = cluster.client('nemesis')
    this.#topic = topic
  }

  /** Asks the cluster. Without an answer everything stays as it was. */
  async refresh(): Promise<this> {
    try {
      const { topics, controllerId } = await this.#client.metadata.fetch([this.#topic], false)
      const partitions = topics.get(this.#topic)?.partitions ?? []
      this.byPartition = partitions.map(({ leader }) => leader)
      this.isInSync = partitions.every(({ replicas, inSync }) => inSync.length === replicas.length)
      this.controller = controllerId
    } catch {
      // During a fault there may be no answer.
    }
    return this
  }

  /**
   * Returns the names of the partitions that have an out-of-sync replica, including internal
   * topics and the metadata log.
   */
  async findDegraded(): Promise<string[]> {
    const admin = new Admin(this.#client, {})
    try {
      const partitions = partitionsOf(await admin.listTopics({ internal: true }))
      const { voters, observers } = await admin.describeQuorum()
      // A controller that has lost its data and been replaced is listed as an observer until it has caught up.
      const isWhole = voters.every(
        ({ nodeId, logEnd }) => logEnd >= 0 && !observers.some((observer) => observer.nodeId === nodeId),
      )
      const degraded = partitions.filter(({ replicas, inSync }) => inSync.length < replicas.length)
      return [...degraded.map(partitionName), ...(isWhole ? [] : ['the metadata log'])]
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error
      return [`unknown (${error.code})`]
    }
  }

  /** Returns the partitions that a broker leads. */
  ledBy(node: number): number[] {
    return this.byPartition.flatMap((leader, partition) => (leader === node ? [partition] : []))
  }

  close(): void {
    this.#client.scope.cancel(new ClientClosed('nemesis'))
  }
}
