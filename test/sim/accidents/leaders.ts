/**
 * Waits until every partition has a leader after an accident. Only an operator may accept a loss that no other replica
 * can make up for, so the run does that in two cases, and in no other: an only replica is known to be older than it
 * was, or no disk has a copy of the partition.
 */
import { brokerOf } from '../../../src/base/member.ts'
import { acceptLossName } from '../../../src/broker/storage/accepted-losses.ts'
import type { QuorumMember } from '../../../src/replica/quorum-member.ts'
import { sleep } from '../context.ts'
import { formatMembers } from '../invariants.ts'
import { createFile, type OnCallOptions, recoverCluster } from '../life-cycle/on-call.ts'
import { imageOn } from '../replica-views.ts'
import { type PlacedPartition, partitionsIn } from '../settlement.ts'
import type { Rollback } from './rollback.ts'

interface Outage extends PlacedPartition {
  /** For each member, its replica if that is open. */
  readonly replicas: readonly (QuorumMember | undefined)[]
}

/** In election timeouts: how long the cluster has to itself. */
const patienceTimeouts = 15

export async function awaitLeaders(options: OnCallOptions, rollback: Rollback | null): Promise<void> {
  const { context, phases } = options
  const { clock, plan, recorder } = context
  let sinceMs = clock.monotonic()
  const attempt = async (): Promise<string | null> => {
    await sleep(context, 400)
    const outages = await outagesIn(options)
    if (typeof outages === 'string') return outages
    const reasons = outages.map((outage) => rollback && reasonForOperator(outage, rollback))
    // The operator waits for all other partitions, because a restart or a recovery could hide their faults.
    const [first] = [...outages.filter((_, i) => reasons[i] === null), ...outages]
    if (first === undefined) return null
    if (!reasons.includes(null) && clock.monotonic() - sinceMs > patienceTimeouts * plan.electionTimeoutMs) {
      for (const reason of new Set(reasons)) recorder.count(`accident: an operator is needed for ${reason}`)
      await acceptLosses(options, outages)
      sinceMs = clock.monotonic()
    }
    return describe(first)
  }
  await phases.eventually('leaders', attempt)
}

async function acceptLosses(options: OnCallOptions, outages: readonly Outage[]): Promise<void> {
  const { cluster, injector } = options
  if (outages.some(({ replicas }) => replicas.length > 1 || replicas[0] !== undefined))
    return await recoverCluster(options)
  for (const {
    quorum,
    members: [member = 0],
  } of outages) {
    const machine = cluster.machine(brokerOf(member))
    await injector.bringDown(machine, 'stop')
    createFile(machine, acceptLossName(quorum), '')
    await injector.bringUp(machine)
  }
}

async function outagesIn({ cluster: { stateChecker } }: OnCallOptions): Promise<Outage[] | string> {
  const image = await imageOn(stateChecker, 1)
  if (typeof image === 'string') return image
  return partitionsIn(image)
    .map((one) => ({
      ...one,
      replicas: one.members.map((member) => stateChecker.running(one.quorum, member)),
    }))
    .filter(({ replicas }) => !replicas.some((replica) => replica?.isReady))
}

function reasonForOperator(
  { quorum, members, reassignment, replicas }: Outage,
  rollback: Rollback,
): string | null {
  const nodes = members.map(brokerOf)
  const [node = -1, ...others] = reassignment?.from ?? nodes
  if (rollback.after.every((copy) => copy.quorum !== quorum || copy.batches.size === 0))
    return 'a partition without any copy'
  const isRefused = rollback.nodes.includes(node) && replicas[nodes.indexOf(node)] === undefined
  return isRefused && others.length === 0 ? 'an older only replica' : null
}

function describe({ key, members, revision, replicas }: Outage): string {
  const logs = replicas.map((replica) => {
    if (replica === undefined) return 'closed'
    const { voters, outgoing } = replica.membership
    const sets = [voters, outgoing].filter((set) => set.length > 0).map(formatMembers)
    return `${replica.isStandIn ? 'a stand-in of ' : ''}${sets.join(' and ')} at ${replica.log.end}`
  })
  return `${key} has none on ${formatMembers(members)}, revision ${revision}: ${logs.join(', ')}`
}
