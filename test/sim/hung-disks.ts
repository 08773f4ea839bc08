/** Runs in which disks hang: first among the other faults, and then on a minority of a healthy cluster. */
import { SeededRandom } from '../../src/testkit/world/seeded-random.ts'
import { callStack } from '../support/hanging-disk.ts'
import type { Machine } from '../support/machine.ts'
import { type Context, pick, sleep } from './context.ts'
import type { Fault } from './faults.ts'
import { failoverMs, leadHalfOn, type MinorityParts, watchAcknowledgements } from './full-minority.ts'
import type { Plan } from './plan.ts'

/** A low share lets the call that becomes overdue be any one of a sequence. */
const blockingShares = [1, 0.3, 0.05, 0]

/** Returns null for a plan whose checks are about a cluster without any failure. */
export function withHungDisks(plan: Plan): Plan | null {
  if ((plan.queue?.maintenance ?? plan.queue?.backlog) !== undefined) return null
  const random = new SeededRandom(plan.seed).fork('hung disks')
  const withHangs = (planned: readonly Fault[], fromMs: number, untilMs: number): Fault[] => {
    const faults = [...planned]
    for (let atMs = fromMs; atMs < untilMs; atMs += 1 + random.below(1500)) {
      const [node, blockingShare] = [pick(plan.brokers, random), pick(blockingShares, random)]
      faults.push({ kind: 'hangDisk', atMs, node, forMs: 100 + random.below(2500), blockingShare })
    }
    if (random.chance(0.5)) faults.push({ kind: 'lateCalls', atMs: fromMs, forMs: untilMs - fromMs })
    return faults.sort((a, b) => a.atMs - b.atMs)
  }
  const { damageWaves: waves } = plan
  // These runs wait for all replicas under load. With one small append in flight, a follower never makes up for a hang.
  const awaitsReplicas = (plan.fullMajority ?? plan.damage ?? waves) !== undefined
  return {
    ...plan,
    ...(awaitsReplicas && { settings: { ...plan.settings, appendsInFlightMax: 64 } }),
    faults: withHangs(plan.faults, 500, plan.durationMs),
    ...(waves && {
      damageWaves: { ...waves, faults: withHangs(waves.faults, 0, Math.max(...waves.wavesAtMs)) },
    }),
    fullMinority: null,
    hungMinority: { blockingShare: pick(blockingShares, random) },
  }
}

/** A hang mostly hits the frequent calls. Here each call stack misses its deadline once, so that the rare ones do too. */
export async function makeCallsLate(
  context: Context,
  machines: readonly Machine[],
  forMs: number,
): Promise<void> {
  const random = context.random.fork('late calls')
  const missed = new Set<string>()
  const isCallLate = (): boolean => {
    // The chance spreads the misses over the brokers and the run, and saves most of the stack traces.
    if (!random.chance(0.25)) return false
    const { size } = missed
    if (missed.add(callStack()).size === size) return false
    context.recorder.count('late call')
    return true
  }
  for (const machine of machines) machine.isCallLate = isCallLate
  await sleep(context, forMs)
  for (const machine of machines) machine.isCallLate = null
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
  const limitMs = 3 * deadlineMs + failoverMs(parts)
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
