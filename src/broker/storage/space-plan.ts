/**
 * Decides whether a broker is out of disk space, and how many bytes each write may use. A writer names its purpose, and
 * may use that purpose's allowance. Beyond it, what a log has accepted waits, as an offset commit does, and all else is
 * refused. disk-space.ts measures the facts and applies the plan.
 *
 * The *minimum* is `lograft.disk.free.bytes.min`. The *reserve* is space that the broker allocates in advance for the
 * writes that free space (reserve.ts). Its fractions are those of its target. From the least to the most urgent:
 *
 *     purpose       writes                                                     must leave
 *     optional      preallocation, the write-ahead log, the spool              twice the minimum free
 *     records       new records of producers                                   the minimum free (see `DiskState`)
 *     replica       a new replica of a topic                                   half the minimum free
 *     deadLetter    a new dead letter                                          5/8 of the reserve
 *     progress      accepted records, transaction markers                      1/2 of the reserve
 *     registration  the first write of a group or a transactional id           7/16 of the reserve
 *     upload        new chunks of an application's snapshot                    3/8 of the reserve
 *     snapshot      accepted chunks, the copy that drops an abandoned upload   1/4 of the reserve
 *     coordinator   offset commits, acknowledgements, transaction states       3/16 of the reserve
 *     rewrite       a compacted or trimmed copy of a segment, an image         1/8 of the reserve
 *     metadata      changes of topics, configs and ACLs                        1/16 of the reserve
 *     control       votes, control entries, producer snapshots                 nothing
 *
 * The order ensures that a write which clients can repeat in vain never blocks the write that cleans up after it.
 * While the broker has space, 'rewrite' must leave the minimum free, and a trimmed copy counts as 'progress'.
 * A leader that has space also rejects records if too few of its followers do (replica/replica-space.ts).
 * @see docs/internals/storage.md#full-disks
 */
import { Refused } from '../../base/errors.ts'
import type { WritePurpose } from '../../io/world.ts'

/** In every state but 'available' the broker is out of space, and hands over its partitions. */
export type DiskState =
  | 'available'
  /** A log cannot write although enough space is free, as when inodes run out. Other logs still accept records. */
  | 'stalled'
  /** Less than the minimum is free. Records are rejected until the reserve is whole and `resumeBytes` are free. */
  | 'low'
  /**
   * A write has needed the reserve although enough space seems free, as under a quota. Nothing counts as free until the
   * reserve has grown to `probeBytes`.
   */
  | 'probing'
  /**
   * The file system keeps what the reserve releases, as when root has used ext4's reserved blocks. Nothing counts as
   * free, and nothing is released, until the reserve can grow again.
   */
  | 'withheld'

export interface SpaceSettings {
  /** The configured minimum. 0 switches the check off. */
  readonly freeBytesMin: number
  /** An upper limit for the reserve besides the minimum. */
  readonly reserveBytesMax: number
  /** How many brokers write to this disk. Each plans with its share of the free space and of the reserve. */
  readonly brokers: number
}

export interface LogUsage {
  readonly count: number
  /** The total size of the segments. */
  readonly bytes: number
  /** The size of the records that are accepted and not in a file yet. */
  readonly unwrittenBytes: number
  /** Whether a log waits, or cannot open, because the file system has refused it space. */
  readonly isStalled: boolean
}

export interface SpaceFacts {
  readonly settings: SpaceSettings
  readonly previous: DiskState
  /** The last plan's `reserveTarget`; at a start, the size of the reserve. */
  readonly previousTarget: number
  readonly diskBytes: number
  readonly freeBytes: number
  /** null until the logs are open. */
  readonly logs: LogUsage | null
  readonly reserveBytes: number
  /** The size of the reserve that proves that a quota admits writes again; null if no quota is suspected. */
  readonly probeBytes: number | null
  /** What the reserve has released in vain since it last grew or helped a write. */
  readonly lostBytes: number
}

