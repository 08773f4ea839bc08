/**
 * Plans the recovery of a cluster from what its survivors hold. The same inspections give the same plan
 * on every machine.
 */

import { crc32c } from '../../base/crc32c.ts'
import { brokerOf, incarnationOf, memberOf, memberOn } from '../../base/member.ts'
import { clusterLogName, hasMachine, isInternalTopic } from '../../broker/partitions/internal-topics.ts'
import { directoryOf, keyOf, parseDirectory } from '../../broker/partitions/partition-table.ts'
import { DataFolderRefused } from '../../broker/storage/identity.ts'
import { recoveryGapOffsets, snapshotsTopicOf } from '../../protocol/snapshot-format.ts'
import { majority } from '../../raft/quorum.ts'
import { type Fork, forkControllers } from './fork.ts'
import type { InspectedMetadata, InspectedReplica, Inspection } from './inspection.ts'

export interface RecoveryInput {
  readonly survivors: readonly Inspection[]
  /** Offsets that a partition skips where records may be lost, so that consumers see none of them twice. */
  readonly skipOffsets: number
  readonly fork?: Fork
}

/** A quorum that continues with one voter. All of its other replicas copy the log from that one. */
export interface ForcedQuorum {
  readonly name: string
  readonly source: number
  /** 'tail': records from `endOffset` on may be lost. 'all': it starts empty. */
  readonly loss: 'none' | 'tail' | 'all'
  readonly endOffset: number
  readonly nextOffset: number
}

export interface ForcedPartition extends ForcedQuorum {
  readonly topicId: string
  readonly topic: string
  readonly index: number
  /** The members of its placement after the recovery. */
  readonly members: readonly number[]
  /** None of its brokers has survived, so `members` differ from those before. */
  readonly isMoved: boolean
  /** Set if the source has damaged batches, which are given up. */
  readonly hasHoles?: true
  /** The offsets of those batches, if its inspection names them. */
  readonly holes?: InspectedReplica['holes']
}

export interface RecoveryPlan {
  readonly clusterId: string
  readonly fork?: Fork
  readonly recoveries: number
  readonly recoveryId: string
  readonly survivors: readonly Inspection[]
  readonly lostBrokers: readonly number[]
  readonly metadata: InspectedMetadata
  /** The broker whose metadata is the newest. */
  readonly controller: number
  readonly partitions: readonly ForcedPartition[]
  /**
   * A revision above every revision and incarnation that the lost part of the metadata may have issued. Forced quorums
   * get it, and all placements get the next one, so that their leaders compare them with the voters again.
   */
  readonly revision: number
  /** The number of partitions that still have a majority, and stay as they are. */
  readonly unaffected: number
  /** Replicas that the surviving metadata does not place on their broker. They are moved to orphans/. */
  readonly orphans: readonly { readonly nodeId: number; readonly name: string }[]
}

/** Added to the highest known revision, to get above any that is recorded only in a damaged log. */
const revisionMargin = 1000

type InspectedPartition = InspectedMetadata['topics'][number]['partitions'][number]

interface Copy extends InspectedReplica {
  readonly member: number
}

const untouched: InspectedReplica = {
  lastEpoch: 0,
  endPosition: 0,
  endOffset: 0,
  membership: null,
  isPartial: false,
}

/** @throws DataFolderRefused when the survivors are not those of one cluster, or none has its metadata */
export function planRecovery(input: RecoveryInput): RecoveryPlan {
  const survivors = input.survivors.toSorted((a, b) => a.nodeId - b.nodeId)
  checkOneCluster(survivors)
  const { fork } = input
  const candidates = fork === undefined ? survivors : forkControllers(fork, survivors)
  const withMetadata = candidates.filter(({ metadata }) => metadata !== null)
  const newest = newestOf(withMetadata.flatMap((one) => copyOf(one, clusterLogName, one.nodeId)))
  const source = survivors.find(({ nodeId }) => nodeId === newest?.member)
  if (source?.metadata == null) {
    throw new DataFolderRefused(
      'no survivor has an intact copy of the metadata log, which holds the list of topics: restore a backup',
    )
  }
  const { metadata, clusterId, recoveries } = source
  const revision = highestRevision(survivors, metadata) + revisionMargin
  const planned = metadata.topics.flatMap((topic) =>
    planTopic(topic, metadata, revision, { ...input, survivors }),
  )
  const partitions = planned.filter((partition) => partition !== null)
  const disks = survivors.map(({ diskId, diskEpoch }) => `${diskId} ${diskEpoch}`).join()
  return {
    clusterId,
    ...(fork && { fork }),
    recoveries: recoveries + 1,
    recoveryId: fork?.clusterId ?? crc32c(Buffer.from(disks)).toString(16),
    survivors,
    lostBrokers: metadata.brokers
      .map(({ id }) => id)
      .filter((id) => survivors.every(({ nodeId }) => nodeId !== id))
      .sort((a, b) => a - b),
    metadata,
    controller: source.nodeId,
    partitions,
    revision,
    unaffected: planned.length - partitions.length,
    orphans: orphansOf(survivors, metadata, partitions),
  }
}

