/**
 * The latest commits of each partition. They decide whether a further commit would move the committed offset back: a
 * retry that a later commit has overtaken, or the consumer's own progress when the application has committed more.
 */
import type { OffsetToCommit } from '../base/offsets.ts'
import { partitionName } from '../base/partition.ts'
import type { PartitionReader } from './partition-reader.ts'

/** An offset, and what it refers to. */
export interface Checkpoint {
  readonly target: OffsetToCommit
  /** null for a partition that the consumer does not read. */
  reader: PartitionReader | null
  /** The reader's `jumps` when the offset was chosen. */
  readonly jumps: number
  /** null when it is unknown. */
  readonly topicId: string | null
  /** Rises in the order of the calls. */
  readonly sequence: number
}

export interface Commit extends Checkpoint {
  /** A commit that has failed is `inDoubt`, because one of its attempts may have been stored. */
  state: 'pending' | 'stored' | 'inDoubt'
}

/**
 * - `covered`: the coordinator has this offset or a later one.
 * - `undecided`: that depends on an earlier commit, which is not confirmed.
 * - `replaced`: a later call commits the partition, and is not confirmed.
 */
export type Verdict = 'needed' | 'covered' | 'undecided' | 'replaced'

export class CommitHistory {
  /** By partition name. */
  readonly #lastBegun = new Map<string, Commit>()
  readonly #lastSent = new Map<string, Commit>()
  #sequence = 0

  checkpoint(target: OffsetToCommit, reader: PartitionReader | null, topicId: string | null): Checkpoint {
    return { target, reader, topicId, jumps: reader?.jumps ?? 0, sequence: this.#sequence++ }
  }

  /** A point in the order of the calls, for `isQuietSince`. */
  get now(): number {
    return this.#sequence
  }

  /** Whether the partition's last commit, if it has one, was called before that point and is stored. */
  isQuietSince({ name }: PartitionReader, point: number): boolean {
    const last = this.#lastBegun.get(name)
    return last === undefined || (last.state === 'stored' && last.sequence < point)
  }

  hasCommitted(reader: PartitionReader): boolean {
    return this.#lastBegun.has(reader.name)
  }

  begin(checkpoint: Checkpoint): Commit {
    const commit: Commit = { ...checkpoint, state: 'pending' }
    const name = partitionName(commit.target)
    if (commit.sequence >= (this.#lastBegun.get(name)?.sequence ?? -1)) this.#lastBegun.set(name, commit)
    return commit
  }

  /** Returns what a request for this commit must carry now: the commit itself, or a later one that has overtaken it. */
  send(commit: Commit): Commit {
    const name = partitionName(commit.target)
    const last = this.#lastSent.get(name)
    if (last !== undefined && last.sequence > commit.sequence)
      return isSameTopic(last, commit) ? last : commit
    this.#lastSent.set(name, commit)
    return commit
  }

  stored(commit: Commit): void {
    const { reader, target } = commit
    commit.state = 'stored'
    if (reader === null || !isSameTopic(commit, reader)) return
    reader.markCommitted(target.offset)
    markProcessed(commit)
  }

  failed(commit: Commit): void {
    if (commit.state === 'pending') commit.state = 'inDoubt'
  }

  /** Replaces a commit that is in doubt by the offset that the coordinator has; -1 if it has none. */
  resolve(commit: Commit, offset: number): void {
    const { reader, target } = commit
    if (reader === null || this.floorOf(reader) !== commit) return
    reader.markCommitted(offset)
    // A higher offset was committed before the application sought back, so it must not hold back later commits.
    if (offset > target.offset) this.#lastBegun.delete(reader.name)
    else this.#lastBegun.set(reader.name, { ...commit, target: { ...target, offset }, state: 'stored' })
  }

  /** A new reader may look up its start before an earlier commit of its partition arrives. */
  adopt(reader: PartitionReader): void {
    const last = this.#lastBegun.get(reader.name)
    if (last?.state === 'pending' && reader.start === 'committed') last.reader ??= reader
  }

  /** The commit below which the reader's progress is not committed. A seek or a reset removes it. */
  floorOf(reader: PartitionReader): Commit | null {
    const last = this.#lastBegun.get(reader.name)
    return last?.reader === reader && last.jumps === reader.jumps && isSameTopic(last, reader) ? last : null
  }

  /** Returns what to commit for a checkpoint that has waited: itself, the later one that has replaced it, or nothing. */
  remainderOf(checkpoint: Checkpoint): Checkpoint | undefined {
    const verdict = this.verdictOn(checkpoint)
    if (verdict === 'replaced') return this.#lastBegun.get(partitionName(checkpoint.target))
    return verdict === 'needed' ? checkpoint : undefined
  }

  /**
   * Decides whether a transaction must carry the checkpoint. After a seek or a reset it must, even if the group has
   * committed that offset already, because the transaction may hold a higher one from before.
   */
  isNeededInTransaction(checkpoint: Checkpoint): boolean {
    const { reader, jumps } = checkpoint
    const hasJumped = reader !== null && jumps > 0 && this.floorOf(reader) === null
    return hasJumped || this.verdictOn(checkpoint) !== 'covered'
  }

  /** Decides whether the consumer's own progress is to be committed. */
  verdictOn({ reader, target, jumps, sequence }: Checkpoint): Verdict {
    const last = this.#lastBegun.get(partitionName(target))
    if (reader === null || last?.reader !== reader)
      return target.offset === reader?.committed ? 'covered' : 'needed'
    if (last.sequence > sequence) return last.state === 'stored' ? 'covered' : 'replaced'
    const isFloor = last.jumps === jumps && isSameTopic(last, reader)
    if (!isFloor) return last.state === 'stored' && target.offset === reader.committed ? 'covered' : 'needed'
    if (target.offset > last.target.offset) return 'needed'
    if (last.state === 'stored') return 'covered'
    return last.state === 'inDoubt' && target.offset === last.target.offset ? 'needed' : 'undecided'
  }
}

/** Counts the delivered records before the checkpoint as processed, unless a seek or a reset has followed. */
export function markProcessed({ reader, target, jumps }: Checkpoint): void {
  if (reader?.jumps !== jumps) return
  if (target.offset > reader.delivered) reader.markProcessed()
  else reader.markProcessedBelow(target.offset, target.leaderEpoch ?? -1)
}

function isSameTopic(one: Pick<Checkpoint, 'topicId'>, other: Pick<Checkpoint, 'topicId'>): boolean {
  return one.topicId === null || other.topicId === null || one.topicId === other.topicId
}
