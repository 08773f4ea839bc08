/** Generates the simulations in which workers drain a queue without any faults. backlog.ts runs and checks them. */
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { accidentClients } from '../accidents/clients.ts'
import { clusterWith } from '../bugs/scenarios.ts'
import { pick } from '../context.ts'
import { noFeatures } from '../features.ts'
import type { QueuePlan } from '../groups/plans.ts'
import type { Plan } from '../plan.ts'
import type { BacklogPlan } from './plan.ts'

const brokers = 3

/** Replaces a plan's cluster, clients and faults, so that workers drain a queue on a healthy cluster. */
export function withBacklog(plan: Plan, changes: Partial<BacklogPlan> = {}): Plan {
  const random = new SeededRandom(plan.seed).fork('backlog')
  const first = pick(['java', 'librdkafka'] as const, random)
  const next = () => pick([first, first, 'java', 'librdkafka', 'lograft'] as const, random)
  const queue: QueuePlan = {
    workers: brokers,
    partitions: brokers,
    deliveryLimit: 5,
    isReadCommitted: true,
    hazards: [],
    replicas: brokers,
    backlog: { libraries: [first, next(), next()], isSkewed: random.chance(0.5), ...changes },
  }
  const drawn = clusterWith(brokers, [])(plan)
  return {
    ...drawn,
    ...noFeatures,
    queue,
    topics: [{ name: 't0', partitions: 1, replicas: brokers, configs: {} }],
    net: { ...drawn.net, chunkBytesMax: 65_536, bytesPerMs: 1_000_000 },
    syncMaxMs: Math.min(drawn.syncMaxMs, 4),
    clients: { ...accidentClients, producers: 0, slowdown: 4 },
    disaster: null,
  }
}
