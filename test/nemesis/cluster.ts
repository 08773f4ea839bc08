/**
 * The cluster under attack. Each broker has a clock that can be stepped, and a host of its own where network
 * namespaces are available.
 */
import { execFileSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { settingsOf } from '../../client/base/settings.ts'
import { Cluster as KnownCluster } from '../../client/connection/cluster.ts'
import type { BrokerOptions, Settings } from '../support/broker-process.ts'
import { bundledExecutable } from '../support/build.ts'
import { ProcessCluster } from '../support/process-cluster.ts'
import { isInNamespaces } from './namespaces.ts'
import { Network } from './network.ts'

export interface ClusterOptions {
  readonly count: number
  readonly settings?: Settings
  /** Gives these brokers a small disk each. Needs namespaces. */
  readonly smallDisks?: { readonly nodes: readonly number[]; readonly mebibytes: number }
}

const steppedClock = new URL('./stepped-clock.ts', import.meta.url).href

export class NemesisCluster extends ProcessCluster {
  /** null on loopback. */
  readonly network: Network | null
  /** Where the small disks are mounted, by broker. */
  readonly smallDisks = new Map<number, string>()

  constructor({ count, settings = {}, smallDisks }: ClusterOptions) {
    super({
      count,
      executable: process.env.LOGRAFT_EXECUTABLE ?? bundledExecutable(),
      settings: { 'lograft.peer.allow.anonymous': true, ...settings },
      nodeFlags: ['--import', steppedClock],
    })
    this.network = isInNamespaces() ? new Network(Array.from({ length: count }, (_, at) => at + 1)) : null
    for (const id of smallDisks?.nodes ?? []) {
      const path = join(this.directory, `small-${id}`)
      mkdirSync(path)
      execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${smallDisks?.mebibytes}m`, 'lograft-small', path])
      this.smallDisks.set(id, path)
    }
  }

  protected override placeOf(id: number): BrokerOptions {
    const { network } = this
    return {
      ...super.placeOf(id),
      ...(network && {
        host: network.addressOf(id),
        port: 9092,
        peerPort: 9093,
        prefix: network.prefixOf(id),
      }),
      dataDir: join(this.smallDisks.get(id) ?? this.directory, `broker-${id}`),
      env: { LOGRAFT_LOG_LEVEL: 'debug', LOGRAFT_NEMESIS_CLOCK: this.#clockFileOf(id) },
    }
  }

  /** Returns a client without retries of its own. End it with `scope.cancel`. */
  client(clientId: string): KnownCluster {
    return new KnownCluster(
      settingsOf({ bootstrap: this.bootstrap, clientId, requestTimeoutMs: 3000, connectTimeoutMs: 1000 }),
    )
  }

  /** Steps the wall clock of a broker to `offsetMs` from that of the machine. */
  stepClock(id: number, offsetMs: number): void {
    writeFileSync(this.#clockFileOf(id), String(offsetMs))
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

  override async close({ keepData = false } = {}): Promise<void> {
    await super.close({ keepData: true })
    this.network?.close()
    if (keepData) return
    for (const path of this.smallDisks.values()) execFileSync('umount', ['-l', path])
    await super.close()
  }

  #clockFileOf(id: number): string {
    return join(this.directory, `clock-${id}`)
  }
}
