/** Decides which committed batches may be missing after some disks were rolled back. See docs/internals/testing.md#the-simulation. */
import { majority } from '../../../src/raft/quorum.ts'
import type { Holding } from './holdings.ts'

export interface Rollback {
  /** The brokers that were rolled back. */
  readonly nodes: readonly number[]
  /** All disks at the time of the oldest snapshot. */
  readonly oldest: readonly Holding[]
  /** All disks right after the rollback. */
  readonly after: readonly Holding[]
  /** By quorum: the brokers that voted at the time of the newest disk. A joint membership has two sets. */
  readonly voters: ReadonlyMap<string, readonly (readonly number[])[]>
  /** The quorums whose voters have changed since the oldest snapshot. */
  readonly moved?: ReadonlySet<string>
}

export interface MissingBatch {
  readonly batch: string
  readonly offset: number
  /** The copies that had it right after the rollback. */
  readonly holders: readonly Holding[]
  /** Why it must not be missing; null if it may be. */
  readonly promise: string | null
}

/** Returns the committed batches that have outlasted the rollback on some disk, and that one of `replicas` lacks now. */
export function missingBatches(
  rollback: Rollback,
  quorum: string,
  replicas: readonly Holding[],
): MissingBatch[] {
  const copies = rollback.after.filter((one) => one.quorum === quorum)
  const old = committedIn(rollback.oldest.filter((one) => one.quorum === quorum))
  const sets = rollback.voters.get(quorum) ?? []
  const promiseOf = (batch: string, holders: readonly number[]): string | null => {
    const intact = holders.filter((node) => !rollback.nodes.includes(node))
    if (sets.length === 0) return null
    if (sets.every((set) => isInEveryMajority(intact, set))) return 'no majority was rolled back or lacked it'
    if (sets.flat().every((node) => holders.includes(node))) return 'all copies had it'
    const isHeld = sets.every((set) => isInEveryMajority(holders, set))
    return isHeld && old.has(batch) ? 'it was committed before the first snapshot' : null
  }
  // A replica that has copied a compacted log lacks batches above its own clean offset.
  const from = Math.max(0, ...replicas.map((replica) => replica.from))
  return [...new Map([...old, ...committedIn(copies)])].flatMap(([batch, offset]) => {
    const isServed = (replica: Holding): boolean => offset < from || replica.batches.has(batch)
    if (replicas.length > 0 && replicas.every(isServed)) return []
    const holders = copies.filter(({ batches }) => batches.has(batch))
    const nodes = holders.map(({ node }) => node)
    return holders.length === 0 ? [] : [{ batch, offset, holders, promise: promiseOf(batch, nodes) }]
  })
}

function committedIn(holdings: readonly Holding[]): Map<string, number> {
  return new Map(
    holdings.flatMap(({ batches, highWatermark }) => [...batches].filter(([, at]) => at < highWatermark)),
  )
}

/** Whether every majority of `set` includes one of `nodes`. */
const isInEveryMajority = (nodes: readonly number[], set: readonly number[]): boolean =>
  set.filter((node) => !nodes.includes(node)).length < majority(set.length)
