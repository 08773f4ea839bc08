/** Three broker processes, each of which runs this build or an earlier release. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { Client, KafkaError } from '../../client/client.ts'
import { BrokerNode } from '../nemesis/node.ts'
import { freePorts } from '../ports.ts'
import { notInstalled, toolsFolder } from '../tools/cache.ts'
import { until } from '../until.ts'
import { executable } from '../wire/broker.ts'
import { newFolder } from '../wire/java.ts'

const releaseFolder = (commit: string): string => join(toolsFolder, 'releases', commit)
const executableOf = (commit: string) => join(releaseFolder(commit), 'build/bundle/cli/lograft.js')

export const builds = {
  level1: executableOf('718c09a'),
  level2: executableOf('68264e8'),
  previous: executableOf('82d36b2c'),
  current: executable,
}
export const missingReleases =
  !Object.values(builds).every(existsSync) && notInstalled('the earlier releases')

export class ReleaseCluster {
  readonly nodes: readonly BrokerNode[]
  readonly bootstrap: string
  readonly client: Client

  static async start(t: Test, build: string, settings: Record<string, string>): Promise<ReleaseCluster> {
    const folder = newFolder(t)
    const ports = await freePorts(9)
    const port = (n: number) => ports[n - 1]!
    const ids = [1, 2, 3]
    const voters = ids.map((id) => `${id}@127.0.0.1:${port(id + 3)}`).join(',')
    const nodes = ids.map((id) => {
      const address = { host: '127.0.0.1', port: port(id), peerPort: port(id + 3), httpPort: port(id + 6) }
      const node = new BrokerNode({
        id,
        dataDir: join(folder, `${id}`),
        ...address,
        voters,
        settings,
        prefix: [],
      })
      node.executable = build
      return node
    })
    const cluster = new ReleaseCluster(nodes)
    t.teardown(async () => {
      await cluster.client.close()
      await Promise.all(nodes.map((node) => node.kill()))
    })
    await Promise.all(nodes.map((node) => node.start()))
    return cluster
  }

  private constructor(nodes: readonly BrokerNode[]) {
    this.nodes = nodes
    this.bootstrap = nodes.map((node) => node.bootstrap).join(',')
    this.client = new Client({ bootstrap: this.bootstrap })
  }

  /** Restarts a broker with a different build and added settings, and waits until all replicas are in sync again. */
  async restart(node: BrokerNode, build: string, settings: Record<string, string> = {}): Promise<void> {
    await node.stop()
    node.addedSettings = settings
    node.executable = build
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
    node: BrokerNode,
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
  async #tryToLead(node: BrokerNode, topic: string, partition: number): Promise<boolean> {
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
