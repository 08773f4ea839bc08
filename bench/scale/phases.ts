/** What happens to the cluster, and what is counted meanwhile. */
import { hostOf } from '../../test/support/machine.ts'
import type { Sample, Scenario } from '../benchmark.ts'
import { Load } from './load.ts'
import { type ClusterSize, controllers, RackedCluster, rackOf, replicationFactor } from './racked-cluster.ts'

export interface Phase extends Scenario {
  run(cluster: RackedCluster): Promise<Sample>
}

export const servingMetric = 'until all partitions serve, ms'

/** The counts of an event cover this time, which includes the traffic that an idle cluster has too. */
const windowMs = 10_000
/** The longest period of anything that idle brokers do together. */
const idleMs = 60_000
const newTopicPartitions = 30

export const phases: readonly Phase[] = [
  { name: 'idle', title: 'idle, per second', run: idle },
  { name: 'topic', title: `a new topic with ${newTopicPartitions} partitions, 10 s`, run: createTopic },
  { name: 'broker', title: 'a broker loses power, 10 s', run: loseBroker },
  {
    name: 'controller',
    title: 'the active controller loses power, 10 s',
    run: loseController,
  },
  { name: 'rack', title: 'a rack with the active controller loses power under load, 10 s', run: loseRack },
  {
    name: 'rolling',
    title: 'a rolling restart of a tenth at a time, per restarted broker',
    run: restartInTurn,
  },
  { name: 'start', title: 'all brokers start, 10 s', run: start },
]

/** Founds a cluster, and runs the phases on it in order. */
export function runPhases(size: ClusterSize, chosen: readonly Phase[]): Promise<Sample[]> {
  return RackedCluster.run(size, async (cluster) => {
    await cluster.start(cluster.ids)
    const partitions = size.replicasPerBroker / replicationFactor
    await Promise.all(cluster.ids.map((id) => cluster.createTopic(`topic-${id}`, partitions)))
    const samples: Sample[] = []
    for (const phase of chosen) samples.push(await phase.run(cluster))
    await cluster.stop()
    return samples
  })
}

async function start(cluster: RackedCluster): Promise<Sample> {
  await cluster.stop()
  return await measure(cluster, () => cluster.start(cluster.ids))
}

async function idle(cluster: RackedCluster): Promise<Sample> {
  await settle(cluster)
  cluster.meter.reset()
  await cluster.pass(idleMs)
  return countsOf(cluster, idleMs / 1000)
}

async function createTopic(cluster: RackedCluster): Promise<Sample> {
  await settle(cluster)
  return await measure(cluster, () => cluster.createTopic('new', newTopicPartitions))
}

async function loseBroker(cluster: RackedCluster): Promise<Sample> {
  await settle(cluster)
  return await lose(cluster, cluster.ids.slice(-1))
}

async function loseController(cluster: RackedCluster): Promise<Sample> {
  await settle(cluster)
  return await lose(cluster, [cluster.broker(1).controllerId])
}

function lose(cluster: RackedCluster, ids: readonly number[]): Promise<Sample> {
  return measure(cluster, () => {
    for (const id of ids) cluster.machine(id).losePower()
  })
}

/** The records are read while the rack is still down. */
async function loseRack(cluster: RackedCluster): Promise<Sample> {
  await settle(cluster)
  const rack = rackOf(cluster.broker(1).controllerId)
  const machines = cluster.ids.filter((id) => rackOf(id) === rack)
  const load = new Load(cluster)
  const sample = await cluster.withClient((client) =>
    load.during(client, async () => {
      await load.whenAcknowledged(cluster.partitions.length)
      return await lose(cluster, machines)
    }),
  )
  return {
    ...sample,
    'acknowledged records, none lost': await cluster.withClient((client) => load.verify(client)),
  }
}

/** Restarts brokers of one rack together, and the next ones when those are ready. The time is that of the slowest stop. */
async function restartInTurn(cluster: RackedCluster): Promise<Sample> {
  await settle(cluster)
  const { ids, clock } = cluster
  let servingMs = 0
  cluster.meter.reset()
  for (const rack of Map.groupBy(ids, rackOf).values()) {
    while (rack.length > 0) {
      const step = rack.splice(0, Math.ceil(ids.length / 10))
      const startMs = clock.monotonic()
      await cluster.stop(...step)
      await cluster.untilAllServe()
      servingMs = Math.max(servingMs, clock.monotonic() - startMs)
      await cluster.start(step)
      await cluster.until(() => step.every((id) => cluster.machine(id).isReady))
    }
  }
  return { [servingMetric]: servingMs, ...countsOf(cluster, ids.length) }
}

/** Starts the brokers that are down, and gives each partition back to its preferred leader. */
async function settle(cluster: RackedCluster): Promise<void> {
  await cluster.start(cluster.ids.filter((id) => !cluster.machine(id).isUp))
  await cluster.until(() => cluster.machines.every(({ isReady }) => isReady))
  await cluster.untilAllServe()
  await cluster.withClient((client) => client.admin().electLeaders(cluster.partitions))
  await cluster.pass(3000)
}

async function measure(cluster: RackedCluster, event: () => void | Promise<void>): Promise<Sample> {
  const startMs = cluster.clock.monotonic()
  const window = cluster.pass(windowMs)
  cluster.meter.reset()
  await event()
  await cluster.untilAllServe()
  const servingMs = cluster.clock.monotonic() - startMs
  await window
  return { [servingMetric]: servingMs, ...countsOf(cluster, 1) }
}

/** For each count, the highest among the running controllers, and the highest among the other running brokers. */
function countsOf(cluster: RackedCluster, divisor: number): Sample {
  const counts: Record<string, (id: number) => number> = {
    connections: (id) => cluster.connectionsOf(id),
    messages: (id) => cluster.meter.of(hostOf(id)).messages / divisor,
    kB: (id) => cluster.meter.of(hostOf(id)).bytes / 1000 / divisor,
    'metadata MB': (id) => cluster.metadataBytesOf(id) / 1e6,
  }
  const roles = {
    controller: cluster.running.filter((id) => controllers.includes(id)),
    broker: cluster.running.filter((id) => !controllers.includes(id)),
  }
  return Object.fromEntries(
    Object.entries(roles).flatMap(([role, ids]) =>
      Object.entries(counts).map(([name, count]) => [`${role}: ${name}`, Math.max(...ids.map(count))]),
    ),
  )
}
