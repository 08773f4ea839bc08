/**
 * An attack on one broker of a quorum, as faults for the injector. Most attacks aim at one rule of
 * docs/internals/consensus.md#rules.
 */
import type { Attack, Fault, Link } from './faults.ts'

export interface AttackTarget {
  readonly attack: Attack
  readonly forMs: number
  /** The broker that leads the quorum, or to which the event happened. */
  readonly node: number
  /** The name of the quorum. */
  readonly name: string
  readonly voters: readonly number[]
  /** The leader of an earlier epoch; -1 for none. */
  readonly predecessor: number
  readonly brokers: readonly number[]
}

/** Syncs take up to this multiple of the isolation, so that most of them are in progress when it ends. */
const slowSyncFactor = 4
/** Replies are delayed for at most this multiple of the isolation. */
const replyDelayFactor = 3

export function faultsOfAttack(target: AttackTarget): Fault[] {
  const { attack, forMs, node, name, voters, predecessor, brokers } = target
  const atMs = 0
  const others = brokers.filter((other) => other !== node)
  const cut = (links: readonly Link[]): Fault => ({ kind: 'cut', atMs, links, forMs })
  const isolate = (one: number): Fault => cut(linksBetween([one], brokers.filter((other) => other !== one))) // biome-ignore format: one
  switch (attack) {
    case 'pause':
      return [{ kind: 'pause', atMs, node, forMs }]
    case 'isolate':
      return [isolate(node)]
    // Brokers that may have voted for the new leader lose their power before they hear from it again.
    case 'isolateAndCrashVoters':
      return [
        isolate(node),
        ...others.map((other): Fault => ({ kind: 'losePower', atMs, node: other, downMs: 5 })),
      ]
    // What the leader appends meanwhile is truncated later, while its sync is still in progress.
    case 'isolateWithSlowDisk':
      return [isolate(node), { kind: 'slowDisk', atMs, node, forMs, syncMaxMs: slowSyncFactor * forMs }]
    // The leader of before does not hear of its successor.
    case 'isolatePredecessor':
      return predecessor < 0 || predecessor === node ? [] : [isolate(predecessor)]
    // The new voters and the leader are on one side, all other brokers on the other.
    case 'isolateNewVoters': {
      const near = brokers.filter((broker) => broker === node || voters.includes(broker))
      return [cut(linksBetween(near, brokers.filter((broker) => !near.includes(broker))))] // biome-ignore format: one
    }
    // The leader is isolated with one follower. What that follower replies arrives when the leader leads
    // again.
    case 'delayReplies': {
      const follower = others.find((other) => voters.includes(other))
      if (follower === undefined) return []
      const rest = others.filter((other) => other !== follower)
      const until = { node, name }
      return [
        cut(linksBetween([node, follower], rest)),
        { kind: 'cut', atMs, links: [[follower, node]], forMs: replyDelayFactor * forMs, until },
      ]
    }
    default:
      return [{ kind: attack, atMs, node, downMs: forMs / 2 }]
  }
}

/** Returns the links between two groups of brokers, in both directions. */
export function linksBetween(near: readonly number[], far: readonly number[]): Link[] {
  return near.flatMap(
    (one) =>
    far.flatMap((other): Link[] => [[one, other], [other, one]]), // biome-ignore format: pairs
  )
}
