/**
 * A cluster of real brokers. Each has a host of its own where network namespaces are available; otherwise all
 * are on loopback.
 */
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { settingsOf } from '../../client/base/settings.ts'
import { Cluster as KnownCluster } from '../../client/connection/cluster.ts'
import { freePorts } from '../ports.ts'
import { isInNamespaces } from './namespaces.ts'
import { Network } from './network.ts'
import { BrokerNode } from './node.ts'

export interface ClusterOptions {
  readonly count: number
  readonly settings?: Readonly<Record<string, string>>
  /** Gives these brokers a small disk each. Needs namespaces. */
  readonly smallDisks?: { readonly nodes: readonly number[]; readonly mebibytes: number }
}

export class NemesisCluster {
  readonly folder: string
  readonly nodes: readonly BrokerNode[]
  /** The value of --voters, which a broker that joins later needs, too. */
  readonly voters: string
  /** null on loopback. */
  readonly network: Network | null
  /** Where the small disks are mounted, by broker. */
  readonly smallDisks: ReadonlyMap<number, string>

  private constructor(
    folder: string,
    nodes: readonly BrokerNode[],
    voters: string,
    network: Network | null,
    smallDisks: ReadonlyMap<number, string>,
  ) {
    this.folder = folder
    this.nodes = nodes
    this.voters = voters
    this.network = network
    this.smallDisks = smallDisks
  }

  /** Resolves when all brokers are ready, so that they have elected a controller. */
  static async start({ count, settings = {}, smallDisks }: ClusterOptions): Promise<NemesisCluster> {
    const ids = Array.from({ length: count }, (_, i) => i + 1)
    const folder = mkdtempSync(join(tmpdir(), 'lograft-nemesis-'))
    const network = isInNamespaces() ? new Network(ids) : null
    const addresses = await addressesOf(ids, network)
    const voters = addresses.map(({ id, host, peerPort }) => `${id}@${host}:${peerPort}`).join(',')
    const small = new Map(
      smallDisks?.nodes.map((node) => [
        node,
        mountSmall(join(folder, `small-${node}`), smallDisks.mebibytes),
      ]),
    )
    const nodes = addresses.map(
      (address) =>
        new BrokerNode({
          ...address,
          dataDir: join(small.get(address.id) ?? folder, `broker-${address.id}`),
          voters: count === 1 ? null : voters,
          settings: { 'group.initial.rebalance.delay.ms': '0', ...settings },
        }),
    )
    const cluster = new NemesisCluster(folder, nodes, voters, network, small)
    try {
      await Promise.all(nodes.map((node) => node.start()))
    } catch (error) {
      await cluster.close()
      throw error
    }
    return cluster
  }

  get bootstrap(): string {
    return this.nodes.map((node) => node.bootstrap).join(',')
  }

  node(id: number): BrokerNode {
    const node = this.nodes.find((one) => one.id === id)
    if (node === undefined) throw new Error(`there is no broker ${id}`)
    return node
  }

  /** Returns a client without retries of its own. End it with `scope.cancel`. */
  client(clientId: string): KnownCluster {
    return new KnownCluster(
      settingsOf({ bootstrap: this.bootstrap, clientId, requestTimeoutMs: 3000, connectTimeoutMs: 1000 }),
    )
  }

  /**
   * Heals the network, resumes paused brokers and starts those that are down. Resolves with the errors of
   * those that do not start.
   */
  async heal(): Promise<string[]> {
    this.network?.heal()
    for (const node of this.nodes) node.resume()
    const down = this.nodes.filter((node) => !node.isRunning)
    const started = await Promise.allSettled(down.map((node) => node.start()))
    return started.flatMap((one) => (one.status === 'rejected' ? String(one.reason) : []))
  }

  async close(options: { keepData?: boolean } = {}): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.kill()))
    this.network?.close()
    if (options.keepData === true) return
    for (const path of this.smallDisks.values()) execFileSync('umount', ['-l', path])
    rmSync(this.folder, { recursive: true, force: true })
  }
}

interface Address {
  readonly id: number
  readonly host: string
  readonly port: number
  readonly peerPort: number
  readonly prefix: readonly string[]
}

async function addressesOf(ids: readonly number[], network: Network | null): Promise<Address[]> {
  if (network !== null) {
    return ids.map((id) => ({
      id,
      host: network.addressOf(id),
      port: 9092,
      peerPort: 9093,
      prefix: network.prefixOf(id),
    }))
  }
  const ports = await freePorts(ids.length * 2)
  return ids.map((id, i) => ({
    id,
    host: '127.0.0.1',
    port: ports[i * 2] ?? 0,
    peerPort: ports[i * 2 + 1] ?? 0,
    prefix: [],
  }))
}

/** Finds the ports before any broker starts, because --voters contains them. */

function mountSmall(path: string, mebibytes: number): string {
  mkdirSync(path)
  execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${mebibytes}m`, 'lograft-small', path])
  return path
}
