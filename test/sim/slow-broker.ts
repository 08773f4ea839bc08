/**
 * Runs that last long enough for a demotion. Before the clients start, one disk is slow until its broker is demoted and
 * has given its partitions away. The demotion outlasts the faults of the plan, which thus meet a degraded broker.
 */
import { IncrementalAlterConfigs } from '../../src/protocol/apis/incremental-alter-configs.ts'
import { SeededRandom } from '../../src/testkit/world/seeded-random.ts'
import { ClusterClient } from './cluster-client.ts'
import { type Context, pick, sleep } from './context.ts'
import type { MinorityParts } from './full-minority.ts'
import type { Plan } from './plan.ts'
import { probe } from './workloads/probes.ts'

export interface SlowBrokerPlan {
  readonly node: number
  readonly syncMaxMs: number
}

/** The manual promises about 20 s. */
const demotionMsMax = 40_000
const writeEveryMs = 1000
/**
 * A broker learns of its demotion from its own metadata log. These limits keep their defaults, because with the tiny
 * ones of a plan a slow disk falls ever further behind that log. With two open files, it serves one call at a time.
 */
const throttlingLimits = [
  'lograft.files.open.max',
  'syncsInFlightMax',
  'appendBytesMax',
  'appendsInFlightMax',
  'imageChangesMax',
]

/** A broker needs two neighbors to compare itself with, which a controller among three always has. */
export function withSlowBroker(plan: Plan): Plan | null {
  if (plan.voters.length < 3 || plan.startsAtPreviousLevel) return null
  const random = new SeededRandom(plan.seed).fork('slow broker')
  const settings = Object.entries(plan.settings).filter(([name]) => !throttlingLimits.includes(name))
  return {
    ...plan,
    settings: Object.fromEntries(settings),
    slowBroker: { node: pick(plan.voters, random), syncMaxMs: pick([900, 1400], random) },
  }
}

export async function demoteSlowBroker(
  parts: MinorityParts,
  { node, syncMaxMs }: SlowBrokerPlan,
): Promise<void> {
  const { context, cluster, phases } = parts
  const { plan, recorder } = context
  const { stateChecker } = cluster
  const isDemoted = (id: number): boolean => cluster.eventsOf(id, 'broker.degraded').length > 0
  let isOver = false
  const writing = keepWriting(context, () => isOver)
  cluster.machine(node).syncMaxMs = syncMaxMs
  await phases.eventually(
    'the demotion',
    async () => (isDemoted(node) ? null : `n${node} has a slow disk, and is not degraded`),
    demotionMsMax,
  )
  await phases.eventually('the leaders of a degraded broker', async () => {
    // A slow disk keeps a partition whose next election would need its vote.
    const kept = stateChecker
      .ledBy(node)
      .find((name) => (stateChecker.leaderOf(name)?.voters.length ?? 0) > 2)
    return kept === undefined ? null : `n${node} still leads ${kept}`
  })
  for (const id of plan.brokers)
    if (id !== node && isDemoted(id)) recorder.violate(`false alarm: n${id} is degraded instead of n${node}`)
  cluster.machine(node).syncMaxMs = plan.syncMaxMs
  isOver = true
  await writing
}

/** Brokers compare only disks that are in use. A change of the metadata reaches also those without a partition. */
async function keepWriting(context: Context, isOver: () => boolean): Promise<void> {
  const client = new ClusterClient(context, 'prober of a slow broker')
  const resourceName = context.plan.topics[0]?.name ?? ''
  const produce = async (): Promise<void> => {
    const producer = new ClusterClient(context, 'producer of a slow broker')
    while (!isOver()) {
      for (const tp of context.partitions) await probe(context, producer, tp)
      await sleep(context, writeEveryMs)
    }
    producer.close()
  }
  const producing = produce()
  for (let round = 0; !isOver(); round++) {
    const configs = [{ name: 'min.cleanable.dirty.ratio', configOperation: 0, value: `0.5${round}1` }]
    const resources = [{ resourceType: 2, resourceName, configs }]
    await Promise.all([
      client.any().ask(IncrementalAlterConfigs, { resources, validateOnly: false }),
      sleep(context, writeEveryMs),
    ])
  }
  client.close()
  await producing
}
