/**
 * Decides who should lead a partition. Raft elects any voter that has the committed log. That leader stays until the
 * first of these rules names a successor, which is in sync unless the rule says otherwise:
 *
 *     reason        when                                               successor
 *     stalled       the leader's log cannot be written                 the best that has the whole log
 *     hung          the leader's disk has hung for a while             the longest log, even if it is not in sync
 *     requested     an operator or the balancer has named a broker     that broker, even if it is degraded
 *     stopping      the leader's broker stops                          the best
 *     quarantined   the leader's replica is about to be set aside      the best
 *     damaged       the leader waits for the repair of some batches    the best that is intact, and would stay
 *     outOfSpace    the leader's broker is out of disk space           the best, if a majority has space
 *     degraded      the leader's broker is degraded                    the best
 *     fasterDisk    a voter syncs far faster (slow-leader.ts)          that voter
 *     preferred     the periodic check finds another first replica     that replica, unless it is suspect
 *     joined        the first replica has just become a voter          that replica, once its broker has caught up
 *
 * The best successor is the one to which the fewest transfers have failed, and then the one in the best condition. A
 * leader that cannot store its vote in time (stalled, hung, or degraded with a slow disk) leaves only if the others are a
 * majority. A degraded broker that was requested is pinned: the last four rules skip it until it recovers.
 *
 * Transfers end, because a leader leaves only for a broker in a better condition, and no automatic offer is accepted
 * for a broker that would have to leave again. hand-over.ts gathers the facts, and transfer-queue.ts sets the pace.
 *
 * A leader that cannot continue resigns without this decision: it has lost its majority or its vote (raft/leader.ts), or
 * its damaged batches were never committed (broker/repair/repair-step.ts).
 */
import { majority } from '../raft/quorum.ts'

/** How fit a broker is to lead; lower is better. A broker is in the worst condition that applies to it. */
const ranks = {
  healthy: 0,
  /** Its code and caches are cold, and its clients have yet to log in, so it gets a smaller share. */
  justStarted: 0,
  /** It copies at full speed, and would serve clients slowly. */
  catchingUp: 1,
  /** It has been slow, but is not degraded. It keeps what it leads. */
  suspect: 2,
  degraded: 3,
  /** It can still serve consumers and delete records. */
  outOfSpace: 4,
  /** It has announced its stop, or is disconnected. */
  stopping: 5,
} as const

export type BrokerCondition = keyof typeof ranks

/** The worst condition in which a broker may take up each kind of offer. */
const worstAccepted = {
  requested: 'degraded',
  fasterDisk: 'catchingUp',
  // The periodic check does not wait for a catch-up, or one failed replica would keep its broker from leading any.
  preferred: 'catchingUp',
  joined: 'justStarted',
} as const satisfies Record<string, BrokerCondition>

/** A proposal that broker `to` should lead. */
export interface LeadershipOffer {
  readonly to: number
  readonly reason: keyof typeof worstAccepted
}

/** Why the leader's replica is unfit, whatever the condition of its broker. */
export type ReplicaDefect =
  { readonly reason: 'quarantined' } | { readonly reason: 'damaged'; readonly intact: readonly number[] }

export interface Transfer {
  readonly to: number
  readonly reason:
    | LeadershipOffer['reason']
    | ReplicaDefect['reason']
    | 'stalled'
    | 'hung'
    | 'stopping'
    | 'outOfSpace'
    | 'degraded'
}

/** An in-sync voter other than the leader. */
export interface InSyncVoter {
  readonly broker: number
  readonly condition: BrokerCondition
  /** Whether it durably holds all that the leader can send. */
  readonly hasWholeLog: boolean
  /** How often this leader has tried in vain to transfer the partition to it. */
  readonly failures: number
  /** How many other partitions the leader's broker has just given it. */
  readonly received: number
}