function checkOneCluster(survivors: readonly Inspection[]): void {
  for (const [at, one] of survivors.entries()) {
    const other = survivors[at + 1]
    if (other === undefined) return
    const both = `brokers ${one.nodeId} and ${other.nodeId}`
    if (one.clusterId !== other.clusterId) throw new DataFolderRefused(`${both} belong to different clusters`)
    if (one.nodeId === other.nodeId)
      throw new DataFolderRefused(`there are two copies of broker ${one.nodeId}`)
    if (one.recoveries !== other.recoveries) {
      const older = one.recoveries < other.recoveries ? one : other
      throw new DataFolderRefused(
        `broker ${older.nodeId} has missed an earlier recovery of the cluster: leave it out`,
      )
    }
  }
}

function highestRevision(survivors: readonly Inspection[], { topics }: InspectedMetadata): number {
  const placed = topics.flatMap(({ partitions }) => partitions.map(({ revision }) => revision))
  const stored = survivors.flatMap(({ replicas }) =>
    Object.entries(replicas).flatMap(([name, replica]) => [
      parseDirectory(name)?.incarnation ?? 0,
      replica?.membership?.revision ?? 0,
    ]),
  )
  return [...placed, ...stored].reduce((highest, revision) => Math.max(highest, revision), 0)
}

function planTopic(
  { id, name: topic, partitions }: InspectedMetadata['topics'][number],
  metadata: InspectedMetadata,
  revision: number,
  { survivors, skipOffsets }: RecoveryInput,
): (ForcedPartition | null)[] {
  const snapshots = snapshotsTopicOf(topic)
  const hasSnapshots = () => metadata.topics.some(({ name }) => name === snapshots)
  return partitions.map((partition, index) => {
    const { members } = partition
    const name = keyOf(id, index)
    const holders = members.filter((member) => survivors.some(({ nodeId }) => nodeId === brokerOf(member)))
    const found = survivors.flatMap((survivor) => {
      const member = memberOn(members, survivor.nodeId)
      return member === undefined ? [] : copyOf(survivor, directoryOf(name, incarnationOf(member)), member)
    })
    // Replicas with holes still vote, so a majority of them needs no recovery: they repair each other. The only
    // source of a move does not open with holes.
    const newest = newestOf(found)
    const hasPeers = found.length > 1 && members.length - partition.adding.length > 1
    if (newest !== undefined && hasPeers && lossOf(newest, found, partition) === null) return null
    const copies = usableAmong(found, topic)
    const best = newestOf(copies)
    // Leave a damaged log without other replicas to `lograft log repair`, which can keep its intact part.
    if (members.length === 1 && holders.length === 1 && best === undefined) return null
    const lossOfBest = best === undefined ? 'all' : best.hasHoles ? 'tail' : lossOf(best, copies, partition)
    if (lossOfBest === null) return null
    const hasCopiedNothing =
      best?.endOffset === 0 && (best.isPartial || partition.adding.includes(brokerOf(best.member)))
    const loss = lossOfBest === 'tail' && hasCopiedNothing ? 'all' : lossOfBest
    const { nodeId: fallback } = survivors[index % survivors.length] as Inspection
    const voter = best?.member ?? holders[0] ?? memberOf(fallback, revision)
    const source = brokerOf(voter)
    const endOffset = best?.endOffset ?? 0
    const skipped =
      loss === 'none' || isInternalTopic(topic) ? 0 : hasSnapshots() ? recoveryGapOffsets : skipOffsets
    const isMoved = holders.length === 0
    return {
      ...{ name, topicId: id, topic, index, source, loss, endOffset, isMoved },
      ...(best?.hasHoles && { hasHoles: true, holes: best.holes }),
      nextOffset: endOffset + skipped,
      members: isMoved ? members.with(0, voter) : members,
    }
  })
}

