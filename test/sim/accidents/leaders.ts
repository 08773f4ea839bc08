/**
 * Waits until every partition has a leader after an accident. The run plays the operator only where a broker's copy is
 * known to be older than it was: it has the only replica, a move has left no other complete copy in place, or the move
 * predates feature level 4 ("Restored copies" in docs/recovery.md, and docs/upgrades.md).
 */
import { brokerOf, memberOn } from '../../../src/base/member.ts'
import { acceptLossName } from '../../../src/broker/storage/accepted-losses.ts'
import { isVoter } from '../../../src/raft/membership.ts'
import type { QuorumMember } from '../../../src/replica/quorum-member.ts'
import type { Machine } from '../../support/machine.ts'
import { sleep } from '../context.ts'
import { Media } from '../damage/media.ts'
import { formatMembers } from '../invariants.ts'
import { createFile, type OnCallOptions, recoverCluster } from '../life-cycle/on-call.ts'
import { imageOn } from '../replica-views.ts'
import { type PlacedPartition, partitionsIn } from '../settlement.ts'

interface Outage extends PlacedPartition {
  /** For each member, its replica if that is open. */
  readonly replicas: readonly (QuorumMember | undefined)[]
}

/** How long the cluster has to itself. By then it has reported all that the operator should know. */
const patienceMs = 18_000

export async function awaitLeaders(options: OnCallOptions, rolledBack: readonly number[]): Promise<void> {
  const { context, phases } = options
  const { clock, recorder } = context
  let sinceMs = clock.monotonic()
  const attempt = async (): Promise<string | null> => {
    await sleep(context, 400)
    const outages = await outagesIn(options)
    if (typeof outages === 'string') return outages
    // The operator waits for all other partitions, because a restart or a recovery could hide their faults.
    const other = outages.find(
      (outage) =>
        !isOlderOnlyReplica(outage, rolledBack) &&
        !lacksPlacedCopy(outage, rolledBack, options) &&
        !hasUndoneEarlyMove(outage, rolledBack),
    )
    if (other === undefined && outages.length > 0 && clock.monotonic() - sinceMs > patienceMs) {
      recorder.count('accident: an operator accepts an older copy')
      await acceptLosses(options, outages)
      sinceMs = clock.monotonic()
    }
    const first = other ?? outages[0]
    return first === undefined ? null : describe(first)
  }
  await phases.eventually('leaders', attempt, 3 * patienceMs)
}

async function acceptLosses(options: OnCallOptions, outages: readonly Outage[]): Promise<void> {
  const { cluster, injector } = options
  if (outages.some(({ replicas }) => replicas.length > 1)) return await recoverCluster(options)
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

function isOlderOnlyReplica(
  { members, reassignment, replicas }: Outage,
  rolledBack: readonly number[],
): boolean {
  const nodes = members.map(brokerOf)
  const [node = -1, ...others] = reassignment?.from ?? nodes
  return others.length === 0 && rolledBack.includes(node) && replicas[nodes.indexOf(node)] === undefined
}

/** Whether a member was given up as an older copy, and the newest other log is released or was still being copied. */
function lacksPlacedCopy(
  { quorum, members, replicas }: Outage,
  rolledBack: readonly number[],
  { cluster }: OnCallOptions,
): boolean {
  const isGivenUp = (member: number, at: number): boolean =>
    replicas[at] === undefined && rolledBack.includes(brokerOf(member))
  const open = replicas.filter((replica) => replica !== undefined)
  const [complete = [], unfinished = []] = [true, false].map((isComplete) =>
    open
      .filter(({ membership, member }) => isVoter(membership, member) === isComplete)
      .map(({ log }) => log.end),
  )
  const released = cluster.machines
    .filter(({ nodeId }) => memberOn(members, nodeId) === undefined)
    .flatMap((machine) => storedEnds(machine, quorum))
  return members.some(isGivenUp) && Math.max(-1, ...released, ...unfinished) >= Math.max(0, ...complete)
}

/** Whether a restore has brought back a target that was added below feature level 4, and that a log has replaced since. */
function hasUndoneEarlyMove({ members, kept, replicas }: Outage, rolledBack: readonly number[]): boolean {
  const voters = replicas.flatMap((replica) => replica?.membership.voters ?? [])
  return members.some(
    (member) =>
      rolledBack.includes(member) &&
      !kept.includes(member) &&
      (memberOn(voters, member) ?? member) !== member,
  )
}

/** Returns the end offset of each log of a partition in a broker's files. */
function storedEnds({ disk, mount, dataDir }: Machine, quorum: string): number[] {
  const partitions = `${dataDir}/partitions`
  return mount
    .list(partitions)
    .filter((name) => name === quorum || name.startsWith(`${quorum}.`))
    .map((name) => new Media().intactBatches(disk, `${partitions}/${name}`).at(-1)?.endOffset ?? 0)
}

function describe({ key, members, revision, replicas }: Outage): string {
  const logs = replicas.map((replica) => {
    if (replica === undefined) return 'closed'
    const { voters, outgoing } = replica.membership
    const sets = [voters, outgoing].filter((set) => set.length > 0).map(formatMembers)
    return `${replica.isNonElectable ? 'a stand-in of ' : ''}${sets.join(' and ')} at ${replica.log.end}`
  })
  return `${key} has none on ${formatMembers(members)}, revision ${revision}: ${logs.join(', ')}`
}
