/** Three broker processes, each of which runs this build or an earlier release. */

import { join } from 'node:path'
import { Client, KafkaError } from '../../client/client.ts'
import type { BrokerProcess, Settings } from '../support/broker-process.ts'
import { ProcessCluster } from '../support/process-cluster.ts'
import { executable } from '../support/processes.ts'
import { until } from '../support/until.ts'
import { previousRelease, release } from './releases.ts'

export const executableOf = (commit: string) => join(release(commit).directory, 'build/bundle/cli/lograft.js')

export const builds = { previous: executableOf(previousRelease.commit), current: executable }

export class ReleaseCluster extends ProcessCluster {
  #client: Client | undefined
  readonly #settings: Settings

  constructor(build: string, settings: Settings = {}) {
    super({ count: 3, http: true, executable: build, settings, env: { LOGRAFT_LOG_LEVEL: 'debug' } })
    this.#settings = settings
  }

  get client(): Client {
    this.#client ??= new Client({ bootstrap: this.bootstrap })
    return this.#client
  }

  override async close(): Promise<void> {
    await this.#client?.close()
    await super.close()
  }

  /** Restarts a broker with a different build and added settings, and waits until all replicas are in sync again. */
  async restart(node: BrokerProcess, build: string, settings: Record<string, string> = {}): Promise<void> {
    await node.stop()
    node.configure({ executable: build, settings: { ...this.#settings, ...settings } })
    await node.start()
    await this.untilInSync()
  }

  /** Ends all brokers, the third with a kill, and starts them with a different build. */
  async restartAll(build: string, settings: Settings = {}): Promise<void> {
    await Promise.all(this.nodes.map((node) => (node.id === 3 ? node.kill() : node.stop())))
    for (const node of this.nodes)
      node.configure({ executable: build, settings: { ...this.#settings, ...settings } })
    await Promise.all(this.nodes.map((node) => node.start()))
  }

  /** The topic `bulk` is left out: its replicas are being copied under a throttle. */
  async untilInSync(): Promise<void> {
    const isInSync = async (): Promise<boolean> => {
      const topics = await this.client.admin().listTopics({ internal: true })
      return topics.every(({ name, partitions }) =>
        partitions.every(({ inSync, replicas }) => inSync.length >= (name === 'bulk' ? 1 : replicas.length)),
      )
    }
    await until('all replicas are in sync', isInSync, 60_000)
  }

  /** Returns the committed records of a partition as one replica serves them. */
  async readFrom(
    node: BrokerProcess,
    topic: string,
    partition: number,
  ): Promise<{ key: string; value: string }[]> {
    await until(
      `broker ${node.id} leads ${topic}-${partition}`,
      () => this.#tryToLead(node, topic, partition),
      60_000,
    )
    const assignments = [{ topic, partition }]
    const consumer = this.client.consumer({
      assignments,
      from: 'beginning',
      isolation: 'read_committed',
      stopAtEnd: true,
    })
    const records = []
    for await (const { key, value } of consumer) records.push({ key: `${key}`, value: `${value}` })
    return records
  }

  /** After a quick restart, the in-sync replicas in the metadata may still describe the previous process. */
  async #tryToLead(node: BrokerProcess, topic: string, partition: number): Promise<boolean> {
    const admin = this.client.admin()
    const { leader, replicas } = (await admin.describeTopics([topic]))[0]!.partitions[partition]!
    try {
      await admin.transferLeadership([{ topic, partition, replicas, from: leader, to: node.id }])
      return true
    } catch (error) {
      if (error instanceof KafkaError && error.code === 'PREFERRED_LEADER_NOT_AVAILABLE') return false
      throw error
    }
  }

  /** The errors that any broker has logged, in any of its starts. */
  get errors(): string[] {
    const errorLevel = 50
    return this.nodes.flatMap(({ id, events }) =>
      events.filter(({ level }) => level >= errorLevel).map(({ event, msg }) => `${id}: ${event}: ${msg}`),
    )
  }
}
