/** Three broker processes, each of which runs this build or an earlier release. */

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { Client, KafkaError } from '../../client/client.ts'
import { baseLevel } from '../../src/machines/cluster/features.ts'
import { notInstalled } from '../install/cache.ts'
import type { BrokerProcess, Settings } from '../support/broker-process.ts'
import { ProcessCluster } from '../support/process-cluster.ts'
import { executable } from '../support/processes.ts'
import { until } from '../support/until.ts'
import { previousRelease, release, releases } from './releases.ts'

const executableOf = (commit: string) => join(release(commit).directory, 'build/bundle/cli/lograft.js')

export const builds = {
  level1: executableOf('718c09a'),
  level2: executableOf('68264e8'),
  level3: executableOf('82d36b2c'),
  level5: executableOf('78c858d2'),
  level6: executableOf('e2ad8d97'),
  previous: executableOf(previousRelease.commit),
  current: executable,
}
/** The releases that can share a cluster with this build. */
export const peerReleases = releases
  .filter(({ level }) => level >= baseLevel)
  .map(({ commit, level }) => ({ name: commit, build: executableOf(commit), level }))
export const missingBuilds = (...needed: string[]): string | false =>
  !needed.every(existsSync) && notInstalled('the earlier releases')
export const missingReleases = missingBuilds(...Object.values(builds))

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
