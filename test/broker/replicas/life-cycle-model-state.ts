/** The states of the model. They are immutable, and the parts that are compared most often are interned. */
import { formatMember } from '../../../src/base/member.ts'
import type { SuccessorCopy } from '../../../src/broker/replicas/next-step.ts'
import { isJoint, type Membership, members } from '../../../src/raft/membership.ts'
import type { Image, Request } from './life-cycle-model-controller.ts'

/**
 * A Raft log without records. The model needs none: each leader begins its epoch with an entry, and any fault that
 * could lose a record or make logs diverge affects that entry too. Equal logs are the same object.
 */
export class Log {
  readonly before: Log | null
  readonly epoch: number
  readonly author: number
  readonly membership: Membership
  readonly id: number
  readonly length: number
  /** This log is the last, and the empty one is the first. */
  readonly prefixes: readonly Log[]
  /** The voters of both sets. */
  readonly members: readonly number[]
  readonly #longer = new Map<string, Log>()
  readonly #counter: { logs: number }

  static empty(founders: readonly number[]): Log {
    return new Log(null, 0, -1, { voters: founders, outgoing: [], revision: 0 })
  }

  /** `epoch`, `author` and `membership` are those of the last entry. */
  private constructor(before: Log | null, epoch: number, author: number, membership: Membership) {
    this.before = before
    this.epoch = epoch
    this.author = author
    this.membership = membership
    this.#counter = before === null ? { logs: 0 } : before.#counter
    this.id = this.#counter.logs++
    this.prefixes = [...(before?.prefixes ?? []), this]
    this.length = this.prefixes.length - 1
    this.members = members(membership)
  }

  append(epoch: number, author: number, membership = this.membership): Log {
    const [voters, outgoing] = [sorted(membership.voters), sorted(membership.outgoing)]
    const { revision } = membership
    const key = `${epoch} ${author} ${voters} ${outgoing} ${revision}`
    const log = this.#longer.get(key) ?? new Log(this, epoch, author, { voters, outgoing, revision })
    this.#longer.set(key, log)
    return log
  }

  startsWith(other: Log): boolean {
    return this.prefixes[other.length] === other
  }

  isNewerThan(other: Log): boolean {
    return this.epoch > other.epoch || (this.epoch === other.epoch && this.length > other.length)
  }

  /** The sets of which an election or a commit needs a majority each. */
  get sets(): readonly (readonly number[])[] {
    const { voters, outgoing } = this.membership
    return isJoint(this.membership) ? [voters, outgoing] : [voters]
  }

  hasQuorum(isPresent: (member: number) => boolean): boolean {
    return this.sets.every((set) => 2 * set.filter(isPresent).length > set.length)
  }
}

export interface Replica {
  readonly member: number
  /** 'appending' and 'leading' both lead. The latter has committed its whole log. */
  readonly role: 'following' | 'standingIn' | 'appending' | 'leading' | 'damaged' | 'lost' | 'retired'
  readonly epoch: number
  readonly log: Log
}

export type ClosedLog = Pick<Replica, 'member' | 'log'>

/** What matters only after a restore. Searches without restores leave it empty, which saves many states. */
export interface Remains {
  /** The logs in `partitions/` that are not open. */
  readonly closed: readonly ClosedLog[]
  readonly orphans: readonly ClosedLog[]
  /** The highest incarnation that was deleted here; else -1. */
  readonly released: number
  readonly lostRevision: number
  readonly successor: SuccessorCopy | null
}

export const noRemains: Remains = { closed: [], orphans: [], released: -1, lostRevision: -1, successor: null }

function keyOfRemains({ closed, orphans, released, lostRevision, successor }: Remains): string {
  const logs = [closed, orphans].map((list) => list.map(({ member, log }) => `${member} ${log.id}`))
  return JSON.stringify([logs, released, lostRevision, successor])
}

interface BrokerParts {
  readonly image: Image
  /** The later states of the controller, which this broker has yet to apply. */
  readonly backlog: readonly Image[]
  readonly replica: Replica | null
  /** The members with a directory here. */
  readonly stored: readonly number[]
  readonly remains: Remains
}

