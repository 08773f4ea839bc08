/** Leaves a minority of the disks half replaced, so that every remaining replica is needed for a majority. */
import type { Machine } from '../../support/machine.ts'
import type { Cluster } from '../cluster.ts'
import { ClusterClient } from '../cluster-client.ts'
import { type Context, sleep } from '../context.ts'
import type { Injector } from '../injector.ts'
import type { Phases } from '../phases.ts'
import { createTopic } from '../workloads/probes.ts'
import type { InterruptedCopy } from './configs.ts'

export interface DamageParts {
  readonly context: Context
  readonly cluster: Cluster
  readonly injector: Injector
  readonly phases: Phases
}

/** The first file of each copy. The directory of a partition's new replica ends with its incarnation. */
const firstFiles: Record<InterruptedCopy, RegExp> = { metadata: /\.log$/, partition: /partitions\/.*\.\d+\// }

/** Starts a broker with an empty disk, and cuts its power when it begins that copy. */
export async function interruptReplacement(
  { context, cluster, injector, phases }: DamageParts,
  machine: Machine,
  copy: InterruptedCopy,
): Promise<void> {
  await injector.bringDown(machine, 'losePower')
  machine.wipeDisk()
  cluster.stateChecker.diskLost(machine.nodeId)
  machine.onDisk = ({ kind, path }) =>
    kind === 'create' && firstFiles[copy].test(path) ? 'powerOff' : undefined
  void injector.bringUp(machine)
  await phases.eventually('the new disk', async () => (machine.isRunning ? `it copies no ${copy}` : null))
  machine.onDisk = null
  await injector.bringDown(machine, 'losePower')
  await sleep(context, 2 * context.plan.electionTimeoutMs)
}

/** Stops one more broker while records and metadata are written, which acknowledged-disks.ts must not see confirmed. */
export async function loseMajorityBriefly(
  { context, injector }: DamageParts,
  machine: Machine,
): Promise<void> {
  await injector.bringDown(machine, 'kill')
  await sleep(context, 3 * context.plan.electionTimeoutMs)
  const client = new ClusterClient(context, 'creator without a majority')
  const topic = { name: 'late', numPartitions: 1, replicationFactor: 1, assignments: [] as [], configs: [] }
  for (let attempt = 0; attempt < 4; attempt++) await createTopic(client, topic)
  client.close()
  await injector.bringUp(machine)
}
