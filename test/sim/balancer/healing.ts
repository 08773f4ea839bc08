/**
 * The additions of a balancer run. Brokers are drained during the faults. After them the balancer must come to rest,
 * and must heal the loss of a whole host without an operator. Then it is turned off, for the usual checks.
 */

import { sharingHost } from '../../../src/base/hosts.ts'
import { brokerOf } from '../../../src/base/member.ts'
import { clusterLogName } from '../../../src/broker/partitions/internal-topics.ts'
import type { ClusterState } from '../../../src/machines/cluster/state.ts'
import { DescribeBalancer } from '../../../src/protocol/apis/describe-balancer.ts'
import { DrainBroker } from '../../../src/protocol/apis/drain-broker.ts'
import { IncrementalAlterConfigs } from '../../../src/protocol/apis/incremental-alter-configs.ts'
import { ClusterClient } from '../cluster-client.ts'
import { type Context, pick, sleep } from '../context.ts'
import type { OnCallOptions } from '../life-cycle/on-call.ts'
import type { BalancerPlan } from '../plan.ts'
import { imageOn } from '../replica-views.ts'
import { notInForce, partitionsIn } from '../settlement.ts'
import { holdBackHosts, ungrown } from './growth.ts'

/** Ends the drains that have kept the cluster small. If the faults prevent that, `Healing` does it afterwards. */
export async function growCluster(context: Context, afterMs: number): Promise<void> {
  const client = new ClusterClient(context, 'grower')
  await sleep(context, afterMs)
  while (!context.isStopping && (await holdBackHosts(client, context.plan, false)) !== null)
    await sleep(context, 100)
  client.close()
}

/** Drains one random broker after the other, and cancels each drain after a while. */
export async function drainBrokers(context: Context): Promise<void> {
  const client = new ClusterClient(context, 'drainer')
  const random = context.random.fork('drains')
  while (!context.isStopping) {
    const brokerId = pick(context.plan.brokers, random)
    for (const isDraining of [true, false]) {
      await sleep(context, 100 + random.below(900))
      await client.any().ask(DrainBroker, { brokerId, isDraining })
    }
  }
  client.close()
}

export class Healing {
  readonly #options: OnCallOptions
  readonly #plan: BalancerPlan
  readonly #client: ClusterClient

  constructor(options: OnCallOptions, plan: BalancerPlan) {
    this.#options = options
    this.#plan = plan
    this.#client = new ClusterClient(options.context, 'healer', 5000)
  }

  async run(): Promise<void> {
    const { context, cluster, injector, phases } = this.#options
    const { brokers, voters } = context.plan
    const { hosts } = this.#plan
    await phases.eventually('the balancer at rest', () => this.#notAtRest())
    // After a recovery, the other controllers need a moment to get their votes back.
    await phases.eventually('the controllers', async () =>
      cluster.stateChecker.intactVotersOf(clusterLogName)?.length === voters.length
        ? null
        : 'one has no vote',
    )
    const spared = voters.length === 1 ? hosts[0] : undefined
    const host = pick(
      hosts.filter((one) => one !== spared),
      context.random.fork('lost host'),
    )
    const lost = brokers.filter((id) => hosts[id - 1] === host)
    for (const id of lost) await injector.bringDown(cluster.machine(id), 'losePower')
    await phases.eventually(`healing without ${host}`, () => this.#notHealed(lost))
    for (const id of lost) void injector.bringUp(cluster.machine(id))
    await phases.allServe()
    await phases.eventually('the balancer at rest again', () => this.#notAtRest())
    await phases.eventually('turning the balancer off', () => this.#turnOff())
    this.#client.close()
  }

  /** Also ends the drains that the faults have left. */
  async #notAtRest(): Promise<string | null> {
    const image = await imageOn(this.#options.cluster.stateChecker, 1)
    if (typeof image === 'string') return image
    const balancer = await this.#client.any().ask(DescribeBalancer, {})
    if (balancer === null) return 'no answer'
    const unsteady = balancer.brokers.find(({ presence, isDraining }) => presence !== 'up' || isDraining)
    if (unsteady !== undefined) {
      await this.#client.any().ask(DrainBroker, { brokerId: unsteady.nodeId, isDraining: false })
      return `n${unsteady.nodeId} is ${unsteady.isDraining ? 'draining' : unsteady.presence}`
    }
    return balancer.state === 'balanced'
      ? (ungrown(image) ?? this.#misplaced(image))
      : `${balancer.state}: ${balancer.explanation}`
  }

  /** Unless an operator has reassigned them, partitions have the factor of their topic, and a host for each replica. */
  #misplaced(image: ClusterState): string | null {
    if (this.#plan.hasOperator) return null
    for (const { key, members, founders, reassignment } of partitionsIn(image)) {
      const replicas = reassignment?.to ?? members.map(brokerOf)
      const isUnchosen = image.topics.byName(key.replace(/-\d+$/, ''))?.factorSource === 'default'
      if (
        replicas.length !== (isUnchosen ? 3 : founders.length) ||
        sharingHost(image.brokers, replicas).length > 0
      )
        return `${key} was created on ${founders.join(' ')}, and is now on ${replicas.join(' ')}`
    }
    return null
  }

  /** Every partition that has kept a majority must leave the lost brokers, if there are enough hosts. So must the votes. */
  async #notHealed(lost: readonly number[]): Promise<string | null> {
    const { context, cluster } = this.#options
    const { stateChecker } = cluster
    const image = await imageOn(stateChecker, context.plan.brokers.find((id) => !lost.includes(id)) ?? 1)
    if (typeof image === 'string') return image
    const hostsLeft = new Set(this.#plan.hosts).size - 1
    const canHeal = (replicas: readonly number[]): boolean =>
      replicas.length <= hostsLeft && 2 * replicas.filter((id) => lost.includes(id)).length < replicas.length
    for (const partition of partitionsIn(image)) {
      const { key, members, reassignment } = partition
      const replicas = members.map(brokerOf)
      if (!(reassignment === null ? [replicas] : [reassignment.from, reassignment.to]).every(canHeal))
        continue
      if (replicas.some((id) => lost.includes(id))) return `${key} is on ${replicas.join(' ')}`
      const problem = notInForce(stateChecker, partition)
      if (problem !== null) return problem
    }
    const voters = stateChecker.leaderOf(clusterLogName)?.voters
    if (voters === undefined) return 'there is no controller'
    const hasLostVoter = hostsLeft >= voters.length && voters.some((id) => lost.includes(id))
    if (
      hasLostVoter ||
      voters.length !== context.plan.voters.length ||
      sharingHost(image.brokers, voters).length > 0
    )
      return `the controllers are ${voters.join(' ')}`
    return this.#misplaced(image)
  }

  async #turnOff(): Promise<string | null> {
    const configs = [{ name: 'lograft.balancer.enable', configOperation: 0, value: 'false' }]
    const resources = [{ resourceType: 4, resourceName: '', configs }]
    await this.#client.any().ask(IncrementalAlterConfigs, { resources, validateOnly: false })
    const balancer = await this.#client.any().ask(DescribeBalancer, {})
    return balancer?.state === 'off' ? null : `it is ${balancer?.state}`
  }
}
