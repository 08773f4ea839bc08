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
import { createFile, type OnCallOptions } from '../life-cycle/on-call.ts'
import { imageOn } from '../replica-views.ts'
import { type PlacedPartition, partitionsIn } from '../settlement.ts'
import type { Rollback } from './rollback.ts'

interface Outage extends PlacedPartition {
  /** For each member, its replica if that is open. */
  readonly replicas: readonly (QuorumMember | undefined)[]
}

interface Consent {
  readonly node: number
  readonly reason: string
  /** The content of the accept-loss file. */
  readonly content: '' | 'discard'
}

/** In election timeouts: how long the cluster has to itself. */
const patienceTimeouts = 15

export async function awaitLeaders(options: OnCallOptions, rollback: Rollback | null): Promise<void> {
  const { context, cluster, injector, phases } = options
  const { clock, plan, recorder } = context
  const dueMs = clock.monotonic() + patienceTimeouts * plan.electionTimeoutMs
  const accepted = new Set<string>()
  await phases.eventually('leaders', async () => {
    await sleep(context, 400)
    const outages = await outagesIn(options)
    if (typeof outages === 'string') return outages
    for (const outage of outages.filter(({ quorum }) => clock.monotonic() > dueMs && !accepted.has(quorum))) {
      const consent = rollback && consentFor(outage, rollback)
      if (consent === null) continue
      const machine = cluster.machine(consent.node)
      accepted.add(outage.quorum)
      recorder.count(`accident: an operator accepts ${consent.reason}`)
      await injector.bringDown(machine, 'stop')
      createFile(machine, acceptLossName(outage.quorum), consent.content)
      await injector.bringUp(machine)
    }
    return outages.map(describe)[0] ?? null
  })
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

function consentFor({ quorum, members, reassignment, replicas }: Outage, rollback: Rollback): Consent | null {
  const nodes = members.map(brokerOf)
  const [node = -1, ...others] = reassignment?.from ?? nodes
  if (rollback.after.every((copy) => copy.quorum !== quorum || copy.batches.size === 0))
    return { node, reason: 'that no copy is left', content: members.length > 1 ? 'discard' : '' }
  const isRefused = rollback.nodes.includes(node) && replicas[nodes.indexOf(node)] === undefined
  return isRefused && others.length === 0 ? { node, reason: 'an older only replica', content: '' } : null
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