export interface SpacePlan {
  readonly state: DiskState
  /** How many bytes a write of each purpose may use. */
  readonly allowance: Readonly<Record<WritePurpose, number>>
  /** The minimum in force. */
  readonly freeBytesMin: number
  readonly reserveTarget: number
  /** How much has to be freed before records are accepted again; 0 if they are. Under a quota it is a lower bound. */
  readonly missingBytes: number
  /** The allowance of 'rewrite' on a full disk, less the part of the reserve that accepted records may take first. */
  readonly copyBytesMax: number
  /** By how many bytes the reserve is to grow now, or to shrink if negative. */
  readonly reserveChange: number
  /** The size at which a new segment begins, unless `segment.bytes` is set. */
  readonly segmentBytesMax: number
  /** The plan is outdated once this broker has written more than this many bytes. */
  readonly validBytes: number
}

/** The fraction of the reserve's target that a write must leave to more urgent ones. */
export const keptShares: Readonly<Record<WritePurpose, number>> = {
  optional: 1,
  records: 1,
  replica: 1,
  deadLetter: 5 / 8,
  progress: 1 / 2,
  registration: 7 / 16,
  upload: 3 / 8,
  snapshot: 1 / 4,
  coordinator: 3 / 16,
  rewrite: 1 / 8,
  metadata: 1 / 16,
  control: 0,
}

/** The approximate disk space that the small files of one replica use. */
export const replicaBytes = 16_384
const reserveUnitBytes = 65_536
const mebibyte = 1_048_576
/** A surplus of the reserve is kept while it is at most this share of the free space. */
const idleReserveShare = 1 / 64
/** A disk holds at most this many segments of the default size. Each costs three files, and a `stat` at a start. */
const segmentsMax = 65_536

export function planSpace(facts: SpaceFacts): SpacePlan {
  const { settings, previous, diskBytes, freeBytes, logs, reserveBytes } = facts
  const { brokers } = settings
  const freeBytesMin = minimumOf(settings.freeBytesMin, diskBytes)
  const shareBytes = Math.floor(freeBytesMin / brokers) || reserveUnitBytes
  const reserveBytesMax = Math.min(settings.reserveBytesMax, shareBytes)
  // Only open logs are measured, so the target must not fall while others may be waiting to open.
  const heldBytes = logs === null || logs.isStalled ? facts.previousTarget : 0
  const wantedBytes = Math.max(heldBytes, logs === null ? reserveUnitBytes : reserveFor(logs))
  const reserveTarget = Math.min(reserveBytesMax, wantedBytes)
  // On a full disk, what the reserve lacks does not count as free, so that new records cannot take it.
  const owedBytes = acceptsRecords(previous) ? 0 : Math.max(0, reserveTarget - reserveBytes)
  const unclaimedBytes = freeBytes - ((logs?.unwrittenBytes ?? 0) + owedBytes) * brokers
  const sizes = { freeBytesMin, reserveBytesMax, reserveTarget, unclaimedBytes }
  const state = stateOf(facts, sizes)
  const allowance = allowanceOf(facts, sizes, state)
  // A burst can fill a small disk between two measurements, so the reserve has to grow during the burst.
  const growthBytes = reserveTarget < reserveBytesMax ? 2 * reserveTarget : Infinity
  const headroomBytes = (unclaimedBytes - freeBytesMin) / brokers
  return {
    state,
    allowance,
    freeBytesMin,
    reserveTarget,
    missingBytes: acceptsRecords(state) ? 0 : missingBytesOf(facts, sizes),
    copyBytesMax: Math.max(
      0,
      allowance.rewrite - Math.max(0, reserveBytes - keptBytes('progress', reserveTarget)),
    ),
    reserveChange: reserveChangeOf(facts, sizes, state),
    segmentBytesMax: freeBytesMin === 0 ? Infinity : segmentBytesMaxOf(diskBytes, shareBytes),
    validBytes: acceptsRecords(state) ? Math.min(headroomBytes, growthBytes) : Infinity,
  }
}

interface Sizes {
  readonly freeBytesMin: number
  readonly reserveBytesMax: number
  readonly reserveTarget: number
  /** The free space that neither accepted records nor the reserve will take. */
  readonly unclaimedBytes: number
}

const acceptsRecords = (state: DiskState): boolean => state === 'available' || state === 'stalled'