/**
 * Returns the copies that are intact at least as far as those without holes reach, or all if those are empty. A state
 * machine cannot continue after a hole, so its copy ends there.
 */
function usableAmong(copies: readonly Copy[], topic: string): readonly Copy[] {
  const whole = copies.filter(({ hasHoles }) => hasHoles !== true)
  const wholeEnd = Math.max(0, ...whole.map(({ endOffset }) => endOffset))
  if (!hasMachine(topic))
    return copies.filter((copy) => whole.includes(copy) || (copy.intactEnd ?? 0) >= wholeEnd)
  const longer = copies.filter(({ intactEnd = 0 }) => intactEnd > wholeEnd)
  return [...whole, ...longer.map((one) => ({ ...one, endOffset: one.intactEnd ?? 0 }))]
}

/** Returns what is lost if `best` becomes the only voter; null when the quorum can still elect a leader by itself. */
function lossOf(
  best: Copy,
  copies: readonly Copy[],
  { members, founders, kept, adding }: InspectedPartition,
): 'none' | 'tail' | null {
  if (best.isPartial) return 'tail'
  const { voters, outgoing } = best.membership ?? { voters: founders, outgoing: [] }
  // Do not count a copy that may only share a voter's id: below feature level 4, a new replica has the id of any
  // earlier one on its broker (upgrade/earlier-copies.ts).
  const mayBeOther = ({ member, endPosition }: Copy): boolean =>
    incarnationOf(member) === 0 && !kept.includes(member) && (endPosition === 0 || adding.includes(member))
  const present = (set: readonly number[]): Copy[] =>
    copies.filter((copy) => set.includes(copy.member) && !copy.isPartial && !mayBeOther(copy))
  const sets = outgoing.length > 0 ? [voters, outgoing] : [voters]
  const canElect =
    sets.flat().includes(best.member) && sets.every((set) => present(set).length >= majority(set.length))
  if (canElect && voters.every((voter) => members.includes(voter))) return null
  // Every commit has reached a survivor if the lost voters are not a majority. In a joint configuration that must hold
  // for both sets, because the lost brokers may have completed the change, or dropped it. A voter in doubt may have lost
  // a commit too.
  const certain = (set: readonly number[]): Copy[] =>
    present(set).filter(({ isInDoubt }) => isInDoubt !== true)
  return sets.every((set) => set.length - certain(set).length < majority(set.length)) ? 'none' : 'tail'
}

/** Returns the survivor's copy of a log as a list of one, or an empty list if it is damaged or lost. */
function copyOf({ replicas }: Inspection, directory: string, member: number): Copy[] {
  const replica = Object.hasOwn(replicas, directory) ? replicas[directory] : untouched
  return replica == null ? [] : [{ ...replica, member }]
}

/** Picks the most up-to-date copy by Raft's election rule (5.4.1): it holds all that the others have committed. */
function newestOf(copies: readonly Copy[]): Copy | undefined {
  return copies.toSorted((a, b) => b.lastEpoch - a.lastEpoch || b.endPosition - a.endPosition)[0]
}

function orphansOf(
  survivors: readonly Inspection[],
  { topics }: InspectedMetadata,
  forced: readonly ForcedPartition[],
): RecoveryPlan['orphans'] {
  const placements = new Map<string, readonly number[]>(
    topics.flatMap(({ id, partitions }) =>
      partitions.map(({ members }, index) => [keyOf(id, index), members]),
    ),
  )
  for (const { name, members } of forced) placements.set(name, members)
  const isPlaced = (nodeId: number, name: string): boolean => {
    const { topicId = '', index = 0, incarnation = 0 } = parseDirectory(name) ?? {}
    return placements.get(keyOf(topicId, index))?.includes(memberOf(nodeId, incarnation)) === true
  }
  return survivors.flatMap(({ nodeId, replicas }) =>
    Object.entries(replicas)
      .filter(([name, replica]) => name !== clusterLogName && replica?.endOffset !== 0)
      .filter(([name]) => !isPlaced(nodeId, name))
      .map(([name]) => ({ nodeId, name })),
  )
}
