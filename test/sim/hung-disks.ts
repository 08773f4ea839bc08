/** Runs in which disks hang: first among the other faults, and then on a minority of a healthy cluster. */
import { SeededRandom } from '../../src/testkit/world/seeded-random.ts'
import { pick, sleep } from './context.ts'
import type { Fault } from './faults.ts'
import { failoverMs, leadHalfOn, type MinorityParts, watchAcknowledgements } from './full-minority.ts'
import type { Plan } from './plan.ts'

/** A low share lets the call that becomes overdue be any one of a sequence. */
const blockingShares = [1, 0.3, 0.05, 0]

export function withHungDisks(plan: Plan): Plan {
  const random = new SeededRandom(plan.seed).fork('hung disks')
  const faults: Fault[] = [...plan.faults]
  for (let atMs = 500; atMs < plan.durationMs; atMs += 1 + random.below(1500)) {
    const [node, blockingShare] = [pick(plan.brokers, random), pick(blockingShares, random)]
    faults.push({ kind: 'hangDisk', atMs, node, forMs: 100 + random.below(2500), blockingShare })
  }
  faults.sort((a, b) => a.atMs - b.atMs)
  return {
    ...plan,
    faults,
    fullMinority: null,
    hungMinority: { blockingShare: pick(blockingShares, random) },
  }
}

/** The partitions of the core must continue after a failover, and the hung brokers must keep running. */
export async function hangMinority(parts: MinorityParts, blockingShare: number): Promise<void> {
  const { context, cluster, phases } = parts
  const { plan, clock, recorder } = context
  const hung = cluster.machines.filter(({ nodeId }) => !plan.core.includes(nodeId))
  if (hung[0] === undefined) return
  const partitions = await leadHalfOn(parts, hung[0].nodeId)
  recorder.count('hung minority')
  const ends = hung.map((machine) => machine.hangDisk(blockingShare))
  const deadlineMs = Math.max(500, plan.electionTimeoutMs / 2)
  const limitMs = 3 * deadlineMs + failoverMs(plan.electionTimeoutMs)
  const endMs = clock.monotonic() + limitMs + deadlineMs
  await Promise.all(partitions.map((tp) => watchAcknowledgements(context, 'hung', tp, endMs, limitMs)))
  const paused = hung.filter(({ isPaused }) => isPaused)
  await sleep(context, deadlineMs + 1)
  for (const { nodeId, isPaused } of paused)
    if (isPaused) recorder.violate(`the event loop of n${nodeId} waits for its hung disk`)
  for (const end of ends) end()
  await sleep(context, deadlineMs)
  await phases.converge()
}
