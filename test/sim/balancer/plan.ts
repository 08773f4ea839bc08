/** The plans of `--balancer`: life-cycle runs with hosts, a balancer that acts within a second, and outages for it. */
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { linksBetween } from '../attack.ts'
import { pick } from '../context.ts'
import type { Fault } from '../faults.ts'
import { shutdowns } from '../feature-faults.ts'
import { lifeCyclePlanFor } from '../life-cycle/plan.ts'
import type { Plan } from '../plan.ts'

export function balancerPlanFor(seed: number): Plan {
  const random = new SeededRandom(seed).fork('balancer')
  const plan = lifeCyclePlanFor(seed)
  const { brokers, durationMs } = plan
  // The first brokers, and so the controllers, are on different hosts.
  const hostCount = Math.min(brokers.length, pick([3, 4, 4, 4, 5], random))
  const hosts = brokers.map((id) => `host-${id <= hostCount ? id : 1 + random.below(hostCount)}`)
  const absenceMs = pick([200, 400, 800], random)
  const hasOperator = random.chance(0.5)
  const faults = plan.faults.filter(({ kind }) => hasOperator || kind !== 'reassign')
  for (let atMs = 600 + random.below(500); atMs < durationMs; atMs += 500 + random.below(1500)) {
    const host = pick(hosts, random)
    const onHost = brokers.filter((id) => hosts[id - 1] === host)
    const outage = { atMs, absenceMs, brokers, random }
    faults.push(
      ...(random.chance(0.6) ? hostFailure(onHost, outage) : flapping(pick(onHost, random), outage)),
    )
  }
  const drains = !plan.startsAtPreviousLevel && random.chance(0.4)
  const growing = random.fork('growth')
  const growth =
    !plan.startsAtPreviousLevel && growing.chance(0.5)
      ? { hosts: pick([1, 1, 2], growing), afterMs: growing.below(durationMs) }
      : undefined
  return {
    ...plan,
    balancer: { hosts, hasOperator, drains, ...(growth && { growth }) },
    topics: plan.topics.map((topic) => ({
      ...topic,
      replicas: growth?.hosts ?? Math.min(topic.replicas, 3),
    })),
    settings: {
      ...plan.settings,
      'lograft.balancer.enable': true,
      'lograft.balancer.absence.ms': absenceMs,
      'lograft.balancer.moves.max': pick([1, 4], random),
      'lograft.balancer.bytes.per.second': pick([50_000, 50_000_000], random),
    },
    faults: faults.sort((a, b) => a.atMs - b.atMs),
    disaster: null,
  }
}

interface Outage {
  readonly atMs: number
  readonly absenceMs: number
  readonly brokers: readonly number[]
  readonly random: SeededRandom
}

/** All brokers of a host go down or are cut off, mostly for long enough to be replaced. */
function hostFailure(onHost: readonly number[], { atMs, absenceMs, brokers, random }: Outage): Fault[] {
  const forMs = absenceMs + random.below(2000)
  const others = brokers.filter((id) => !onHost.includes(id))
  if (random.chance(0.3)) return [{ kind: 'cut', atMs, links: linksBetween(onHost, others), forMs }]
  const kind = pick(shutdowns, random)
  return onHost.map((node) => ({ kind, atMs, node, downMs: forMs }))
}

/** A broker goes down again and again, each time for about as long as the balancer waits. */
function flapping(node: number, { atMs, absenceMs, random }: Outage): Fault[] {
  return Array.from({ length: 3 }, (_, flap) => ({
    kind: 'kill',
    atMs: atMs + flap * (absenceMs * 1.5 + 200),
    node,
    downMs: absenceMs / 2 + random.below(absenceMs),
  }))
}
