/** What must hold when a healthy cluster has had time: nothing is pending, and each disk has what the image names. */
import { brokerOf, incarnationOf, memberOn } from '../../src/base/member.ts'
import { clusterLogName } from '../../src/broker/partitions/internal-topics.ts'
import { directoryOf, keyOf } from '../../src/broker/partitions/partition-table.ts'
import { isEnabled } from '../../src/machines/cluster/features.ts'
import {
  type ClusterState,
  historyOf,
  type Placement,
  placementOf,
} from '../../src/machines/cluster/state.ts'
import { isInForce } from '../../src/raft/membership.ts'
import type { Machine } from '../support/machine.ts'
import type { Cluster } from './cluster.ts'
import { deletedRecordsOn } from './deleted-records.ts'
import { formatMembers } from './invariants.ts'
import type { Plan } from './plan.ts'
import { imageOn } from './replica-views.ts'
import type { StateChecker } from './state-checker.ts'

export interface PlacedPartition extends Placement {
  /** As clients name it. */
  readonly key: string
  readonly quorum: string
  readonly founders: readonly number[]
  /** The founders that have never left. */
  readonly kept: readonly number[]
}

export function partitionsIn(image: ClusterState): PlacedPartition[] {
  return [...image.topics.all()].flatMap((topic) =>
    topic.placements.map((_, index) => ({
      key: `${topic.name}-${index}`,
      quorum: keyOf(topic.id, index),
      founders: historyOf(topic, index).founders,
      kept: historyOf(topic, index).kept,
      ...placementOf(topic, index),
    })),
  )
}

/** Returns why the voters of a partition are not yet those of its placement, or null. */
export function notInForce(checker: StateChecker, partition: PlacedPartition): string | null {
  const { key, quorum, members, revision, reassignment } = partition
  if (reassignment !== null) return `${key} is being reassigned to ${formatMembers(members)}`
  for (const member of members) {
    const membership = checker.running(quorum, member)?.membership
    // A log keeps a revision that restored metadata has lost.
    const applied = checker.isRolledBack ? Math.max(revision, membership?.revision ?? 0) : revision
    if (membership === undefined || !isInForce(membership, members, applied))
      return `${key} on n${brokerOf(member)} does not have the voters ${formatMembers(members)} of revision ${revision}`
  }
  return null
}

/** Resolves with the first thing that is not settled, or null. */
export async function notSettled(plan: Plan, { machines, stateChecker }: Cluster): Promise<string | null> {
  for (const machine of machines) {
    const image = await imageOn(stateChecker, machine.nodeId)
    if (typeof image === 'string') return image
    const partitions = partitionsIn(image)
    const problem =
      partitions.map((partition) => notInForce(stateChecker, partition)).find((one) => one !== null) ??
      wrongDirectory(machine, partitions) ??
      deletedRecordsOn(machine, image, stateChecker) ??
      // A recovery or a rollback sets aside every replica that it does not place.
      (stateChecker.hasStartedOver || stateChecker.isRolledBack ? null : orphanOn(machine, image, plan))
    if (problem !== null) return problem
  }
  return null
}

function wrongDirectory(machine: Machine, partitions: readonly PlacedPartition[]): string | null {
  const placed = partitions.flatMap(({ quorum, members }) => {
    const member = memberOn(members, machine.nodeId)
    return member === undefined ? [] : [directoryOf(quorum, incarnationOf(member))]
  })
  const found = namesIn(machine, 'partitions').filter((name) => name !== clusterLogName)
  const missing = placed.find((name) => !found.includes(name))
  if (missing !== undefined) return `${machine.host} lacks the directory ${missing}`
  const stray = found.find((name) => !placed.includes(name)) ?? namesIn(machine, 'deleted')[0]
  return stray === undefined ? null : `${machine.host} keeps the directory ${stray}`
}

/** Below feature level 4 the cluster does not remember deleted topics, so their files are set aside. */
function orphanOn(machine: Machine, image: ClusterState, { startsAtPreviousLevel }: Plan): string | null {
  const isKnown = (topicId: string): boolean =>
    image.topics.byId(topicId) !== undefined ||
    (isEnabled(image, 'incarnations') && image.deletedTopics.has(topicId))
  const orphan = namesIn(machine, 'orphans').find(
    (name) => !startsAtPreviousLevel || isKnown(name.slice(0, topicIdLength)),
  )
  return orphan === undefined ? null : `${machine.host} has the orphan ${orphan}`
}

const topicIdLength = 36

function namesIn({ mount, dataDir }: Machine, directory: string): string[] {
  return mount.stat(`${dataDir}/${directory}`) === null ? [] : mount.list(`${dataDir}/${directory}`)
}