function stateOf(facts: SpaceFacts, { freeBytesMin, reserveTarget, unclaimedBytes }: Sizes): DiskState {
  // Some loss is tolerated, because a file system may free blocks late, and another program may take them first.
  if (facts.lostBytes > Math.max(mebibyte / 4, reserveTarget / 32)) return 'withheld'
  if (facts.probeBytes !== null) return 'probing'
  if (unclaimedBytes < (acceptsRecords(facts.previous) ? freeBytesMin : resumeBytes(freeBytesMin)))
    return 'low'
  return facts.logs?.isStalled === true ? 'stalled' : 'available'
}

function missingBytesOf(
  { probeBytes, reserveBytes }: SpaceFacts,
  { freeBytesMin, unclaimedBytes }: Sizes,
): number {
  return Math.ceil(Math.max(0, resumeBytes(freeBytesMin) - unclaimedBytes, (probeBytes ?? 0) - reserveBytes))
}

function allowanceOf(facts: SpaceFacts, sizes: Sizes, state: DiskState): SpacePlan['allowance'] {
  const { freeBytesMin, reserveTarget, unclaimedBytes } = sizes
  const { brokers } = facts.settings
  const freeBytes = state === 'probing' || state === 'withheld' ? 0 : facts.freeBytes
  const unwrittenBytes = facts.logs?.unwrittenBytes ?? 0
  const limit = (bytes: number): number => (freeBytesMin === 0 ? Infinity : Math.max(0, Math.floor(bytes)))
  // The reserve counts even in the state 'withheld': a write may fit into the blocks that its file has already.
  const withReserve = (purpose: WritePurpose): number =>
    freeBytes / brokers + facts.reserveBytes - keptBytes(purpose, reserveTarget)
  // A compaction may turn out to free nothing, so it must not be what fills the disk.
  const rewriteBytes = state === 'available' ? (freeBytes - freeBytesMin) / brokers : withReserve('rewrite')
  return {
    optional: acceptsRecords(state) ? limit((unclaimedBytes - 2 * freeBytesMin) / brokers) : 0,
    // The batch that crosses the minimum is accepted, so that no producer is refused while the state is 'available'.
    records: acceptsRecords(state) ? Infinity : 0,
    replica: limit((freeBytes - freeBytesMin / 2) / brokers),
    deadLetter: limit(withReserve('deadLetter') - unwrittenBytes),
    progress: limit(withReserve('progress')),
    registration: limit(withReserve('registration')),
    upload: limit(withReserve('upload') - unwrittenBytes),
    snapshot: limit(withReserve('snapshot')),
    coordinator: limit(withReserve('coordinator')),
    rewrite: Math.max(0, Math.floor(rewriteBytes)),
    // Without any reserve, a change may try the last blocks, because an upgraded broker cannot start without one.
    metadata: facts.reserveBytes === 0 ? Infinity : limit(withReserve('metadata')),
    control: Infinity,
  }
}

function keptBytes(purpose: WritePurpose, reserveTarget: number): number {
  return Math.ceil(keptShares[purpose] * reserveTarget)
}

/** How many bytes the reserve may release for a write that the file system has refused. */
export function releasableBytes(facts: SpaceFacts, purpose: WritePurpose): number {
  const { state, reserveTarget } = planSpace(facts)
  if (state === 'withheld' || keptShares[purpose] === 1) return 0
  return Math.max(0, facts.reserveBytes - keptBytes(purpose, reserveTarget))
}

/** The next `probeBytes` after a write that has needed the reserve. `facts` are those before the release. */
export function probeBytesAfterRelease(facts: SpaceFacts): number | null {
  const { freeBytesMin, reserveTarget } = planSpace(facts)
  if (facts.probeBytes !== null || facts.freeBytes < freeBytesMin) return facts.probeBytes
  const marginBytes = Math.max(Math.min(reserveUnitBytes, reserveTarget), Math.ceil(reserveTarget / 8))
  return Math.max(reserveTarget, facts.reserveBytes) + marginBytes
}

