/**
 * A write either adds data or helps to free space. On a full disk, only the second kind may use the disk space that the
 * broker has reserved (reserve.ts). The table lists those writes, each under its purpose (a key of `keptShares`).
 *
 *     way to free space             what it writes, on the leader and on followers
 *     retention, DeleteRecords      control: the new log start, and the producer states there
 *     a change of configs           metadata
 *     a snapshot                    upload, then snapshot; control for the log start
 *     removing an abandoned upload  snapshot: a copy of the complete ones; control for the log start
 *     compaction                    rewrite: the records that stay; control for the roll and the swap
 *     trimming inside a segment     rewrite: the records above the log start; control for the roll and the swap
 *     finishing jobs of a queue     coordinator: acknowledgements
 *     a pinned group's progress     coordinator: offset commits
 *     ending a transaction          coordinator; accepted: its markers, for which retention and compaction wait
 *     trimming a machine's log      rewrite: an image; control for the log start
 *     tiering                       control: the manifest and the local log start
 *     deleting a topic              metadata; control: the inventory, and the move to deleted/
 *     moving a replica away         metadata; control: the voters, the inventory, and the move to deleted/
 *     all of these                  control: votes and the first entry of an epoch; accepted: the records before them
 */
import { cleanedSuffix, imageSuffix, segmentSuffixes, temporarySuffix } from '../../log/files/names.ts'

/**
 * The fraction of the reserved disk space that writes of each purpose must leave unused. Clients can repeat the writes
 * at the top of this list without freeing anything, so each purpose leaves some space for the purposes below it.
 */
export const keptShares = {
  /** New records and replicas, and files that a broker can do without, such as the write-ahead log. */
  data: 1,
  /** Records that a leader has already accepted. They must be written before any later entry can be committed. */
  accepted: 1 / 2,
  /**
   * The first state of a new group or transactional id. It gets less space than other coordinator writes because it
   * stays for days. It gets some because a new group may free space by finishing a queue's jobs.
   */
  registration: 7 / 16,
  /** The records of a snapshot that a client uploads: the chunks, and the final record that describes the snapshot. */
  upload: 3 / 8,
  /** Snapshot records that a leader has already accepted, and the copies of snapshots that the broker writes itself. */
  snapshot: 1 / 4,
  /** The state changes of the group and transaction coordinators. */
  coordinator: 3 / 16,
  /** A file that replaces larger files: a compacted segment, or the Raft snapshot of a state machine. */
  rewrite: 1 / 8,
  /** The controller's changes to the cluster metadata. */
  metadata: 1 / 16,
  /**
   * Small bookkeeping files: Raft votes, Raft entries that are not records, producer states, and the broker's list of
   * its replicas.
   */
  control: 0,
} as const

export type WritePurpose = keyof typeof keptShares

/** The kind of data that a log holds. */
export type LogKind = 'records' | 'snapshots' | 'coordinator' | 'metadata'

/** Returns the kind of a replica's log by the name of its directory. */
export type LogKinds = (directoryName: string) => LogKind

/**
 * For each kind of log, the purpose of three writes: creating a replica, accepting a batch from a producer, and writing
 * a batch that the leader has already accepted.
 */
export const purposesOfLogs: Readonly<
  Record<LogKind, Record<'create' | 'produce' | 'append', WritePurpose>>
> = {
  records: { create: 'data', produce: 'data', append: 'accepted' },
  snapshots: { create: 'data', produce: 'upload', append: 'snapshot' },
  // Replicas of a coordinator's topic may be created in reserved disk space, because a cluster's first consumer needs
  // them.
  coordinator: { create: 'coordinator', produce: 'data', append: 'coordinator' },
  metadata: { create: 'metadata', produce: 'data', append: 'metadata' },
}

/**
 * Returns the purpose of a write to `path`, which decides how much reserved disk space the write may use.
 * @param path relative to the data directory
 */
export function purposeOfPath(path: string, logKinds: LogKinds): WritePurpose {
  const [top, replica, file] = path.split('/')
  if (replica === undefined || top === 'deleted') return 'control'
  if (top !== 'partitions') return 'data'
  const { create, append } = purposesOfLogs[logKinds(replica)]
  if (file === undefined) return create
  if (file.endsWith(segmentSuffixes.batches)) return append
  return file.endsWith(cleanedSuffix) || file.endsWith(imageSuffix + temporarySuffix) ? 'rewrite' : 'control'
}