/** What the leader of one partition knows. */
export interface LeaderFacts {
  readonly condition: BrokerCondition
  /** Whether a write to its log has failed on a full disk, or its disk hangs. */
  readonly isStalled: boolean
  readonly hasSlowDisk: boolean
  /** Whether an operator has made it the leader while its broker was degraded. */
  readonly isPinned: boolean
  /** Whether voters that are out of space still store this log, as they do for a state machine. */
  readonly mayUseReserve: boolean
  readonly voters: number
  /** In the order of the voters, which breaks ties. */
  readonly successors: readonly InSyncVoter[]
  /** Once its disk has hung for a while: the voters that respond and whose disks work, the longest log first. */
  readonly survivors: readonly Pick<InSyncVoter, 'broker' | 'condition'>[]
  readonly offer: LeadershipOffer | null
  readonly defect: ReplicaDefect | null
}

/** Returns the transfer that is due, or null if the leader stays. */
export function chooseLeader(facts: LeaderFacts): Transfer | null {
  const { condition, successors, offer, defect } = facts
  const betterThan = (limit: BrokerCondition) =>
    successors.filter((one) => ranks[one.condition] < ranks[limit])
  const isMajority = ({ length }: readonly InSyncVoter[]) => length >= majority(facts.voters)
  const staying = betterThan('stopping')
  const withSpace = betterThan('outOfSpace')
  const accepted = offer !== null && successors.some((one) => accepts(one, offer)) ? offer : null
  const fromHungDisk = toSurvivor(facts)

  if (facts.isStalled && isMajority(facts.mayUseReserve ? staying : withSpace)) {
    const complete = withSpace.filter(({ hasWholeLog }) => hasWholeLog)
    return toBest(complete, 'stalled') ?? fromHungDisk
  }
  if (fromHungDisk !== null) return fromHungDisk
  if (accepted?.reason === 'requested') return accepted
  if (condition === 'stopping') return toBest(staying, condition)
  if (defect?.reason === 'quarantined') return toBest(staying, defect.reason)
  if (defect?.reason === 'damaged') {
    // A degraded successor knows nothing of the damage, and would hand the partition back to a fitter broker.
    const able = isLeaving(condition) ? withSpace : betterThan('degraded')
    const intact = able.filter(({ broker }) => defect.intact.includes(broker))
    if (intact.length > 0) return toBest(intact, defect.reason)
  }
  // Without a majority that has space, a new leader might be unable to commit the start of its epoch.
  if (condition === 'outOfSpace' && isMajority(withSpace)) return toBest(withSpace, condition)
  if (facts.isPinned) return null
  // An election that needs the vote of a slow disk may time out again and again.
  if (condition === 'degraded' && (!facts.hasSlowDisk || isMajority(staying)))
    return accepted ?? toBest(betterThan(condition), condition)
  return accepted
}

/** Whether a broker in this condition leads only what no better one can. */
export function isLeaving(condition: BrokerCondition): boolean {
  return ranks[condition] >= ranks.degraded
}

/** Whether an operator can make a broker in this condition the leader. */
export function acceptsRequests(condition: BrokerCondition): boolean {
  return ranks[condition] <= ranks[worstAccepted.requested]
}

function accepts({ broker, condition }: InSyncVoter, { to, reason }: LeadershipOffer): boolean {
  return broker === to && ranks[condition] <= ranks[worstAccepted[reason]]
}

/** A hung disk may refuse the reads that would bring a follower up to date, so waiting for that might never end. */
function toSurvivor({ survivors, voters }: LeaderFacts): Transfer | null {
  const able = survivors.filter(({ condition }) => ranks[condition] < ranks.outOfSpace)
  return able[0] !== undefined && able.length >= majority(voters)
    ? { to: able[0].broker, reason: 'hung' }
    : null
}

/** Tries each successor in turn, the fittest first, and spreads a broker's partitions among equally fit ones. */
function toBest(successors: readonly InSyncVoter[], reason: Transfer['reason']): Transfer | null {
  const load = ({ received, condition }: InSyncVoter) =>
    (received + 1) * (condition === 'justStarted' ? 2 : 1)
  const [best] = successors.toSorted(
    (a, b) => a.failures - b.failures || ranks[a.condition] - ranks[b.condition] || load(a) - load(b),
  )
  return best === undefined ? null : { to: best.broker, reason }
}