/** Equal states of a broker are the same object. */
export class Broker implements BrokerParts {
  readonly id: number
  readonly number: number
  readonly image: Image
  readonly backlog: readonly Image[]
  readonly replica: Replica | null
  readonly stored: readonly number[]
  readonly remains: Remains
  readonly #known: Map<string, Broker>

  static empty(id: number, image: Image): Broker {
    return new Broker(
      id,
      { image, backlog: [], replica: null, stored: [], remains: noRemains },
      new Map(),
    ).with({})
  }

  private constructor(id: number, parts: BrokerParts, known: Map<string, Broker>) {
    this.id = id
    this.number = known.size
    this.image = parts.image
    this.backlog = parts.backlog
    this.replica = parts.replica
    this.stored = parts.stored
    this.remains = parts.remains
    this.#known = known
  }

  with(change: Partial<BrokerParts>): Broker {
    const {
      image = this.image,
      backlog = this.backlog,
      replica = this.replica,
      stored = this.stored,
      remains = this.remains,
    } = change
    let key = replica === null ? '' : `${replica.member} ${replica.role} ${replica.epoch} ${replica.log.id}`
    for (const member of stored) key += `,${member}`
    for (const { id } of [image, ...backlog]) key += `;${id}`
    if (remains !== noRemains && keyOfRemains(remains) !== keyOfRemains(noRemains))
      key += keyOfRemains(remains)
    const known = this.#known.get(key)
    if (known !== undefined) return known
    const broker = new Broker(this.id, { image, backlog, replica, stored, remains }, this.#known)
    this.#known.set(key, broker)
    return broker
  }
}

export interface Budget {
  /** Reassignments, including those that cancel or replace one. */
  readonly moves: number
  readonly losses: number
  /** Elections although the leader works. The deposed one continues until it hears of its successor. */
  readonly elections: number
  /** 0 or 1. See life-cycle-model-restores.ts. */
  readonly restores: number
}

export interface State {
  readonly controller: Image
  readonly brokers: readonly Broker[]
  /** On their way to the controller. */
  readonly requests: readonly Request[]
  /** The members that have been reported as lost. A report may arrive at any later time. */
  readonly reported: readonly number[]
  /** Whether a broker has asked the others for their copies since there last was a leader. */
  readonly isSurveyed: boolean
  /** The faults that may still happen. */
  readonly budget: Budget
  readonly isRestored: boolean
  /** For the properties alone: the longest log that was committed. */
  readonly committed: Log
  /** For the properties alone: stand-ins or restored replicas vote, so the next leader may lack committed entries. */
  readonly isLossAccepted: boolean
  /** For the properties alone: the members whose files a fault has destroyed, and that have not caught up again. */
  readonly destroyed: readonly number[]
}

export const isIntact = ({ role }: Replica): boolean =>
  role !== 'damaged' && role !== 'lost' && role !== 'retired'
export const leads = ({ role }: Replica): boolean => role === 'appending' || role === 'leading'

export function intactReplicas({ brokers }: State): Replica[] {
  return brokers.map(({ replica }) => replica).filter((one): one is Replica => one !== null && isIntact(one))
}

export const sorted = (numbers: readonly number[]): number[] => [...new Set(numbers)].sort((a, b) => a - b)
export const names = (list: readonly number[]): string => `{${list.map(formatMember).join(' ')}}`

export function describe({ voters, outgoing, revision }: Membership): string {
  return `${outgoing.length > 0 ? `${names(outgoing)} to ` : ''}${names(voters)} at revision ${revision}`
}

export function subsetsOf<T>(items: readonly T[]): T[][] {
  return items.reduce<T[][]>((all, item) => all.flatMap((set) => [set, [...set, item]]), [[]])
}

export function remember<Key, Value>(known: Map<Key, Value>, key: Key, compute: () => Value): Value {
  let value = known.get(key)
  if (value === undefined) {
    value = compute()
    known.set(key, value)
  }
  return value
}
