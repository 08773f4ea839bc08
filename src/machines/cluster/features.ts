/**
 * Feature levels: what a cluster may write to disk and send between brokers. Nothing above the cluster's level
 * is written or sent, so every broker can read everything, and a release can be rolled back until the
 * operator finalizes its level.
 *
 * @source KIP-584
 */
import { Refused } from '../../base/errors.ts'
import type { ClusterChange } from './changes.ts'
import type { ClusterCommand } from './commands.ts'
import type { ClusterState } from './state.ts'

/**
 * The lowest level at which each feature may be used. A level that has been released never changes. A config has its
 * level in its row (config/row.ts).
 */
export const featureLevels = {
  // Levels below `baseLevel` matter only where stored entries are replayed, and until older data has been raised.
  /** The cluster records its level, and its image has the endpoints of brokers. */
  finalizedLevels: 3,
  /** Disks have epochs, by which an older copy of a data directory is recognized. */
  diskEpochs: 3,
  /** Acknowledged records may be durable in the write-ahead log alone. */
  writeAheadLog: 3,
  /** Replicas have incarnations, placements have revisions, and the image has the hosts and stores of brokers. */
  incarnations: 4,
  /** A `lograft.controllers` that lists fewer brokers than vote reduces the number of controllers. */
  fewerControllers: 5,
  /** New topics default to `lograft.retention.prompt`. */
  promptRetention: 6,
  /** The file `segments`, with which a start after a crash skips a log's closed segments. */
  segmentLists: 8,

  /** A group records the names of its deleted topics. */
  forgottenTopics: 11,
} as const

export type Feature = keyof typeof featureLevels

/** The lowest level at which a broker serves. Older data is raised to it at its first start (broker/features/raise.ts). */
export const baseLevel = 10

export const newestLevel = 11

export function isEnabled(state: Readonly<ClusterState>, feature: Feature): boolean {
  return state.finalizedLevel >= featureLevels[feature]
}

/** The error message for something that needs a higher level. @param subject for example 'a transaction' */
export function levelTooLow(subject: string, needed: number, level: number): string {
  return (
    `${subject} requires feature level ${needed}, and this cluster is at level ${level}: ` +
    'upgrade all brokers, then run `lograft cluster upgrade`'
  )
}

export function finalizeLevel(
  state: Readonly<ClusterState>,
  { level, validateOnly, absent = [] }: Extract<ClusterCommand, { type: 'finalizeLevel' }>,
): { changes: ClusterChange[]; reply: null } {
  if (level === state.finalizedLevel) return { changes: [], reply: null }
  const lowest = Math.max(state.finalizedLevel, baseLevel)
  if (level < lowest) {
    throw new Refused('INVALID_UPDATE_VERSION', `the lowest level that can be finalized is ${lowest}`)
  }
  const behind = [...state.brokers.values()].find(
    ({ id, maxLevel }) => maxLevel < level && !absent.includes(id),
  )
  if (behind !== undefined) {
    throw new Refused(
      'INVALID_UPDATE_VERSION',
      `broker ${behind.id} does not support feature level ${level}: upgrade it first`,
    )
  }
  return { changes: validateOnly ? [] : [{ type: 'levelFinalized', level }], reply: null }
}
