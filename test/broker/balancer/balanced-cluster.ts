/** A simulated cluster with a balancer that is quick to act. */
import type { Admin } from '../../../client/admin/admin.ts'
import { expectNoError } from '../../../client/base/errors.ts'
import { partitionsOf } from '../../../client/connection/metadata.ts'
import { CreateTopics } from '../../../src/protocol/apis/create-topics.ts'
import { WireClient } from '../../sim/wire-client.ts'
import { port } from '../../support/machine.ts'
import type { SettingValues } from '../../support/settings.ts'
import { SimulatedCluster, type SimulatedClusterOptions } from '../../support/simulated-cluster.ts'

export const absenceMs = 3000

export interface BalancedClusterOptions extends Omit<SimulatedClusterOptions, 'brokers'> {
  /** One letter for each broker, from id 1 on: its host, or a dot for none. */
  readonly hosts: string
  /** The brokers that start at first. Defaults to all. */
  readonly started?: readonly number[]
}

export class BalancedCluster {
  readonly sim: SimulatedCluster
  readonly hosts: string

  private constructor(sim: SimulatedCluster, hosts: string) {
    this.sim = sim
    this.hosts = hosts
  }

  static run(
    options: BalancedClusterOptions,
    scenario: (cluster: BalancedCluster) => Promise<void>,
  ): Promise<void> {
    const { hosts, started } = options
    const settings: SettingValues = {
      'lograft.balancer.enable': true,
      'lograft.balancer.absence.ms': absenceMs,
      'offsets.topic.num.partitions': 2,
      ...options.settings,
    }
    return SimulatedCluster.run({ ...options, brokers: hosts.length, settings }, async (sim) => {
      const cluster = new BalancedCluster(sim, hosts)
      await cluster.start(...(started ?? sim.ids))
      await scenario(cluster)
    })
  }

  async start(...ids: number[]): Promise<void> {
    const hostOf = (id: number): string => this.hosts.charAt(id - 1).replace('.', '')
    await Promise.all(ids.map((id) => this.sim.machine(id).serve({ set: { 'lograft.host': hostOf(id) } })))
  }

  kill(...ids: number[]): void {
    for (const id of ids) this.sim.machine(id).kill()
  }

  admin<T>(work: (admin: Admin) => Promise<T>): Promise<T> {
    return this.sim.withClient((client) => work(client.admin()))
  }

  /** Creates a topic on the given brokers, which the admin client cannot do. */
  async create(name: string, replicas: readonly (readonly number[])[]): Promise<void> {
    const { net, clock, machines } = this.sim
    const host = machines.find(({ isUp }) => isUp)?.host ?? ''
    const client = new WireClient({ net: net.at('creator'), clock, host, port, timeoutMs: 30_000 })
    const assignments = replicas.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds }))
    const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments, configs: [] }]
    const [row] = (await client.ask(CreateTopics, { topics, timeoutMs: 30_000 }))?.topics ?? []
    client.close()
    expectNoError(row?.errorCode ?? -1, name, row?.errorMessage)
  }

  set(configs: Record<string, string>): Promise<void> {
    return this.admin((admin) => admin.alterConfigs({ type: 'broker', name: '' }, configs))
  }

  /** Limits the rate at which a broker copies a topic, as an operator does. */
  throttle(topic: string, broker: number, bytesPerSecond: number): Promise<void> {
    return this.admin(async (admin) => {
      const rate = { 'follower.replication.throttled.rate': String(bytesPerSecond) }
      await admin.alterConfigs({ type: 'broker', name: String(broker) }, rate)
      await admin.alterConfigs(
        { type: 'topic', name: topic },
        { 'follower.replication.throttled.replicas': '*' },
      )
    })
  }

  describe() {
    return this.admin((admin) => admin.describeBalancer())
  }

  async replicas(topic?: string): Promise<(readonly number[])[]> {
    const partitions = partitionsOf(await this.admin((admin) => admin.listTopics({ internal: true })))
    return partitions.filter((one) => topic === undefined || one.topic === topic).map((one) => one.replicas)
  }

  /** The number of replicas on each broker. */
  async counts(): Promise<number[]> {
    return (await this.describe()).brokers.map(({ replicas }) => replicas)
  }

  untilCounts(...counts: number[]): Promise<void> {
    return this.sim.until(async () => (await this.counts()).join() === counts.join())
  }

  untilState(state: string, explanation = /./): Promise<void> {
    return this.sim.until(async () => {
      const balancer = await this.describe()
      return balancer.state === state && explanation.test(balancer.explanation)
    })
  }

  /** The reasons of all moves that the balancer has started. */
  get reasons(): unknown[] {
    return this.sim.events.filter(({ event }) => event === 'balancer.move').map(({ reason }) => reason)
  }
}

export const times = <T>(count: number, item: T): T[] => Array.from({ length: count }, () => item)