function reserveChangeOf(facts: SpaceFacts, sizes: Sizes, state: DiskState): number {
  const { freeBytes, reserveBytes, probeBytes, settings } = facts
  const { freeBytesMin, reserveBytesMax, reserveTarget, unclaimedBytes } = sizes
  if (state === 'withheld') return Math.min(reserveUnitBytes, freeBytes)
  const missingBytes = (probeBytes ?? reserveTarget) - reserveBytes
  if (missingBytes <= 0) {
    // Growing again means writing the filler again, so the slack keeps the reserve from following every deletion.
    const slackBytes = Math.max(reserveTarget, (freeBytes * idleReserveShare) / settings.brokers)
    const isOversized = reserveBytes > Math.min(reserveBytesMax, reserveTarget + slackBytes)
    // Without free space a release may be lost.
    return isOversized && freeBytes > 0 ? missingBytes : 0
  }
  // Only a refill and the first unit may go below twice the minimum, so that a growing reserve does not fill the disk.
  const urgentBytes = acceptsRecords(state) ? reserveUnitBytes - reserveBytes : missingBytes
  const allowedBytes = Math.max(
    (unclaimedBytes - 2 * freeBytesMin) / settings.brokers,
    Math.min(urgentBytes, (freeBytes - freeBytesMin / 2) / settings.brokers),
  )
  return Math.max(0, Math.min(missingBytes, Math.floor(allowedBytes)))
}

/** The minimum in force, which is at most a sixteenth of the disk. */
export function minimumOf(configuredBytes: number, diskBytes: number): number {
  return Math.min(configuredBytes, Math.floor(diskBytes / 16))
}

/** The free space at which the state 'low' ends. The margin prevents flapping. */
export function resumeBytes(freeBytesMin: number): number {
  return Math.ceil((freeBytesMin * 9) / 8)
}

/** The reserve that these logs call for, so that a broker with little data takes little space. */
export function reserveFor({ count, bytes }: Pick<LogUsage, 'count' | 'bytes'>): number {
  return (1 + Math.floor((count * replicaBytes + bytes / 4) / reserveUnitBytes)) * reserveUnitBytes
}

/**
 * Space inside a segment is freed by copying the rest, so a segment should fit into the part of the reserve that
 * 'progress' leaves to 'rewrite'. It is larger only where a tiny reserve or a huge disk would mean too many files.
 */
function segmentBytesMaxOf(diskBytes: number, reserveBytes: number): number {
  const copyableBytes = reserveBytes * (keptShares.progress - keptShares.rewrite)
  const floorBytes = Math.max(16, Math.ceil(diskBytes / segmentsMax / mebibyte)) * mebibyte
  return Math.ceil(Math.max(copyableBytes, Math.min(floorBytes, diskBytes / 64)))
}

/** The error for a batch that exceeds its allowance. */
export function diskFull(purpose: WritePurpose): Refused {
  const cause =
    purpose === 'records'
      ? 'too little space is free (lograft.disk.free.bytes.min)'
      : `its reserve has too little space left for this ${purpose === 'upload' ? 'snapshot' : 'batch'}`
  return new Refused(
    'KAFKA_STORAGE_ERROR',
    `the disk of this broker is full: ${cause}; records are accepted again when there is enough disk space`,
  )
}

/** Says why the broker is out of space, and what the operator can do; null if it has space. */
export function explainShortage(
  { state, freeBytesMin }: SpacePlan,
  freeBytes: number,
  dataDir: string,
): { readonly cause: string; readonly advice: string } | null {
  switch (state) {
    case 'available':
      return null
    case 'low':
      return {
        cause: `only ${freeBytes} bytes are free at ${dataDir} and ${freeBytesMin} are required (lograft.disk.free.bytes.min)`,
        advice: `Free disk space until ${resumeBytes(freeBytesMin)} bytes are free (see "A full disk" in docs/operations.md)`,
      }
    case 'stalled':
    case 'probing':
      return {
        cause: `writes to ${dataDir} find no space, although ${freeBytes} bytes are free`,
        advice: 'Check the quota and the inodes of the file system',
      }
    case 'withheld':
      return {
        cause: `the file system at ${dataDir} does not give back the space that the broker frees`,
        advice:
          'Remove the files with which root has used the reserved blocks (5% of ext4 by default), ' +
          'raise an exceeded quota, or delete snapshots of the file system',
      }
  }
}
